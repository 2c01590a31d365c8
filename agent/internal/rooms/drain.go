package rooms

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/names"
	"headroom/agent/orders"
	"headroom/agent/records"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

// This file makes the plan of this host's drain. The dry run shows it, and follow.go carries it out.

const (
	week = 7 * 24 * time.Hour
	// planTime is how long the hosts are asked whether they take the VMs.
	planTime = 40 * time.Second
)

// ownDrain is a drain of this host, ordered or not, with what the planner says of it.
type ownDrain struct {
	order orders.Drain
	check planner.DrainCheck
	// placesWaiting lets no reason count that ends by itself. hasWaiting says that one has counted.
	placesWaiting, hasWaiting bool
}

func (s *Service) newOwnDrain(order orders.Drain, peers []planner.Peer) *ownDrain {
	h := s.opts.AsDrained(s.opts.Host())
	options := planner.DrainOrder{Forced: order.Force, WithDisks: order.WithDisks}
	return &ownDrain{order: order, check: planner.NewDrainCheck(time.Now(), h, options, peers, s.opts.State(), s.opts.Policy())}
}

// findVM returns nil for a VM of another host, and if d is nil.
func (d *ownDrain) findVM(id planner.VMID) *planner.VM {
	if d == nil {
		return nil
	}
	return findVM(d.check.Host(), id)
}

// splitRefusals returns the first reason that lasts, and the first that ends by itself.
func splitRefusals(refusals []planner.Refusal) (lasting, passing string) {
	for _, r := range refusals {
		if r.IsPassing() {
			passing = cmp.Or(passing, r.Text)
		} else {
			lasting = cmp.Or(lasting, r.Text)
		}
	}
	return lasting, passing
}

// markVMs notes in this host's sheet which VMs the drain would leave where they are.
func (d *ownDrain) markVMs(sheet *room.Sheet) {
	for i := range sheet.VMs {
		if vm := d.findVM(sheet.VMs[i].Need.VM); vm != nil && !sheet.VMs[i].Arrives {
			sheet.VMs[i].DrainStays, sheet.VMs[i].DrainWaits = splitRefusals(d.check.WhyStays(vm))
			d.hasWaiting = d.hasWaiting || sheet.VMs[i].DrainWaits != ""
		}
	}
}

// whyNotTo says what this host itself has against a move of one of its VMs; empty: nothing. d may be nil.
func (d *ownDrain) whyNotTo(id planner.VMID, to planner.HostID) string {
	vm := d.findVM(id)
	if vm == nil {
		return ""
	}
	lasting, passing := splitRefusals(d.check.WhyNotTo(vm, to))
	if d.hasWaiting = d.hasWaiting || passing != ""; d.placesWaiting {
		return lasting
	}
	return cmp.Or(lasting, passing)
}

// whyWaits says why a VM does not go to its place at the moment; empty: it does.
func (d *ownDrain) whyWaits(m *room.Move) string {
	vm := d.findVM(m.VM)
	if vm == nil || m.To == "" {
		return ""
	}
	_, passing := splitRefusals(slices.Concat(d.check.WhyStays(vm), d.check.WhyNotTo(vm, m.To)))
	return passing
}

// probeMove says why a host that is too old to compare does not take a VM; empty: it does. Room and load do not
// count: the plan has weighed them.
func (s *Service) probeMove(ctx context.Context, d *ownDrain, id planner.VMID, to planner.HostID) string {
	need := planner.NeedOf(*d.findVM(id), *d.check.Host())
	need.Operator, need.Tentative = true, true
	need.SourceLoad, need.SourceDiskLoad, need.SourceNetworkLoad = planner.AnyLoad, planner.AnyLoad, planner.AnyLoad
	offers := s.opts.Cluster.Probe(ctx, need, []planner.HostID{to})
	if len(offers) == 0 {
		return "it could not be asked"
	}
	refusals := slices.DeleteFunc(offers[0].Refusals, func(r planner.Refusal) bool { return r.Kind == planner.RefuseConcurrency })
	return room.CutText(records.JoinRefusals(refusals), maxProblem)
}

// madePlan is a plan with what it was made from.
type madePlan struct {
	room.DrainPlan
	drain *ownDrain
	gathered
	notes []string
}

