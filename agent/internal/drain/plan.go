package drain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/hostcall"
	"headroom/agent/internal/node"
	"headroom/agent/internal/survey"
	"headroom/agent/names"
	"headroom/agent/orders"
	"headroom/agent/records"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

// This file makes the plan of this host's drain. The dry run shows it, and follow.go carries it out.

const week = 7 * 24 * time.Hour

// ownDrain is a drain of this host, ordered or not, with what the planner says of it.
type ownDrain struct {
	node  *node.Node
	order orders.Drain
	check planner.DrainCheck
	// placesWaiting lets no reason count that ends by itself. hasWaiting says that one has counted.
	placesWaiting, hasWaiting bool
}

func (s *Drainer) newOwnDrain(order orders.Drain, peers []planner.Peer) *ownDrain {
	h := s.node.Host()
	options := newPlannerOrder(order)
	return &ownDrain{node: s.node, order: order, check: planner.NewDrainCheck(time.Now(), h, options, peers, s.node.State(), s.node.Policy())}
}

// findVM returns nil for a VM of another host.
func (d *ownDrain) findVM(id planner.VMID) *planner.VM {
	return node.FindVM(d.check.Host(), id)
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

// WhyNotTo says what this host itself has against a move of one of its VMs; empty: nothing.
func (d *ownDrain) WhyNotTo(id planner.VMID, to planner.HostID) string {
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

// madePlan is a plan with what it was made from.
type madePlan struct {
	room.DrainPlan
	drain *ownDrain
	survey.Reports
	notes []string
}

// makePlan asks some peers, and packs the VMs of this host.
func (s *Drainer) makePlan(ctx context.Context, order orders.Drain, r room.DrainRequest, peers []mesh.Member) (*madePlan, error) {
	g, err := s.survey.Gather(ctx, peers, room.Query{OfLeaving: true, Devices: true})
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(g.Sheets, s.node.IsOwn) {
		return nil, fmt.Errorf("%w: data of this host is missing; `headroom status` says which", api.ErrConflict)
	}
	return s.packSheets(ctx, g, order, r), nil
}

// packSheets makes the plan. VMs that wait for something get their places too if that is the way to place all.
func (s *Drainer) packSheets(ctx context.Context, g survey.Reports, order orders.Drain, r room.DrainRequest) *madePlan {
	d := s.newOwnDrain(order, s.node.Cluster.List())
	d.markVMs(g.Sheets[slices.IndexFunc(g.Sheets, s.node.IsOwn)])
	r.Host, r.Forced, d.placesWaiting = s.node.ID, order.Force, r.PlacesWaiting
	c := s.survey.NewComparer(&g, d)
	cluster := c.NewCluster(ctx)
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
	return &madePlan{DrainPlan: plan, drain: d, Reports: g, notes: c.ListNotes()}
}

// PlanDrain is PreviewDrain for a drain that begins now.
func (s *Drainer) PlanDrain(ctx context.Context, lasts time.Duration, withDisks bool) (api.DrainPlan, error) {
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
func (s *Drainer) PreviewDrain(ctx context.Context, r api.DrainRequest) (api.DrainPlan, error) {
	order, err := NewOrder(r, time.Now())
	if err != nil {
		return api.DrainPlan{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, survey.CompareTime)
	defer cancel()
	done, err := s.previewing.Acquire(ctx)
	if err != nil {
		return api.DrainPlan{}, err
	}
	defer done()
	request := s.newPreviewRequest(order, r.EmptyBy != nil)
	plan, err := s.makePlan(ctx, order, request, s.node.Hosts.ListPeers())
	if err != nil {
		return api.DrainPlan{}, err
	}
	out := s.describePlan(plan, request)
	if r.EmptyBy == nil {
		s.lastPreview.Store(&datedPlan{plan.DrainPlan, order})
	}
	out.Notes = slices.Concat(out.Notes, s.warnOfLaterDrains(ctx, plan, request), s.warnOfSlots(),
		s.node.Hosts.ListSleepNotes("if VMs lack room in this drain, or if the other hosts could then not lose one more"))
	if staying := plan.CountStaying(); staying > 0 && !order.Force {
		order.Force = true
		out.MoreWithForce = max(0, staying-s.packSheets(ctx, plan.Reports, order, request).CountStaying())
	}
	return out, nil
}

// warnOfLaterDrains says if a drain without an end takes the room of one that is planned for later.
func (s *Drainer) warnOfLaterDrains(ctx context.Context, plan *madePlan, r room.DrainRequest) []string {
	var later []string
	for _, sheet := range plan.Sheets {
		if a := sheet.Absence; a != nil && !s.node.IsOwn(sheet) && a.BeginsIn > r.BeginsIn+r.Lasts && a.BeginsIn < week {
			later = append(later, sheet.Name)
		}
	}
	if r.Lasts = week; len(later) == 0 || plan.drain.order.Lasts > 0 ||
		s.packSheets(ctx, plan.Reports, plan.drain.order, r).CountStaying() <= plan.CountStaying() {
		return nil
	}
	return []string{"End this drain before the planned one of " + names.ListFew(later) + " begins: there is no room for both."}
}

// warnOfSlots names the VMs that callers were told to start here.
func (s *Drainer) warnOfSlots() []string {
	var slots []string
	for _, o := range s.holds.ListHolds() {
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
func (s *Drainer) newPreviewRequest(order orders.Drain, isPlanned bool) room.DrainRequest {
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

func (s *Drainer) describePlan(plan *madePlan, r room.DrainRequest) api.DrainPlan {
	d, p := plan.drain, s.node.Policy()
	h := d.check.Host()
	out := api.DrainPlan{Moves: []api.DrainMove{}, Frozen: []string{}, ForS: cmp.Or(d.order.Lasts, room.DefaultAbsence).Seconds(),
		Now: newWindow(plan.Now), Best: newWindow(plan.Best), Silent: plan.Unreachable, Forced: d.order.Force, During: plan.During, Notes: plan.notes,
		Others: DescribeOtherGuests(s.node.OtherGuests())}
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
			out.TakesS += (planner.PredictMoveTime(*vm, h.Learned, m.To, p) + s.node.Round).Seconds()
		}
		out.Moves, out.Fits = append(out.Moves, move), out.Fits && move.To != ""
	}
	return out
}

func newWindow(w room.Window) api.DrainWindow {
	return api.DrainWindow{From: w.From.UTC(), ContentionCS: float64(w.Contention), PeakShare: w.PeakShare}
}

// Probe says why a host that is too old to compare does not take a VM; empty: it does. Room and load do not
// count: the plan has weighed them.
func (d *ownDrain) Probe(ctx context.Context, id planner.VMID, to planner.HostID) (why string, isOwn bool) {
	vm := d.findVM(id)
	if vm == nil {
		return "", false
	}
	need := planner.NeedOf(*vm, *d.check.Host())
	need.Operator, need.Tentative = true, true
	need.SourceLoad, need.SourceDiskLoad, need.SourceNetworkLoad = planner.AnyLoad, planner.AnyLoad, planner.AnyLoad
	offers := d.node.Cluster.Probe(ctx, need, []planner.HostID{to})
	if len(offers) == 0 {
		return "it could not be asked", true
	}
	refusals := slices.DeleteFunc(offers[0].Refusals, func(r planner.Refusal) bool { return r.Kind == planner.RefuseConcurrency })
	return room.CutText(records.JoinRefusals(refusals), hostcall.MaxText), true
}
