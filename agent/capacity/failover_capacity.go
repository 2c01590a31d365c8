package capacity

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	// surveyRounds is after how many planning rounds the metric is renewed. The examples cost far more and change
	// slowly: they are kept for half as long as the agent has run, and for exampleTime at most.
	surveyRounds = 30
	exampleTime  = time.Hour
	// exampleHosts are drawn at random and asked for examples.
	exampleHosts = 8
)

func describeCapacity(g *Reports, losses *packing.Losses, unplaced []packing.Move) api.Capacity {
	out := api.Capacity{At: g.findPresent().UTC(), Hosts: newLosses(g, losses.Hosts), Zones: newLosses(g, losses.Zones), More: []api.MoreVMs{},
		Silent: g.Unreachable, Unplaced: listHomeless(unplaced)}
	isComplete := len(g.Unreachable)+len(unplaced) == 0
	out.Fits = isComplete && !slices.ContainsFunc(out.Hosts, func(l api.Loss) bool { return !l.Fits })
	for i, class := range losses.Classes[:len(losses.More)] {
		more := api.MoreVMs{Class: class.Name, VCPU: float64(class.VCPU), MemoryMiB: float64(class.Memory), WithoutHost: losses.More[i]}
		if losses.MoreForZones != nil {
			more.WithoutZone = &losses.MoreForZones[i]
		}
		out.More = append(out.More, more)
	}
	for _, report := range g.Received {
		arriving := 0
		for i := range report.VMs {
			switch vm := &report.VMs[i]; {
			case vm.Arrives:
				arriving++
			case vm.Days >= 7:
			case vm.Need.Method == planner.MethodRestart:
				out.YoungContainers++
			default:
				out.YoungVMs++
			}
		}
		out.OtherGuests += max(0, len(report.Containers)-arriving) // a manager lists a VM only after its arrival
	}
	return out
}

// listUnmeasured returns none for a host that a scenario adds.
func listUnmeasured(g *Reports, host planner.HostID) []string {
	for _, report := range g.Received {
		if report.ID == host {
			return report.Containers
		}
	}
	return nil
}

func newLosses(g *Reports, losses []packing.Loss) []api.Loss {
	out := make([]api.Loss, len(losses))
	for i, l := range losses {
		out[i] = api.Loss{Name: l.Name, Fits: l.Fits, VMs: len(l.Moves), Scarcest: l.Scarcest, Homeless: listHomeless(l.Moves), During: l.During}
		out[i].FitsAtMeasuredUse = l.FitsAtMeasuredUse
		if l.Report != nil {
			out[i].Memory = describeMemory(l.Report, g.findPresent())
			out[i].Hardware = g.describeHardware(l.Report)
		}
		for _, m := range l.Moves {
			if m.IsOff {
				out[i].VMs--
			}
			if m.IsContainer {
				out[i].VMs--
				out[i].Containers++
			}
		}
		if l.Share > 0 {
			out[i].Share = api.KnownOrNil(l.Share)
		}
		if l.Drain != nil {
			staying := listHomeless(l.Drain.Moves)
			for _, name := range listUnmeasured(g, l.Host) {
				staying = append(staying, api.HomelessVM{Name: name, Reason: "headroom does not move this guest", IsBound: true})
			}
			out[i].Drain = &api.DrainVerdict{Empties: len(staying) == 0, Staying: staying}
		}
	}
	slices.SortStableFunc(out, func(a, b api.Loss) int { return names.Compare(a.Name, b.Name) })
	return out
}

// newSurplus returns nil for nil.
func newSurplus(s *packing.Surplus, asleep []string) *api.Surplus {
	if s == nil {
		return nil
	}
	out := &api.Surplus{Always: append([]string{}, s.Always...), Daily: append([]string{}, s.Daily...), LastsS: s.Lasts.Seconds(), Limit: s.Limit,
		HostHours: s.HostHours(), Asleep: asleep}
	slices.SortFunc(out.Always, names.Compare)
	slices.SortFunc(out.Daily, names.Compare)
	for _, name := range slices.SortedFunc(maps.Keys(s.Needed), names.Compare) {
		out.Needed = append(out.Needed, api.NeededHost{Name: name, Reason: cluster.CleanText(s.Needed[name], cluster.MaxText)})
	}
	if len(s.Daily) > 0 {
		out.From = new(s.From.UTC().Round(time.Hour))
	}
	return out
}

func listHomeless(migrations []packing.Move) []api.HomelessVM {
	out := []api.HomelessVM{}
	for _, m := range migrations {
		if m.To == "" {
			out = append(out, api.HomelessVM{VM: string(m.VM), Name: m.Name, Reason: m.Why, IsBound: m.IsBound, IsTied: m.IsTied})
		}
	}
	return out
}

// drawPeers returns at most n random ones. It changes their order.
func drawPeers(peers []cluster.Host, n int) []cluster.Host {
	rand.Shuffle(len(peers), func(a, b int) { peers[a], peers[b] = peers[b], peers[a] })
	return peers[:min(len(peers), n)]
}

type datedExamples struct {
	packing.Examples
	at time.Time
}

// findExamples returns VMs of this host and of some others, as they were at most so long ago.
func (s *FailoverChecker) findExamples(ctx context.Context, maxAge time.Duration) (packing.Examples, error) {
	if known := s.examples.Load(); known != nil && time.Since(known.at) < maxAge && !known.IsEmpty() {
		return known.Examples, nil
	}
	g, err := s.surveyor.Gather(ctx, drawPeers(s.opts.Hosts.ListLivePeers(), exampleHosts), packing.Query{Profiles: true})
	if err != nil {
		return packing.Examples{}, err
	}
	found := s.surveyor.NewCluster(&g).AsExpected().CollectExamples()
	s.examples.Store(&datedExamples{found, time.Now()})
	return found, nil
}

// countedSlots are this host's part of a survey, which it counts without asking the others.
type countedSlots struct {
	slots []planner.Slot
	basis slotBasis
}

type slotBasis struct {
	examples *datedExamples
	revision packing.Revision
	step     time.Time
}

// CountSlots returns this host's slots by what the cluster's VMs really use; nil: that is not known.
func (s *FailoverChecker) CountSlots() []planner.Slot {
	examples := s.examples.Load()
	if examples == nil {
		return nil
	}

	basis := slotBasis{examples: examples, revision: s.surveyor.ReadRevision(), step: findStep(time.Now())}
	if counted := s.slots.Load(); counted != nil && counted.basis == basis {
		return counted.slots
	}

	report, err := s.surveyor.describeSelf()
	if err != nil {
		return nil
	}

	slots := packing.CountSlots(report, examples.Examples, s.opts.View.Policy(), time.Now())
	s.slots.Store(&countedSlots{slots: slots, basis: basis})

	return slots
}
