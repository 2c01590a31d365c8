// Package accepted keeps the findings that an operator has accepted on this host, and refuses the guests that have
// others. Begin at Open. Only the operator's API adds an acceptance: nothing that a peer sends does.
package accepted

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"headroom/agent/api"
	"headroom/agent/internal/safety"
	"headroom/agent/internal/support/journalmap"
	"headroom/agent/internal/support/shell"
	"headroom/agent/platform"
	"headroom/internal/finding"
	"headroom/planner"
)

const (
	maxAccepted = 4096
	maxSeen     = 1024
	maxReported = 8   // findings of one guest
	maxText     = 256 // bytes
	// digestBytes keeps a compromised source from constructing another finding with an accepted ID.
	digestBytes = 15
)

var idPattern = regexp.MustCompile(`^[a-z][a-z-]{0,31}:[a-z2-7]{24}$`)

// Findings is safe for concurrent use. A nil *Findings can check guests, and accepts no finding.
type Findings struct {
	host   string
	stored *journalmap.Map[finding.ID, api.Acceptance]

	mu sync.Mutex
	// seen describes the findings that this host has checked lately.
	seen map[finding.ID]sighting
}

type sighting struct{ guest, description string }

// Open reads the acceptances of a host.
func Open(journal journalmap.Journal, host string) (*Findings, error) {
	stored, err := journalmap.Open[finding.ID, api.Acceptance](journal, "accepted/")
	if err != nil {
		return nil, fmt.Errorf("read the accepted findings: %w", err)
	}
	return &Findings{host: host, stored: stored, seen: map[finding.ID]sighting{}}, nil
}

// identifyFinding gives the same finding another ID in each guest.
func identifyFinding(guest planner.VMID, claim platform.Claim) finding.ID {
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", guest, claim.Detail, claim.Value))
	subject := strings.ToLower(base32.StdEncoding.EncodeToString(digest[:digestBytes]))
	return finding.NewID(finding.Kind(claim.Place), subject)
}

// CheckNeed returns a refusal for each finding of a guest that is not accepted.
func (f *Findings) CheckNeed(need *planner.Need) (problems []string) {
	for _, claim := range need.Hardware.Claims {
		if claim.Kind != safety.KindFinding || len(problems) == maxReported {
			continue
		}
		if err := f.checkFinding(need, platform.Claim(claim)); err != nil {
			problems = append(problems, err.Error())
		}
	}
	return problems
}

// NewCheck returns the check for the findings that this host itself makes in a guest.
func (f *Findings) NewCheck(need *planner.Need) platform.FindingCheck {
	return func(claim platform.Claim) error { return f.checkFinding(need, claim) }
}

func (f *Findings) checkFinding(need *planner.Need, claim platform.Claim) error {
	id := identifyFinding(need.VM, claim)
	if f == nil || !idPattern.MatchString(string(id)) {
		return fmt.Errorf("%.*s", maxText, claim.Detail)
	}

	seen := sighting{guest: cleanText(need.Name), description: cleanText(claim.Detail)}
	f.noteSighting(id, seen)

	if _, isAccepted := f.stored.Load()[id]; isAccepted {
		return nil
	}
	return fmt.Errorf("%s: if that is safe, run `headroom accept %s %s` on %s", seen.description, shell.Quote(seen.guest), id, f.host)
}

func (f *Findings) noteSighting(id finding.ID, seen sighting) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if len(f.seen) >= maxSeen {
		clear(f.seen)
	}
	f.seen[id] = seen
}

func (f *Findings) findSighting(id finding.ID) sighting {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seen[id]
}

// cleanText returns one line of at most maxText bytes.
func cleanText(text string) string {
	text = strings.ToValidUTF8(text[:min(len(text), maxText)], "")
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

// Accept stores an acceptance. The host need not have seen the finding, because the guest may be its own.
func (f *Findings) Accept(request api.AcceptRequest) (api.Acceptance, error) {
	id := finding.ID(request.Finding)
	seen := f.findSighting(id)

	switch {
	case !idPattern.MatchString(request.Finding):
		return api.Acceptance{}, fmt.Errorf("%w: %.80q is not the ID of a guest's finding: copy it from `headroom doctor GUEST`", api.ErrInvalid, id)
	case request.Guest == "" || cleanText(request.Guest) != request.Guest || cleanText(request.Reason) != request.Reason:
		return api.Acceptance{}, fmt.Errorf("%w: give a guest and a reason of one line and at most %d bytes each", api.ErrInvalid, maxText)
	case seen.guest != "" && seen.guest != request.Guest:
		return api.Acceptance{}, newOtherGuestError(id, seen.guest)
	case len(f.stored.Load()) >= maxAccepted:
		return api.Acceptance{}, fmt.Errorf("%w: %d findings are accepted: remove some with `headroom accept --remove`", api.ErrConflict, maxAccepted)
	}

	acceptance := api.Acceptance{
		Host: f.host, Guest: request.Guest, Finding: request.Finding, Reason: request.Reason,
		Description: cmp.Or(seen.description, f.stored.Load()[id].Description), At: time.Now().UTC(),
	}
	return acceptance, f.stored.Commit(func(all map[finding.ID]api.Acceptance) { all[id] = acceptance })
}

// Remove ends an acceptance, and returns it.
func (f *Findings) Remove(request api.AcceptRequest) (api.Acceptance, error) {
	id := finding.ID(request.Finding)
	acceptance, exists := f.stored.Load()[id]

	switch {
	case !exists:
		return api.Acceptance{}, fmt.Errorf("accepted finding %.80q: %w; `headroom accept` lists them", id, api.ErrNotFound)
	case acceptance.Guest != request.Guest:
		return api.Acceptance{}, newOtherGuestError(id, acceptance.Guest)
	}
	return acceptance, f.stored.Commit(func(all map[finding.ID]api.Acceptance) { delete(all, id) })
}

func newOtherGuestError(id finding.ID, guest string) error {
	return fmt.Errorf("%w: %s is a finding of %s: name that guest", api.ErrInvalid, id, guest)
}

// List returns the acceptances, sorted by guest.
func (f *Findings) List() []api.Acceptance {
	list := slices.SortedFunc(maps.Values(f.stored.Load()), func(a, b api.Acceptance) int {
		return cmp.Or(cmp.Compare(a.Guest, b.Guest), cmp.Compare(a.Finding, b.Finding))
	})

	for i, acceptance := range list {
		list[i].Description = cmp.Or(acceptance.Description, f.findSighting(finding.ID(acceptance.Finding)).description)
	}
	return list
}
