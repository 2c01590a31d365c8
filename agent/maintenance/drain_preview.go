package maintenance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/state"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/predict/longterm"
)

// PreviewDrain says what an order to drain this host would do.
func (s *Drainer) PreviewDrain(ctx context.Context, r api.DrainRequest) (api.DrainPlan, error) {
	drainRequest, err := NewDrainRequest(r, time.Now())
	if err != nil {
		return api.DrainPlan{}, err
	}
	if err := s.opts.CheckJournalSpace(); err != nil {
		return api.DrainPlan{}, fmt.Errorf("%w: a drain would be refused: %w", api.ErrConflict, err)
	}
	ctx, cancel := context.WithTimeout(ctx, capacity.CompareTime)
	defer cancel()
	done, err := s.previewing.Acquire(ctx)
	if err != nil {
		return api.DrainPlan{}, err
	}
	defer done()
	offline := s.listOffline(ctx, drainRequest)
	if offline.err != nil {
		return api.DrainPlan{}, fmt.Errorf("%w: %w", api.ErrConflict, offline.err)
	}
	request := s.newPreviewRequest(drainRequest, offline, r.EmptyBy != nil)
	if request.Evacuation, err = s.readEvacuation(ctx); err != nil {
		return api.DrainPlan{}, fmt.Errorf("%w: %w", api.ErrConflict, err)
	}
	plan, err := s.makePlan(ctx, drainRequest, offline, request, s.opts.Hosts.ListPeers())
	if err != nil {
		return api.DrainPlan{}, err
	}

	s.inspectShutOff(ctx, previewedAge)
	out := s.describePlan(plan, request)
	if r.EmptyBy == nil && !api.IsReadOnly(ctx) {
		s.previews.addPlan(drainRequest, plan.DrainPlan)
	}
	out.Notes = slices.Concat(out.Notes, s.warnOfLaterDrains(ctx, plan, request), s.warnOfSlots(), warnOfOffGuests(plan, request),
		s.opts.Hosts.ListSleepNotes("if this drain needs its capacity, or to keep N+1"))
	if out.HasTimedOut() {
		out.Notes = append(out.Notes, "Run `headroom health` to look for slow hosts or storage, and try again.")
		return out, nil
	}
	if r.EmptyBy == nil {
		s.addRepair(ctx, &out, plan, request)
		out.RepairID = api.PlanID(out.Repair)
	}
	out.WithOvercommit = s.offerOvercommit(ctx, plan, request)
	if staying := plan.CountStaying(); staying > 0 && !drainRequest.Force {
		drainRequest.Force = true
		out.MoreWithForce = max(0, staying-s.packReports(ctx, plan.Reports, drainRequest, plan.offline, request).CountStaying())
	}
	s.addPeaks(ctx, &out, plan, request)
	return out, nil
}

// offerOvercommit returns nil unless that consent would move more VMs than a plan does.
func (s *Drainer) offerOvercommit(ctx context.Context, plan *madePlan, r packing.DrainRequest) *api.OvercommitOffer {
	request := plan.drain.request
	if request.Overcommit || !slices.ContainsFunc(plan.Moves, func(m packing.Move) bool { return m.To == "" && !m.IsBound }) {
		return nil
	}

	request.Overcommit = true
	consented := s.packReports(ctx, plan.Reports, request, plan.offline, r)
	more := plan.CountStaying() - consented.CountStaying()
	if more <= 0 {
		return nil
	}

	var described api.DrainPlan
	consented.describeDestinations(&described)
	return &api.OvercommitOffer{More: more, Destinations: described.Destinations}
}

// addPeaks compares the stored peaks and the guests that are off with the hosts that take VMs during the drain.
func (s *Drainer) addPeaks(ctx context.Context, out *api.DrainPlan, plan *madePlan, r packing.DrainRequest) {
	if s.opts.ListPeaks == nil || len(plan.Received) < 2 {
		return
	}
	away := []planner.HostID{s.opts.ID}
	for _, report := range plan.Received {
		if slices.Contains(plan.During, report.Name) {
			away = append(away, report.ID)
		}
	}

	cluster := s.opts.Surveyor.NewCluster(&plan.Reports)
	left := cluster.SumWithout(away...)
	out.Peaks = s.opts.ListPeaks(ctx, cluster, left)
	if plan.drain.request.Offline { // its guests that are off go to the other hosts
		away = away[1:]
	}
	out.Comeback = capacity.DescribeComeback(cluster.FindComeback(r.BeginsIn, r.Lasts, away...), left)
}

