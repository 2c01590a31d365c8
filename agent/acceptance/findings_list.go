package acceptance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/safety"
	"headroom/internal/guestspec"
	"headroom/internal/names"
	"headroom/planner"
)

// candidate is a claim of a guest that is a finding, at least on the hosts that do not permit it.
type candidate struct {
	guestFinding
	claim     guestspec.Claim
	host      string // of the guest
	isShutOff bool
}

// rowKey includes the guest's name, so that a host cannot rename the findings that another one reports.
type rowKey struct{ finding, guest string }

// listCandidates returns each finding once. If several hosts define a guest, it is shown where it runs.
func (s *Service) listCandidates(replies cluster.Replies[page[guest]]) (all []candidate) {
	positions := map[rowKey]int{}
	add := func(c candidate) {
		key := rowKey{string(c.ID), c.Guest}
		i, isListed := positions[key]

		if !isListed {
			positions[key] = len(all)
			all = append(all, c)
		} else if all[i].isShutOff && !c.isShutOff {
			all[i] = c
		}
	}

	for _, reply := range replies {
		for _, g := range reply.Answer.Items {
			for _, claim := range g.Claims {
				asFinding, _ := s.judgeClaim(claim, safety.DepthSurvey)
				found, isValid := identifyFinding(g.ID, g.Name, asFinding)
				if isValid {
					add(candidate{guestFinding: found, claim: claim, host: reply.Host.Name, isShutOff: g.IsShutOff})
				}
			}
		}
	}
	return all
}

// listFileClaims returns the claims that each host judges for itself, without repetitions.
func listFileClaims(candidates []candidate) (files []guestspec.Claim) {
	isListed := map[guestspec.Claim]bool{}
	for _, c := range candidates {
		if c.claim.Kind != safety.KindFinding && !isListed[c.claim] {
			isListed[c.claim] = true
			files = append(files, c.claim)
		}
	}
	return files
}

// listTimeout includes the wait for other requests.
const listTimeout = 45 * time.Second

// ListFindings returns the findings of all guests with their state on each host, and the acceptances that cover none of them.
func (s *Service) ListFindings(ctx context.Context) (api.ClusterFindings, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	release, err := s.listing.Acquire(ctx)
	if err != nil {
		return api.ClusterFindings{}, fmt.Errorf("%w: too many concurrent requests for the findings; try again", api.ErrConflict)
	}
	defer release()

	guests := s.askForGuests(ctx)
	slices.SortStableFunc(guests, func(a, b cluster.Reply[page[guest]]) int { return names.Compare(a.Host.Name, b.Host.Name) })
	candidates := s.listCandidates(guests)

	l := listing{guests: guests, permissions: s.askAllForPermissions(ctx, guests, listFileClaims(candidates)), isUsed: map[storedKey]bool{}}
	rows := l.listPresent(candidates)
	rows = append(rows, l.listUnused()...)

	slices.SortStableFunc(rows, func(a, b api.GuestFinding) int { return names.Compare(a.Guest, b.Guest) })
	return api.ClusterFindings{Findings: rows, Silent: listSilent(l.guests, l.permissions)}, nil
}

// askAllForPermissions returns a reply for each host of guests. It does not wait again for one that has not answered.
func (s *Service) askAllForPermissions(ctx context.Context, guests cluster.Replies[page[guest]], files []guestspec.Claim) cluster.Replies[permissions] {
	var targets []cluster.Host
	missing := map[planner.HostID]*cluster.MissingError{}
	for _, reply := range guests {
		targets = append(targets, reply.Host)
		missing[reply.Host.ID] = reply.Missing
	}

	return cluster.AskAll(ctx, targets, cluster.DefaultTimeout, func(ctx context.Context, h cluster.Host) (permissions, error) {
		if missing[h.ID] != nil {
			return permissions{}, missing[h.ID]
		}
		return s.askForPermissions(ctx, h, files)
	})
}

// listing joins the answers of the hosts. Both lists of replies have the same order.
type listing struct {
	guests      cluster.Replies[page[guest]]
	permissions cluster.Replies[permissions]
	// isUsed has the acceptances that cover a listed finding.
	isUsed map[storedKey]bool
}

type storedKey struct {
	host    planner.HostID
	finding string
}

// listPresent returns the findings that need an acceptance on at least one host that has answered.
func (l *listing) listPresent(candidates []candidate) []api.GuestFinding {
	rows := []api.GuestFinding{}
	for _, c := range candidates {
		needsAcceptance := func(r cluster.Reply[permissions]) bool { return r.Missing == nil && !r.Answer.isPermitted[c.claim] }
		if !slices.ContainsFunc(l.permissions, needsAcceptance) {
			continue
		}

		row := api.GuestFinding{Guest: c.Guest, GuestID: string(c.GuestID), GuestHost: c.host, Finding: string(c.ID), Description: c.Description}
		for i := range l.permissions {
			row.Hosts = append(row.Hosts, l.judgeOnHost(&c, &l.permissions[i]))
		}
		rows = append(rows, row)
	}
	return rows
}

func (l *listing) judgeOnHost(c *candidate, reply *cluster.Reply[permissions]) api.HostFinding {
	state := api.HostFinding{Host: reply.Host.Name, State: api.FindingOpen}
	record, isAccepted := reply.Answer.records.Find(c.guestFinding)

	switch {
	case reply.Missing != nil:
		state.State = api.FindingUnknown
	case isAccepted:
		state.State, state.Acceptance = api.FindingAccepted, &record.Acceptance
		state.CoversAnyElement = record.Finding == string(c.BaseID) && c.BaseID != c.ID && !c.IsForAllGuests
		l.isUsed[storedKey{reply.Host.ID, record.Finding}] = true
	case reply.Answer.isPermitted[c.claim]:
		state.State = api.FindingPermitted
	case c.claim == terraformClaim && reply.Host.Name != c.host: // only its own host holds the guest
		state.State = api.FindingPermitted
	}
	return state
}

// listSilent returns the hosts of which something is missing. permissions is nil if they were not asked for those.
func listSilent(guests cluster.Replies[page[guest]], permissions cluster.Replies[permissions]) []api.SilentHost {
	silent := []api.SilentHost{}
	for i, reply := range guests {
		missing := reply.Missing
		if missing == nil && permissions != nil {
			missing = permissions[i].Missing
		}
		problem := cmp.Or(reply.Answer.Problem, describeUnchecked(reply.Answer.Items))

		if missing != nil {
			silent = append(silent, api.SilentHost{Host: reply.Host.Name, Problem: missing.Error(), Reason: missing.Reason})
		} else if problem != "" {
			silent = append(silent, api.SilentHost{Host: reply.Host.Name, Problem: problem})
		}
	}
	return silent
}

func describeUnchecked(guests []guest) string {
	var unchecked []string
	for _, g := range guests {
		if g.IsUnchecked {
			unchecked = append(unchecked, g.Name)
		}
	}

	if len(unchecked) == 0 {
		return ""
	}
	return "it has not checked " + names.ListFew(unchecked) + " yet"
}
