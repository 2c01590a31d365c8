package packing

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict"
)

// ReservationKind says what a Hold is for.
type ReservationKind string

// The kinds of holds.
const (
	// ForNewVM keeps a slot until the VM of that name starts. It makes no VM leave, because other
	// hosts may ask for it. The slot of a guest of a failed host has that guest's ID in its Need, and goes by that.
	ForNewVM ReservationKind = "slot"
	// ForHost counts in addition to the host's VMs. Its memory is set aside at once, because no VM
	// moves for the sake of memory that is only allocated.
	ForHost ReservationKind = "host"
	// ForVM is the least that a VM is expected to need. So it does not count twice when the VM does.
	ForVM ReservationKind = "vm"
	// ForDrain keeps the room of a VM that the drain of another host is going to send, until it has its lease.
	ForDrain ReservationKind = "drain"
)

// Reservation is room that a host has promised.
type Reservation struct {
	Name string          `json:"name"`
	Kind ReservationKind `json:"kind"`
	// Need has the memory; of a slot and of ForDrain also the rules of the VM; of ForVM only the VM's ID and name.
	Need   planner.Need   `json:"need"`
	Cores  float64        `json:"cores"`
	From   time.Time      `json:"from"`
	Until  time.Time      `json:"until"`
	By     planner.HostID `json:"by"` // the host on which it was ordered
	Reason string         `json:"reason,omitempty"`
	// MayShare lets the guest of a slot for a restart break anti-affinity.
	MayShare bool `json:"may_share,omitempty"`
	// Shares is only set in a slot that guests of a failed host share. Need has their sum.
	Shares SlotShares `json:"shares,omitempty"`
}

// holdPrefix begins the ID that a hold has among the needs of its host.
const holdPrefix = "hold:"

// nearTime is how long before its time a hold counts as present demand.
const nearTime = 2 * time.Minute

// IsOver says whether the time has passed, the VM of a slot has started on the host, or that of a drain has
// its lease.
func (o *Reservation) IsOver(h *planner.Host, now time.Time) bool {
	if o.Kind == ForDrain && h.HasOrGets(o.Need.VM) {
		return true
	}
	for i := 0; o.Kind == ForNewVM && i < len(h.VMs); i++ {
		if h.VMs[i].ID == o.Need.VM || !o.IsForRestart() && strings.EqualFold(h.VMs[i].Name, o.Name) {
			return true
		}
	}
	return !now.Before(o.Until)
}

// IsForRestart reports whether it is the slot of a guest of a failed host.
func (o *Reservation) IsForRestart() bool { return o.Kind == ForNewVM && o.Need.VM != "" }

// WithReservations returns the host with the demand of those holds that are not over.
func WithReservations(h planner.Host, holds []Reservation, now time.Time) planner.Host {
	h.Held = slices.Clip(h.Held)
	for i := range holds {
		switch o := &holds[i]; {
		case o.IsOver(&h, now):
		case o.Kind != ForVM:
			h.Held = append(h.Held, o.asNeed(now))
		default:
			if k := slices.IndexFunc(h.VMs, func(vm planner.VM) bool { return vm.ID == o.Need.VM }); k >= 0 {
				h.VMs = slices.Clone(h.VMs)
				o.raiseDemand(&h.VMs[k], now)
			}
		}
	}
	return h
}

func (o *Reservation) isNear(now time.Time) bool { return o.From.Before(now.Add(nearTime)) }

// asNeed returns the hold as the planner counts it.
func (o *Reservation) asNeed(now time.Time) planner.Need {
	n := o.Need
	if o.Kind == ForDrain { // it is not in the way of that very VM
		n.From, n.CPU, n.Tentative = o.By, planner.ConstantDemand(o.Cores), true
		return n
	}
	n.VM, n.Name, n.CPU = planner.VMID(holdPrefix+o.Name), o.Name, planner.ConstantDemand(0)
	if o.IsForRestart() { // rules name the guest, and it may fill a host as in N+1
		n.VM, n.Name, n.Overcommit = o.Need.VM, o.Need.Name, planner.OvercommitAnywhere
	}
	if o.Kind == ForNewVM { // the VM stays when the hold is over
		n.CPU, n.Tentative = planner.ConstantDemand(o.Cores), true
		return n
	}
	day := predict.Forecast{Step: predict.NextDayStep, Steps: make([]predict.Quantiles, risk.FarSteps)}
	first, end := stepsBetween(now, o.From, o.Until, day.Step, risk.FarSteps)
	raiseForecast(&day, o.Cores, first, end)
	n.Far = &planner.FarDemand{CPU: planner.Demand{Step: day.Step, Steps: day.Steps, Peak: day.Peak}}
	d := risk.Demand{units.CPU: {Ahead: make([]float32, risk.AheadSteps)}, units.Memory: constantSeries(float64(n.Memory))}
	for i := first; i < end; i++ {
		d[units.CPU].Ahead[risk.FirstFar+i] = float32(o.Cores)
	}
	if o.isNear(now) {
		n.CPU = planner.ConstantDemand(o.Cores)
		d[units.CPU].Ahead[risk.Present], d[units.CPU].Ahead[risk.Near] = float32(o.Cores), float32(o.Cores)
	}
	n.Profile = planner.NewProfile(now, d)
	return n
}