// warnOfOffGuests names the guests that stay on this host, and usually run while it is away.
func warnOfOffGuests(plan *madePlan, r packing.DrainRequest) []string {
	var guests []string
	var first time.Time
	for _, g := range plan.drain.check.Host().OffGuests {
		leaves := func(m packing.Move) bool { return m.To != "" && (string(m.VM) == g.ID || m.Name == g.Name) }
		at, isExpected := g.Hours.FindFirst(time.Now().Add(r.BeginsIn), r.Lasts)
		if !isExpected || slices.ContainsFunc(plan.Moves, leaves) {
			continue
		}

		guests = append(guests, g.Name)
		if first.IsZero() || at.Before(first) {
			first = at
		}
	}

	if len(guests) == 0 {
		return nil
	}
	return []string{"Warning: guests that are off stay on this host, and usually run from " + longterm.FormatTime(first) + ": " +
		names.ListFew(guests) + ". They cannot start while it is down. End the maintenance earlier, or move them with --offline."}
}

// warnOfLaterDrains says if a drain without an end takes the room of one that is planned for later.
func (s *Drainer) warnOfLaterDrains(ctx context.Context, plan *madePlan, r packing.DrainRequest) []string {
	var later []string
	for _, report := range plan.Received {
		if a := report.Absence; a != nil && !s.opts.Surveyor.IsOwn(report) && a.BeginsIn > r.BeginsIn+r.Lasts && a.BeginsIn < week {
			later = append(later, report.Name)
		}
	}
	if r.Lasts = week; len(later) == 0 || plan.drain.request.Lasts > 0 {
		return nil
	}
	longer := s.packReports(ctx, plan.Reports, plan.drain.request, plan.offline, r)
	if longer.hasTimedOut || longer.CountStaying() <= plan.CountStaying() {
		return nil
	}
	return []string{"End this drain before the planned one of " + names.ListFew(later) + " begins: there is not enough capacity for both."}
}

// warnOfSlots names the VMs that callers were told to start here.
func (s *Drainer) warnOfSlots() []string {
	var slots []string
	for _, o := range s.opts.Reservations.ListHolds() {
		if o.Kind == packing.ForNewVM {
			slots = append(slots, o.Name)
		}
	}
	if len(slots) == 0 {
		return nil
	}
	return []string{"This host holds a slot for " + names.ListFew(slots) + ". A VM that starts in it has to leave too."}
}

// newPreviewRequest returns the request that the drain itself would make.
func (s *Drainer) newPreviewRequest(request state.Drain, offline offlineGuests, isPlanned bool) packing.DrainRequest {
	r := packing.DrainRequest{Lasts: cmp.Or(request.Lasts, planner.DefaultAbsence)}
	if given, ok := s.findRequest(); ok {
		r.OrderedAt = given.OrderedAt
	}
	if f := s.following.Load(); f != nil && !isPlanned {
		r.Earlier = f.plan
	}
	if isPlanned { // what waits now is over by then
		r.BeginsIn, r.PlacesWaiting = max(0, time.Until(s.findBeginning(request, offline))), true
		r.Lasts += time.Until(request.At) - r.BeginsIn
	}
	return r
}

