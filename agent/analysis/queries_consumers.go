package analysis

import (
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
)

// maxAccounts of one host fit into a message.
const maxAccounts = 600

var accountsMethod = method[accountList]{"history-accounts", (*Service).answerAccounts}

type accountList struct {
	Accounts []guestAccount `json:"accounts"`
	Omitted  int            `json:"omitted"`
}

// Validate implements validator.
func (l accountList) Validate() error {
	for i := range l.Accounts {
		if err := validateAccount(&l.Accounts[i]); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) answerAccounts(ctx context.Context, r request) (list accountList, err error) {
	from, to := r.Grid.From, r.Grid.End()
	if now := time.Now(); to.After(now) { // a day that has not ended must not be cached
		to = now
	}
	hasPeaks := func(e *catalogEntry) bool {
		// A VM that has left may run elsewhere, and only three weeks of its history have followed it.
		isLongLived := e.IsRunning || e.LastSeen.Sub(e.FirstSeen) >= time.Hour
		return r.ForSizing && isLongLived && e.MayHaveData(to.Add(-warmPeriod), to)
	}
	entries := slices.DeleteFunc(s.listEntries(), func(e catalogEntry) bool { return !e.MayHaveData(from, to) && !hasPeaks(&e) })
	if len(r.VMs) > 0 {
		entries = slices.DeleteFunc(entries, func(e catalogEntry) bool { return !slices.Contains(r.VMs, e.ID) })
	}
	sortByWeight(entries, func(e *catalogEntry) float64 { // reading what each has used would take too long
		if hasPeaks(e) {
			return max(e.MeanVCPUs(from, to), e.MeanVCPUs(to.Add(-warmPeriod), to))
		}
		return e.MeanVCPUs(from, to)
	})
	for _, e := range entries {
		switch {
		case ctx.Err() != nil:
			return list, ctx.Err()
		case len(list.Accounts) < maxAccounts:
			account, err := s.ledger.ReadAccount(ctx, e, from, to)
			if err == nil && hasPeaks(&e) {
				err = s.ledger.AddEarlierDays(ctx, &account, to.Add(-warmPeriod), to)
			}
			if err != nil {
				return list, err
			}
			list.Accounts = append(list.Accounts, account)
		case e.MayHaveData(from, to):
			list.Omitted++
		}
	}
	return list, nil
}

// newFineGrid covers a period as closely as a request can.
func newFineGrid(p api.Period, minStep time.Duration) timeGrid {
	return newTimeGrid(p.From, p.To, max(minStep, p.To.Sub(p.From)/(maxGridSteps-2)))
}

func (s *Service) gatherVMs(ctx context.Context, r request) ([]*assessedVM, []api.SilentHost) {
	answers, missing := accountsMethod.askAll(ctx, s, r)
	byHost := map[string][]guestAccount{}
	for _, a := range answers {
		byHost[a.host] = append(byHost[a.host], a.answer.Accounts[:min(len(a.answer.Accounts), maxAccounts)]...)
		missing = addOmitted(missing, a.host, a.answer.Omitted, "least significant VMs")
	}
	return mergeAccounts(byHost), missing
}

// Consumers returns what each VM of the cluster has used.
func (s *Service) Consumers(ctx context.Context, p api.Period) api.Consumers {
	vms, missing := s.gatherVMs(ctx, request{Grid: newFineGrid(p, 0)})
	out := api.Consumers{From: p.From.UTC(), To: p.To.UTC(), Missing: missing}
	consumers := convertToConsumers(vms)
	for i := 0; s.opts.Recorded != nil && i < len(consumers); i++ {
		consumers[i].WaitShare = nil // a manager records no CPU wait
	}
	out.SetGuests(consumers)
	return out
}

// SizeFindings judges the guests' sizes as a report of 30 days does. With some UUIDs it reads only those guests.
func (s *Service) SizeFindings(ctx context.Context, only []string) api.SizeFindings {
	now := s.findPresent()
	month := newFineGrid(api.Period{From: now.Add(-30 * units.Day), To: now}, 0)
	vms, missing := s.gatherVMs(ctx, request{Grid: month, ForSizing: true, VMs: only})

	var a api.Assessment
	assessVMs(&a, vms, now)
	_, _, growing := a.ListGuests()

	judged := []string{}
	for _, vm := range vms {
		if vm.IsRunning && !vm.IsContainer && hasEnoughHistory(vm.use.CPU) {
			judged = append(judged, vm.ID)
		}
	}

	return api.SizeFindings{
		Oversized:      a.Oversized,
		Undersized:     a.Undersized,
		Idle:           a.Idle,
		Growing:        growing,
		Judged:         judged,
		UnjudgedMemory: a.UnjudgedMemory,
		Missing:        missing,
	}
}
