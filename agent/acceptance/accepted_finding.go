package acceptance

import (
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"headroom/agent/api"
	"headroom/internal/finding"
	"headroom/internal/guestspec"
	"headroom/planner"
)

const (
	maxText = 256 // bytes
	// digestBytes keeps a compromised source from constructing another finding with an accepted ID.
	digestBytes = 15
)

var idPattern = regexp.MustCompile(`^[a-z][a-z-]{0,31}:[a-z2-7]{24}$`)

// guestFinding is one finding of one guest. ID covers all other fields except Guest, so no host can forge them.
type guestFinding struct {
	ID finding.ID
	// BaseID is the ID without the element, as release 0.8.0 prints and stores it. Most findings have no element.
	BaseID      finding.ID
	GuestID     planner.VMID
	Guest       string
	Description string
	// IsForAllGuests is true if ID is the same in every guest. BaseID is then that of this guest, as in release 0.10.0.
	IsForAllGuests bool
}

// identifyFinding returns the finding that a guest's claim describes. ok is false if the claim is malformed.
func identifyFinding(guestID planner.VMID, guest string, claim guestspec.Claim) (f guestFinding, ok bool) {
	subject := fmt.Sprintf("%q %q %q", guestID, claim.Detail, claim.Value)
	f = guestFinding{BaseID: newID(claim.Place, subject), GuestID: guestID, Guest: cleanText(guest), Description: cleanText(claim.Detail)}

	f.ID = f.BaseID
	if claim.Element != "" {
		f.ID = newID(claim.Place, fmt.Sprintf("%s %q", subject, claim.Element))
		f.Description += ", in <" + cleanText(claim.Element) + ">"
	}
	if claim.IsForAllGuests {
		f.ID = newID(claim.Place, fmt.Sprintf("all guests %q", claim.Detail))
		f.IsForAllGuests = true
	}
	return f, isFindingID(string(f.ID)) && len(guestID) <= maxText
}

func newID(kind, subject string) finding.ID {
	digest := sha256.Sum256([]byte(subject))
	return finding.NewID(finding.Kind(kind), strings.ToLower(base32.StdEncoding.EncodeToString(digest[:digestBytes])))
}

// isFindingID reports whether a text has the form of the ID of a guest's finding.
func isFindingID(text string) bool { return idPattern.MatchString(text) }

// isOf reports whether an operator's word is the guest's name or UUID.
func (f guestFinding) isOf(guest string) bool { return f.Guest == guest || string(f.GuestID) == guest }

// cleanText returns one line of at most maxText bytes.
func cleanText(text string) string {
	text = strings.ToValidUTF8(text[:min(len(text), maxText)], "")
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

// Record is a stored acceptance. One of release 0.8.0 has neither GuestID nor NeedsName, and only its ID counts.
type Record struct {
	api.Acceptance
	// BaseID is that of the finding, if it differs from the ID.
	BaseID finding.ID `json:"base_id,omitempty"`
	// NeedsName replaces GuestID if the guest was unknown when the finding was accepted. The guest must have that name.
	NeedsName bool `json:"needs_name,omitempty"`
}

// isFor reports whether the operator has accepted something for this guest.
func (r Record) isFor(guestID planner.VMID, guest string) bool {
	if r.GuestID != "" {
		return r.GuestID == string(guestID)
	}
	return r.Guest == guest || r.Guest == string(guestID)
}

// namesGuest reports whether an operator's word is the stored name or UUID of the guest.
func (r Record) namesGuest(guest string) bool {
	return guest != "" && (r.Guest == guest || r.GuestID == guest)
}

// Covers reports whether the record accepts a finding.
func (r Record) Covers(f guestFinding) bool {
	id := finding.ID(r.Finding)
	if id != f.ID && id != f.BaseID {
		return false
	}

	isShared := f.IsForAllGuests && id == f.ID
	isUnbound := r.GuestID == "" && !r.NeedsName
	return isUnbound || isShared || r.isFor(f.GuestID, f.Guest)
}

// recordSet are the acceptances of one host.
type recordSet map[finding.ID]Record

// Find returns the record that covers a finding.
func (all recordSet) Find(f guestFinding) (Record, bool) {
	for _, id := range []finding.ID{f.ID, f.BaseID} {
		record, exists := all[id]
		if exists && record.Covers(f) {
			return record, true
		}
	}

	return Record{}, false
}