func (s *Drainer) describePlan(plan *madePlan, r packing.DrainRequest) api.DrainPlan {
	d, p := plan.drain, s.opts.View.Policy()
	h := d.check.Host()
	out := api.DrainPlan{Moves: []api.DrainMove{}, Frozen: []string{}, ForS: cmp.Or(d.request.Lasts, planner.DefaultAbsence).Seconds(),
		Now: newWindow(plan.Now), Best: newWindow(plan.Best), Silent: plan.Unreachable, Forced: d.request.Force, During: plan.During, Notes: plan.notes,
		Others: s.describeUnmoved(slices.Concat(listNotLive(h), plan.offline.standby))}
	out.Fits = out.Others == nil || len(out.Others.Running) == 0
	if r.BeginsIn == 0 {
		out.Frozen = append(out.Frozen, planner.WhyFrozen(time.Now(), *h, p)...)
		out.Fits = out.Fits && (h.Paused == "" || len(plan.Moves) == 0)
	}
	hasPeers := len(plan.Received)+len(plan.Unreachable) > 1
	var leaving []planner.DrainStep
	recent := s.opts.View.Host().Learned.Recent
	for _, m := range plan.Moves {
		migration := api.DrainMove{VM: string(m.VM), Name: m.Name, To: m.HostName, Reason: m.Why, Note: m.Note}
		migration.HasTimedOut = plan.isUnknown(&m)
		migration.LacksCapacity = m.To == "" && !m.IsBound && hasPeers && !migration.HasTimedOut
		if why := d.whyWaits(&m); why != "" && r.BeginsIn == 0 {
			migration.To, migration.Reason, migration.Note = "", why, "then it goes to "+m.HostName
		}
		if vm := d.findVM(m.VM); migration.To != "" && vm != nil {
			migration.CopyS = api.Seconds(planner.PredictCopy(*vm, h.Learned, m.To, p).CopyTime)
			migration.Method = string(vm.Method)
			migration.Note = joinNotes(migration.Note, offlineNotes[vm.Method], describeLimits(vm, h, m.To, p), describeRetry(recent, vm.ID))
			leaving = append(leaving, planner.DrainStep{VM: m.VM, To: m.To})
		}
		if m.To != "" {
			s.warnOfNoReturn(&migration, d.findVM(m.VM))
		}
		migration.BackupLoss = m.BackupLoss
		migration.MayStay, migration.WhyReturns = m.MayStay, m.WhyReturns
		migration.Note = joinNotes(migration.Note, m.BackupLoss)
		out.Moves, out.Fits = append(out.Moves, migration), out.Fits && migration.To != ""
	}
	plan.describeDestinations(&out)
	plan.describeHandover(&out, r.Evacuation)
	out.TakesS = d.check.PredictDuration(leaving).Seconds()
	return out
}

// warnOfNoReturn notes that `undrain --return` would leave a guest at its destination.
func (s *Drainer) warnOfNoReturn(migration *api.DrainMove, vm *planner.VM) {
	if vm == nil || s.opts.ExplainNoReturn == nil {
		return
	}

	migration.NoReturn = s.opts.ExplainNoReturn(vm)
	if migration.NoReturn != "" {
		migration.Note = joinNotes(migration.Note, "it could not return: "+migration.NoReturn)
	}
}

func (p *madePlan) describeDestinations(out *api.DrainPlan) {
	for _, d := range p.Destinations {
		out.Destinations = append(out.Destinations, api.DrainDestination{Host: d.Name, MemoryShare: d.MemoryShare, FreeMiB: float64(d.FreeMemory),
			Memory: capacity.NewMemoryUse(d.Report, d.Sums), InflatesBalloons: d.InflatesBalloons})
		out.Now.MemoryShare = max(out.Now.MemoryShare, d.MemoryShare)
	}
	out.Best.MemoryShare = out.Now.MemoryShare
}

// describeLimits says what a busy VM pays for its migration; empty: it converges without the drain's limits.
func describeLimits(vm *planner.VM, h *planner.Host, to planner.HostID, p planner.Policy) string {
	unlimited := *vm
	unlimited.Limits = planner.CopyLimits{}
	switch {
	case vm.Limits == unlimited.Limits || planner.PredictCopy(unlimited, h.Learned, to, p).Converges:
		return ""
	case vm.Limits.AllowThrottling:
		return "its CPUs are throttled until the copy ends"
	}
	downtime := planner.PredictCopy(*vm, h.Learned, to, p).Blackout
	return "its downtime is about " + downtime.Round(100*time.Millisecond).String()
}

// describeRetry names the outcome of a VM's latest migration if that did not succeed.
func describeRetry(recent []planner.PastMigration, id planner.VMID) string {
	for _, m := range slices.Backward(recent) {
		switch {
		case m.VM != id:
		case m.OK:
			return ""
		default:
			return "a new drain tries again; the last attempt ended with: " + m.Why
		}
	}
	return ""
}

func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}

func newWindow(w packing.Window) api.DrainWindow {
	return api.DrainWindow{From: w.From.UTC(), ContentionCS: float64(w.Contention), PeakShare: w.PeakShare, Resource: api.Resource(w.Resource),
		Older: w.Older}
}