// makePlan asks some peers, and packs the VMs of this host.
func (s *Service) makePlan(ctx context.Context, order orders.Drain, r room.DrainRequest, peers []mesh.Member) (*madePlan, error) {
	g, err := s.gatherSheets(ctx, peers, room.Query{OfLeaving: true, Devices: true})
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(g.sheets, s.isOwn) {
		return nil, fmt.Errorf("%w: data of this host is missing; `headroom status` says which", api.ErrConflict)
	}
	return s.packSheets(ctx, g, order, r), nil
}

// packSheets makes the plan. VMs that wait for something get their places too if that is the way to place all.
func (s *Service) packSheets(ctx context.Context, g gathered, order orders.Drain, r room.DrainRequest) *madePlan {
	d := s.newOwnDrain(order, s.opts.Cluster.List())
	d.markVMs(g.sheets[slices.IndexFunc(g.sheets, s.isOwn)])
	r.Host, r.Forced, d.placesWaiting = s.opts.ID, order.Force, r.PlacesWaiting
	c := s.newComparer(&g, d)
	cluster := c.newCluster(ctx)
	plan := cluster.PackDrain(r)
	if plan.CountStaying() > 0 && d.hasWaiting && !r.PlacesWaiting {
		// One that has a place keeps it while it waits: others that took it might leave too little for it.
		keepsPlaces := plan.TakesPlaceOf(r.Earlier)
		if r.PlacesWaiting, d.placesWaiting = true, true; !keepsPlaces {
			r.Earlier = new(plan)
		}
		patient := cluster.PackDrain(r)
		if more := plan.CountStaying() - patient.CountStaying(); more > 0 || more == 0 && keepsPlaces {
			plan = patient
		}
	}
	return &madePlan{DrainPlan: plan, drain: d, gathered: g, notes: c.listNotes()}
}

// PlanDrain is PreviewDrain for a drain that begins now.
func (s *Service) PlanDrain(ctx context.Context, lasts time.Duration, withDisks bool) (api.DrainPlan, error) {
	if lasts <= 0 {
		return api.DrainPlan{}, errAbsence
	}
	return s.PreviewDrain(ctx, api.DrainRequest{ForS: lasts.Seconds(), WithDisks: withDisks})
}

var errAbsence = fmt.Errorf("%w: give a time without this host of at most a week", api.ErrInvalid)

// NewOrder checks the request for a drain, and returns it as it is kept.
func NewOrder(r api.DrainRequest, now time.Time) (orders.Drain, error) {
	order := orders.Drain{At: now, OrderedAt: now, Reason: r.Reason, WithDisks: r.WithDisks, Force: r.Force}
	if !(r.ForS >= 0 && r.ForS <= week.Seconds()) {
		return order, errAbsence
	}
	order.Lasts = time.Duration(r.ForS * float64(time.Second))
	if r.EmptyBy == nil {
		return order, nil
	}
	if order.At = *r.EmptyBy; !order.At.After(now) || order.At.After(now.AddDate(1, 0, 1)) {
		return order, fmt.Errorf("%w: give a time within the next year by which the host is to be empty", api.ErrInvalid)
	}
	return order, nil
}

