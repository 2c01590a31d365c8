package acceptance

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/safety"
	"headroom/internal/finding"
	"headroom/internal/guestspec"
	"headroom/planner"
)

const (
	methodGuests      = "guest-findings" // pageRequest -> page[guest]
	methodAcceptances = "acceptances"    // pageRequest -> page[acceptance.Record]
	methodJudge       = "judge-files"    // []planner.Claim -> []bool
)

// Limits of what one host sends.
const (
	maxPageBytes = 192 << 10
	maxPages     = 32
	maxGuests    = 4096
	maxClaims    = 8192 // of all its guests
	maxClaimText = 4096 // bytes, as in a probe
)

var errTooMuch = errors.New("it reports more guests, findings or acceptances than can be listed")

type pageRequest struct {
	// After is the key of the last item of the previous page.
	After string `json:"after,omitempty"`
}

type page[Item any] struct {
	Items []Item `json:"items"`
	// Next is the After of the next page; empty: this is the last.
	Next string `json:"next,omitempty"`
	// Problem says why items may be missing.
	Problem string `json:"problem,omitempty"`
	// LacksStatement comes with the acceptances of a host that needs a Statement, and has none.
	LacksStatement statementState `json:"lacks_statement,omitempty"`
}

// Serve lets other hosts ask for the findings and the acceptances of this one.
func (s *Service) Serve() {
	cluster.Handle(s.opts.Mesh, methodGuests, s.answerGuests)
	cluster.Handle(s.opts.Mesh, methodAcceptances, s.answerAcceptances)
	cluster.Handle(s.opts.Mesh, methodJudge, s.answerJudge)
}

func (s *Service) answerGuests(ctx context.Context, _ planner.HostID, request pageRequest) (page[guest], error) {
	guests, err := s.listOwnGuests(ctx)

	answer := cutPage(guests, request, func(g guest) string { return string(g.ID) })
	if err != nil {
		answer.Problem = cluster.CleanText(err.Error(), cluster.MaxText)
	}
	return answer, nil
}

func (s *Service) answerAcceptances(_ context.Context, _ planner.HostID, request pageRequest) (page[Record], error) {
	records := slices.Collect(maps.Values(s.opts.Accepted.Records()))
	answer := cutPage(records, request, func(r Record) string { return r.Finding })

	if state := s.opts.Statement.readState(); state != statementGiven {
		answer.LacksStatement = state
	}
	return answer, nil
}

// answerJudge says for each claim whether this host permits it without an acceptance.
func (s *Service) answerJudge(ctx context.Context, _ planner.HostID, claims []guestspec.Claim) ([]bool, error) {
	if len(claims) > maxClaims {
		return nil, fmt.Errorf("the request has more than %d claims", maxClaims)
	}

	verdicts := make([]bool, len(claims))
	for i, claim := range claims {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		_, verdicts[i] = s.judgeClaim(claim, safety.DepthExact)
	}
	return verdicts, nil
}

// cutPage sorts the items, and returns those that follow the previous page.
func cutPage[Item any](items []Item, request pageRequest, keyOf func(Item) string) page[Item] {
	items = slices.DeleteFunc(items, func(item Item) bool { return keyOf(item) <= request.After })
	slices.SortFunc(items, func(a, b Item) int { return cmp.Compare(keyOf(a), keyOf(b)) })

	count := countFitting(items)
	answer := page[Item]{Items: items[:count]}
	if count < len(items) {
		answer.Next = keyOf(items[count-1])
	}
	return answer
}

// countFitting returns how many of the first items fit into one message. The first one always does.
func countFitting[Item any](items []Item) int {
	size := 0
	for i, item := range items {
		size += measureJSON(item) + 1
		if size > maxPageBytes && i > 0 {
			return i
		}
	}
	return len(items)
}

func measureJSON(value any) int {
	text, _ := json.Marshal(value) // all types of this protocol can be encoded
	return len(text)
}