// raiseDemand raises the forecasts of the hold's VM.
func (o *Reservation) raiseDemand(vm *planner.VM, now time.Time) {
	first, end := stepsBetween(now, o.From, o.Until, predict.NextDayStep, risk.FarSteps)
	if first >= end || len(vm.CPU.Steps) == 0 {
		return
	}
	if vm.Unreserved == nil {
		vm.Unreserved = new(*vm)
	}
	far := &vm.Far.CPU
	if !far.Ready { // as for the planner, the present goes on
		*far = vm.CPU
		far.Step, far.Steps = predict.NextDayStep, slices.Repeat(vm.CPU.Steps[:1], risk.FarSteps)
	}
	first, end = stepsBetween(now, o.From, o.Until, far.Step, len(far.Steps))
	raiseForecast(far, o.Cores, first, end)
	if o.isNear(now) {
		raiseForecast(&vm.CPU, o.Cores, 0, len(vm.CPU.Steps))
		present := &vm.Observed.CPU.Now
		present.Demand = max(present.Demand, o.Cores)
	}
}

// raiseForecast makes some steps of a forecast at least so high. Others may share its steps.
func raiseForecast(f *predict.Forecast, least float64, first, end int) {
	f.Steps = slices.Clone(f.Steps)
	for step := first; step < end; step++ {
		for i := range f.Peak {
			f.Steps[step][i], f.Peak[i] = max(f.Steps[step][i], least), max(f.Peak[i], least)
		}
	}
}

// weekOf returns a demand with the hold in those scenarios of the past that stand for its time.
func (o *Reservation) weekOf(d risk.Demand, now time.Time) risk.Demand {
	week := slices.Clone(d[units.CPU].History)
	first, end := stepsBetween(now, o.From, o.Until, risk.HistoryStep, len(week))
	for i := first; i < end; i++ {
		if o.Kind == ForVM {
			week[i] = max(week[i], float32(o.Cores))
		} else {
			week[i] += float32(o.Cores)
		}
	}
	d[units.CPU].History = week
	return d
}

// WhyRefused says why a host cannot promise a hold beside its other ones; empty: it can. A slot must
// fit as the host is. For other holds VMs may leave.
func (o *Reservation) WhyRefused(h planner.Host, others []Reservation, p planner.Policy, now time.Time) string {
	if o.Kind == ForVM {
		i := slices.IndexFunc(h.VMs, func(vm planner.VM) bool { return vm.ID == o.Need.VM })
		if i < 0 {
			return "the VM does not run on this host"
		}
		if vcpus := h.VMs[i].VCPUs; o.Cores > float64(vcpus) {
			return fmt.Sprintf("the VM can use no more cores than it has virtual CPUs: %d", vcpus)
		}
		return ""
	}
	there := newHost(NewHostReport(WithReservations(h, others, now), others, p, now), h.CoreSpeed, now)
	n := o.asNeed(now)
	// A drain ends, and a reservation may come later.
	if why := cmp.Or(there.whyUnfit(&n, &p), o.findRival(there, &n)); why != "" && (o.Kind == ForNewVM || len(h.Missing) > 0) {
		return why
	}
	if !there.hasMemoryFor(&n) {
		return there.describeMemory(&n)
	}
	if u := o.newUnit(&n, now); u.takesPlace(there, now) {
		return u.describeTakenPlace(there, now)
	}
	if o.Kind == ForHost {
		return whyTooFewCores(o.Cores, there.load.Limits[units.CPU]-o.mostHeldMeanwhile(others))
	}
	return there.withIsolatedCores([]*planner.Need{&n}).whyNoCoresForSlot(o.Cores)
}

// findRival says which VM of a host must not share it with the need of the hold; empty: none.
func (o *Reservation) findRival(h *host, n *planner.Need) string {
	if o.MayShare && o.IsForRestart() {
		return ""
	}
	return h.findAntiAffineVM(n)
}

// newUnit returns a unit for the need of the hold. The VM of a slot stays when the hold is over.
func (o *Reservation) newUnit(n *planner.Need, now time.Time) *unit {
	u := &unit{needs: []*planner.Need{n}}
	if o.Kind == ForHost {
		u.stay.lasts = o.Until.Sub(now)
	}
	return u
}

// whyNoCoresForSlot says why the host cannot promise so many of its own cores now; empty: it can.
func (h *host) whyNoCoresForSlot(cores float64) string {
	return whyTooFewCores(cores, (h.load.Limits[units.CPU]-soonDemand(&h.load.Demand, units.CPU))/h.scale)
}

func whyTooFewCores(needed, free float64) string {
	if needed > free {
		return fmt.Sprintf("needs %.2f cores, %.2f are left", needed, max(0, free))
	}
	return ""
}

// mostHeldMeanwhile returns the most cores that other holds for the host have at one time of this one.
func (o *Reservation) mostHeldMeanwhile(others []Reservation) (most float64) {
	for _, begins := range append(slices.Clip(others), *o) {
		at, sum := begins.From, 0.0
		for i := range others {
			if x := &others[i]; x.Kind == ForHost && x.holdsAt(at) && o.holdsAt(at) {
				sum += x.Cores
			}
		}
		most = max(most, sum)
	}
	return most
}

func (o *Reservation) holdsAt(t time.Time) bool { return !t.Before(o.From) && t.Before(o.Until) }