// PreviewDrain says what an order to drain this host would do.
func (s *Service) PreviewDrain(ctx context.Context, r api.DrainRequest) (api.DrainPlan, error) {
	order, err := NewOrder(r, time.Now())
	if err != nil {
		return api.DrainPlan{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, planTime)
	defer cancel()
	done, err := takeTurn(ctx, s.checking)
	if err != nil {
		return api.DrainPlan{}, err
	}
	defer done()
	request := s.newPreviewRequest(order, r.EmptyBy != nil)
	plan, err := s.makePlan(ctx, order, request, s.ListPeers())
	if err != nil {
		return api.DrainPlan{}, err
	}
	out := s.describePlan(plan, request)
	if r.EmptyBy == nil {
		s.lastPreview.Store(&datedPlan{plan.DrainPlan, order})
	}
	out.Notes = slices.Concat(out.Notes, s.warnOfLaterDrains(ctx, plan, request), s.warnOfSlots(),
		s.listSleeperNotes("if VMs lack room in this drain, or if the other hosts could then not lose one more"))
	if staying := plan.CountStaying(); staying > 0 && !order.Force {
		order.Force = true
		out.MoreWithForce = max(0, staying-s.packSheets(ctx, plan.gathered, order, request).CountStaying())
	}
	return out, nil
}

// warnOfLaterDrains says if a drain without an end takes the room of one that is planned for later.
func (s *Service) warnOfLaterDrains(ctx context.Context, plan *madePlan, r room.DrainRequest) []string {
	var later []string
	for _, sheet := range plan.sheets {
		if a := sheet.Absence; a != nil && !s.isOwn(sheet) && a.BeginsIn > r.BeginsIn+r.Lasts && a.BeginsIn < week {
			later = append(later, sheet.Name)
		}
	}
	if r.Lasts = week; len(later) == 0 || plan.drain.order.Lasts > 0 ||
		s.packSheets(ctx, plan.gathered, plan.drain.order, r).CountStaying() <= plan.CountStaying() {
		return nil
	}
	return []string{"End this drain before the planned one of " + names.ListFew(later) + " begins: there is no room for both."}
}

// warnOfSlots names the VMs that callers were told to start here.
func (s *Service) warnOfSlots() []string {
	var slots []string
	for _, o := range s.opts.Book.List() {
		if o.Kind == room.ForNewVM {
			slots = append(slots, o.Name)
		}
	}
	if len(slots) == 0 {
		return nil
	}
	return []string{"This host holds a slot for " + names.ListFew(slots) + ". A VM that starts in it has to leave too."}
}

// datedPlan is the plan that a dry run has shown for an order.
type datedPlan struct {
	room.DrainPlan
	order orders.Drain
}

// newPreviewRequest returns the request that the drain itself would make.
func (s *Service) newPreviewRequest(order orders.Drain, isPlanned bool) room.DrainRequest {
	r := room.DrainRequest{Lasts: cmp.Or(order.Lasts, room.DefaultAbsence)}
	if given, ok := s.findOrder(); ok {
		r.OrderedAt = given.OrderedAt
	}
	if f := s.following.Load(); f != nil && !isPlanned {
		r.Earlier = f.plan
	}
	if isPlanned { // what waits now is over by then
		r.BeginsIn, r.PlacesWaiting = max(0, time.Until(s.findBeginning(order))), true
		r.Lasts += time.Until(order.At) - r.BeginsIn
	}
	return r
}

func (s *Service) describePlan(plan *madePlan, r room.DrainRequest) api.DrainPlan {
	d, p := plan.drain, s.opts.Policy()
	h := d.check.Host()
	out := api.DrainPlan{Moves: []api.DrainMove{}, Frozen: []string{}, ForS: cmp.Or(d.order.Lasts, room.DefaultAbsence).Seconds(),
		Now: newWindow(plan.Now), Best: newWindow(plan.Best), Silent: plan.silent, Forced: d.order.Force, During: plan.During, Notes: plan.notes,
		Others: DescribeOtherGuests(s.opts.OtherGuests())}
	out.Fits = out.Others == nil || len(out.Others.Running) == 0
	if r.BeginsIn == 0 {
		out.Frozen = append(out.Frozen, planner.WhyFrozen(time.Now(), *h, p)...)
		out.Fits = out.Fits && (h.Paused == "" || len(plan.Moves) == 0)
	}
	for _, m := range plan.Moves {
		move := api.DrainMove{VM: string(m.VM), Name: m.Name, To: m.HostName, Reason: m.Why, Note: m.Note}
		if why := d.whyWaits(&m); why != "" && r.BeginsIn == 0 {
			move.To, move.Reason, move.Note = "", why, "then it goes to "+m.HostName
		}
		if vm := d.findVM(m.VM); move.To != "" && vm != nil {
			move.CopyS = api.Seconds(planner.PredictCopy(*vm, h.Learned, m.To, p).CopyTime)
			out.TakesS += (planner.PredictMoveTime(*vm, h.Learned, m.To, p) + s.opts.Round).Seconds()
		}
		out.Moves, out.Fits = append(out.Moves, move), out.Fits && move.To != ""
	}
	return out
}

func newWindow(w room.Window) api.DrainWindow {
	return api.DrainWindow{From: w.From.UTC(), ContentionCS: float64(w.Contention), PeakShare: w.PeakShare}
}