// fetchPages returns all pages of a host as one.
func fetchPages[Item any](ctx context.Context, s *Service, to planner.HostID, method string, maxItems int,
	own cluster.Handler[pageRequest, page[Item]]) (page[Item], error) {
	var all page[Item]
	var request pageRequest

	for range maxPages {
		next, err := cluster.CallAny(ctx, s.opts.Mesh, s.opts.ID, to, method, request, own)
		if err != nil {
			return page[Item]{}, err
		}

		all.Items = append(all.Items, next.Items...)
		all.Problem = cmp.Or(all.Problem, cluster.CleanText(next.Problem, cluster.MaxText))
		if len(all.Items) > maxItems {
			break
		}
		if next.Next == "" {
			return all, nil
		}
		request.After = next.Next
	}
	return page[Item]{}, errTooMuch
}

// askForGuests asks all members, including this host.
func (s *Service) askForGuests(ctx context.Context) cluster.Replies[page[guest]] {
	members := cluster.Filter(s.opts.Hosts.List(), cluster.Host.IsMember)

	return cluster.AskAll(ctx, members, cluster.DefaultTimeout, func(ctx context.Context, h cluster.Host) (page[guest], error) {
		answer, err := fetchPages(ctx, s, h.ID, methodGuests, maxGuests, s.answerGuests)
		if err != nil {
			return answer, err
		}
		return answer, cleanGuests(answer.Items)
	})
}

// cleanGuests makes the guests of another host printable, and checks their limits.
func cleanGuests(guests []guest) error {
	isTooLong := func(c guestspec.Claim) bool {
		return len(c.Kind)+len(c.Value)+len(c.Place)+len(c.Detail)+len(c.Element) > maxClaimText
	}

	claims := 0
	for i := range guests {
		g := &guests[i]
		g.ID = cluster.CleanText(g.ID, cluster.MaxText)
		g.Name = cluster.CleanText(g.Name, cluster.MaxText)
		if slices.ContainsFunc(g.Claims, isTooLong) {
			g.Claims, g.IsUnchecked = nil, true
		}
		claims += len(g.Claims)
	}

	if claims > maxClaims {
		return errTooMuch
	}
	return nil
}

// permissions are what one host lets guests have.
type permissions struct {
	records recordSet
	// isPermitted has the claims that need no acceptance there.
	isPermitted map[guestspec.Claim]bool
}

// askForPermissions returns a host's acceptances, and its verdict on claims of files.
func (s *Service) askForPermissions(ctx context.Context, h cluster.Host, files []guestspec.Claim) (permissions, error) {
	stored, err := fetchPages(ctx, s, h.ID, methodAcceptances, maxRecords, s.answerAcceptances)
	if err != nil {
		return permissions{}, err
	}

	answer := permissions{records: recordSet{}, isPermitted: map[guestspec.Claim]bool{}}
	for _, record := range stored.Items {
		if isFindingID(record.Finding) {
			record.Acceptance = cleanAcceptance(record.Acceptance, h.Name)
			answer.records[finding.ID(record.Finding)] = record
		}
	}

	for len(files) > 0 {
		batch := files[:countFitting(files)]
		verdicts, err := cluster.CallAny(ctx, s.opts.Mesh, s.opts.ID, h.ID, methodJudge, batch, s.answerJudge)
		if err != nil {
			return permissions{}, err
		}
		if len(verdicts) != len(batch) {
			return permissions{}, errors.New("its answer is malformed")
		}

		for i, claim := range batch {
			answer.isPermitted[claim] = verdicts[i]
		}
		files = files[len(batch):]
	}
	return answer, nil
}

func cleanAcceptance(a api.Acceptance, host string) api.Acceptance {
	a.Host = host
	for _, text := range []*string{&a.Guest, &a.GuestID, &a.Description, &a.Reason} {
		*text = cluster.CleanText(*text, cluster.MaxText)
	}
	return a
}
