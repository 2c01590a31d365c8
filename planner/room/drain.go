package room

import (
	"slices"
	"time"

	"headroom/planner"
	"headroom/planner/internal/risk"
	"headroom/predict"
)

// DrainPlan says what a drain would do.
type DrainPlan struct {
	Moves []Move // in the order in which the VMs leave
	// Now is the time that begins at once. Best is the one within a week that has least contention,
	// and of several the calmest.
	Now, Best Window
}

// Window is what to expect on the hosts that get VMs, while the drained one is away.
type Window struct {
	From time.Time
	// Contention is what the VMs add.
	Contention planner.CoreSeconds
	PeakShare  float64 // of the fullest host
}

// PlanDrain says where the VMs of a host would go, and what to expect if it is away for some time.
// That host must have told its profiles. whyRefused has the last word on each move; empty: it may go.
func (c *Cluster) PlanDrain(id planner.HostID, lasts time.Duration, whyRefused func(planner.VMID, planner.HostID) string) (plan DrainPlan) {
	i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.ID == id })
	if i < 0 {
		return plan
	}
	source := c.hosts[i]
	e := c.beginEvacuation(c.listOpenHosts(), func(h *host) bool { return h == source })
	rest := source.load
	for _, u := range source.listUnits(false) {
		move := Move{VM: u.needs[0].VM, Name: u.needs[0].Name, Why: u.stays}
		if u.stays == "" {
			// As in a drain, a host is filled up to Policy.High, or as far as the source is.
			if to := e.findDestination(u, max(c.policy.High, rest.Share(risk.Near, &risk.Demand{})), whyRefused, &move); to != nil {
				e.placeUnit(u, to)
				rest = rest.Without(&u.demand)
			}
		}
		plan.Moves = append(plan.Moves, move)
	}
	plan.Now, plan.Best = e.findWindows(lasts)
	return plan
}

// findDestination completes a move, and returns its destination; nil: there is none.
func (e *evacuation) findDestination(u *unit, most float64, whyRefused func(planner.VMID, planner.HostID) string, move *Move) *host {
	isFull := func(h *risk.Host, d *risk.Demand) (risk.Resource, bool) {
		for r := range risk.Resources {
			limit, own := h.Limits[r], max(d.At(r, risk.Present), d.At(r, risk.Near))
			if limit > 0 && r != risk.Memory && own > 0 && own+max(h.Demand.At(r, risk.Present), h.Demand.At(r, risk.Near)) > most*limit {
				return r, true
			}
		}
		return 0, false
	}
	options, why := e.findOptions(u, isFull)
	move.Why = why.text
	if i := slices.IndexFunc(options, func(o option) bool { return o.findCompanion(u.needs[0]) != "" }); i > 0 {
		options[0], options[i] = options[i], options[0]
	}
	for i, o := range options {
		refusal := whyRefused(move.VM, o.ID)
		if refusal == "" {
			move.To, move.HostName, move.Why = o.ID, o.Name, ""
			return o.host
		}
		if i == 0 {
			move.Why = o.Name + ": " + refusal
		}
	}
	return nil
}

const stepsOfFar = int(predict.NextDayStep / risk.PastStep)

// comingDemand is the demand in the step-th five minutes from now: that of a week ago, or the
// forecast if that is higher.
func comingDemand(s *risk.Series, step int) float64 {
	if len(s.Ahead) == 0 {
		return 0
	}
	v := s.Past[step]
	if far := step / stepsOfFar; far < risk.FarSteps {
		v = max(v, s.Ahead[risk.FirstFar+far])
	}
	if step == 0 {
		v = max(v, s.Ahead[risk.Present], s.Ahead[risk.Near])
	}
	return float64(v)
}

// comingLoad returns what a host lacks in that step, in cores, and how full it is.
func comingLoad(h *risk.Host, step int) (lack, share float64) {
	for r, limit := range h.Limits {
		if limit > 0 {
			own := comingDemand(&h.Demand[r], step) / limit
			lack, share = lack+max(0, own-1)*h.Limits[risk.CPU], max(share, own)
		}
	}
	return lack, share
}

// calmerBy is how much lower the peak of a later time must be, so that it is worth the wait.
const calmerBy = 0.05

func (e *evacuation) findWindows(lasts time.Duration) (now, best Window) {
	var lacks, shares [risk.PastSteps]float64
	for _, before := range e.Cluster.hosts {
		after := e.changed[before.Sheet]
		for step := 0; after != nil && step < risk.PastSteps; step++ {
			was, _ := comingLoad(&before.load, step)
			lack, share := comingLoad(&after.load, step)
			lacks[step], shares[step] = lacks[step]+lack-was, max(shares[step], share)
		}
	}
	_, steps := stepsBetween(e.now, e.now, e.now.Add(max(lasts, risk.PastStep)), risk.PastStep, risk.PastSteps)
	for first := 0; first+steps <= risk.PastSteps; first++ {
		w := Window{From: e.now.Add(time.Duration(first) * risk.PastStep), PeakShare: slices.Max(shares[first : first+steps])}
		for _, lack := range lacks[first : first+steps] {
			w.Contention += planner.CoreSeconds(lack * risk.PastStep.Seconds())
		}
		if first == 0 {
			now, best = w, w
		}
		if gain := best.Contention - w.Contention; gain > e.policy.Price() || gain >= 0 && w.PeakShare < best.PeakShare-calmerBy {
			best = w
		}
	}
	return now, best
}
