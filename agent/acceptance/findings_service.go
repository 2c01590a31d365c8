package acceptance

import (
	"context"
	"errors"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/agent/work"
	"headroom/planner"
)

// Options is what a Service is made from.
type Options struct {
	ID       planner.HostID // of this host
	Accepted *Findings
	// Statement is nil if this host needs none.
	Statement *Statement
	Mesh      cluster.Transport // nil: the host stands alone
	Hosts     *cluster.Inventory
	// Files is nil if the platform's findings are the same on every host.
	Files safety.FileJudge
	// ListRunning returns the guests of the last inventory, or why there is none. It does not wait.
	ListRunning func() ([]platform.Domain, error)
	// ListOffline asks the platform for its shut-off guests.
	ListOffline func(context.Context) ([]platform.Domain, error)
	// RefreshInventory waits a few seconds for a new inventory.
	RefreshInventory func()
}

// Service is safe for concurrent use.
type Service struct {
	opts    Options
	listing work.Semaphore

	listingOffline work.Semaphore // guards offline
	offline        offlineGuests
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{opts: o, listing: make(work.Semaphore, 2), listingOffline: make(work.Semaphore, 1)}
}

// ListAcceptances returns the findings that are accepted on this host.
func (s *Service) ListAcceptances() []api.Acceptance { return s.opts.Accepted.List() }

// refreshBlockers lets the operator's next command see whether a guest is still held by this host.
func (s *Service) refreshBlockers() {
	running, _ := s.opts.ListRunning() // a part of the guests serves too
	mayBeHeld := func(dom platform.Domain) bool { return dom.Terraform.FindHoldingSign() != "" || dom.MirrorFault != nil }
	if slices.ContainsFunc(running, mayBeHeld) {
		s.opts.RefreshInventory()
	}
}

// AcceptFinding lets one guest migrate to this host despite one finding.
func (s *Service) AcceptFinding(ctx context.Context, request api.AcceptRequest) (api.Acceptance, error) {
	defer s.refreshBlockers()

	if err := s.nameHold(ctx, &request); err != nil {
		return api.Acceptance{}, err
	}
	if !isFindingID(request.Finding) {
		return s.opts.Accepted.Accept(request, changeReport{})
	}
	return s.opts.Accepted.Accept(request, s.gatherReport(ctx, request.Guest))
}

// RemoveAcceptance ends an acceptance. A guest that has already arrived stays.
func (s *Service) RemoveAcceptance(ctx context.Context, request api.AcceptRequest) (api.Acceptance, error) {
	defer s.refreshBlockers()

	if err := s.nameHold(ctx, &request); err != nil {
		return api.Acceptance{}, err
	}

	removed, err := s.opts.Accepted.Remove(request, changeReport{})
	if !errors.Is(err, api.ErrNotFound) && !errors.Is(err, api.ErrInvalid) {
		return removed, err
	}

	// The guest may have been renamed, or the acceptance stored with an ID of release 0.8.0.
	return s.opts.Accepted.Remove(request, s.gatherReport(ctx, request.Guest))
}

// reportTimeout lets a command succeed while another host hangs. Its client waits for ten seconds.
const reportTimeout = 7 * time.Second

// gatherReport asks the hosts for their guests. nameOrID is the guest that an operator has given.
func (s *Service) gatherReport(ctx context.Context, nameOrID string) changeReport {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()

	replies := s.askForGuests(ctx)
	report := changeReport{GuestID: resolveGuest(replies, nameOrID), Guests: listGuests(replies)}
	for _, c := range s.listCandidates(replies) {
		report.Findings = append(report.Findings, c.guestFinding)
	}
	return report
}

// resolveGuest returns the UUID of the only guest with a name or UUID, or "".
func resolveGuest(replies cluster.Replies[page[guest]], nameOrID string) (id planner.VMID) {
	for _, answer := range replies.ListAnswers() {
		for _, g := range answer.Items {
			if g.Name != nameOrID && string(g.ID) != nameOrID {
				continue
			}
			if id != "" && id != g.ID {
				return ""
			}
			id = g.ID
		}
	}
	return id
}

func listGuests(replies cluster.Replies[page[guest]]) (guests []presentGuest) {
	for _, reply := range replies {
		for _, g := range reply.Answer.Items {
			guests = append(guests, presentGuest{ID: g.ID, Name: g.Name, Host: reply.Host.Name})
		}
	}
	return guests
}
