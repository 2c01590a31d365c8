package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

// Limits of a question for a place.
const (
	maxCount       = 100
	leastMemoryMiB = 16
	shownRefusals  = 8
)

// placing is one question for a place.
type placing struct {
	Reports
	needs    []planner.Need
	examples packing.Examples
	// problems says why a host could not start the VMs, whatever room it has.
	problems map[planner.HostID]string
	notes    []string
	sleeping []cluster.Sleep
}

// placeVMs places some of the question's VMs.
func (s *Placer) placeVMs(ctx context.Context, p *placing, needs []planner.Need) []packing.Placement {
	others := s.surveyor.NewComparer(&p.Reports, nil) // for the VMs of planned drains
	return others.newClusterFor(ctx, p.problems).AsExpected().Place(needs, p.examples)
}

// Place says where new VMs should start, and lets the hosts hold their slots if that is asked for:
// all of them, or none.
func (s *Placer) Place(ctx context.Context, r api.PlaceRequest) (api.Placements, error) {
	out, err := s.FindPlacements(ctx, r)
	return out, s.offerApproval(err)
}

// FindPlacements is Place for a cluster without agents, which can approve nothing.
func (s *Placer) FindPlacements(ctx context.Context, r api.PlaceRequest) (api.Placements, error) {
	vm, err := s.readRequest(&r)
	if err != nil {
		return api.Placements{}, err
	}
	if r.ReserveS > 0 { // each order sees the slots of those before it
		done, err := s.reserving.Acquire(ctx)
		if err != nil {
			return api.Placements{}, err
		}
		defer done()
	}
	for try := 1; ; try++ {
		out, err := s.tryPlacing(ctx, &r, &vm)
		if !errors.Is(err, errClash) || try == clashTries {
			return out, err
		}
		select { // so that the other caller is not met again
		case <-time.After(clashPause + rand.N(4*clashPause)):
		case <-ctx.Done():
			return out, err
		}
	}
}

// tryPlacing answers a request with what the hosts say now.
func (s *Placer) tryPlacing(ctx context.Context, r *api.PlaceRequest, vm *planner.VM) (api.Placements, error) {
	p, err := s.beginPlacing(ctx, r, vm)
	if err != nil {
		return api.Placements{}, err
	}
	out := api.Placements{VCPUs: p.needs[0].VCPUs, MemoryMiB: float64(p.needs[0].Memory), Silent: p.Unreachable, Notes: p.notes}
	kept := p.keepOnAbsentHosts(s.opts.Hosts.List())
	var found []packing.Placement
	var until []*time.Time
	if r.ReserveS > 0 {
		found, until, err = s.holdSlots(ctx, p, time.Duration(r.ReserveS*float64(time.Second)))
	} else {
		found, until = s.placeVMs(ctx, p, p.needs), make([]*time.Time, len(p.needs))
	}
	if err != nil {
		return api.Placements{}, err
	}
	for i := range found {
		if len(found[i].Choices) == 0 {
			return api.Placements{}, s.addRemedy(ctx, p.explainNoCapacity(i, found[i].Refused), p, p.needs, false)
		}
		out.VMs, out.Examples = append(out.VMs, newPlacement(p.needs[i].Name, &found[i], until[i])), max(out.Examples, found[i].Examples)
	}
	for _, i := range slices.Sorted(maps.Keys(kept)) {
		out.VMs = slices.Insert(out.VMs, i, kept[i])
	}
	return out, nil
}

// readRequest checks a request, and returns the VM of its definition and rules.
func (s *Placer) readRequest(r *api.PlaceRequest) (planner.VM, error) {
	vm, err := s.opts.ReadDefinition(r.XML, r.Rules)
	if err != nil {
		return vm, err
	}
	vm.ID, vm.Name, vm.VCPUs, vm.Memory = "", cmp.Or(r.Name, vm.Name), cmp.Or(r.VCPUs, vm.VCPUs), cmp.Or(planner.MiB(r.MemoryMiB), vm.Memory)
	if vm.Policy.Pin == planner.PinHere { // wherever it starts
		vm.Policy.Pin = ""
	}
	var why string
	switch r.Count = cmp.Or(r.Count, 1); {
	case r.Count < 1 || r.Count > maxCount:
		why = fmt.Sprintf("give a count from 1 to %d", maxCount)
	case !(vm.VCPUs >= 0 && vm.VCPUs <= maxVCPUs && vm.Memory >= 0 && vm.Memory <= maxMemoryMiB):
		why = fmt.Sprintf("give 1 to %d virtual CPUs, and at most %d MiB", maxVCPUs, maxMemoryMiB)
	case r.Like == "" && (vm.VCPUs == 0 || vm.Memory == 0):
		why = "give the VM's virtual CPUs and memory, its XML, or a similar VM"
	case vm.Memory > 0 && vm.Memory < leastMemoryMiB:
		why = fmt.Sprintf("no VM runs in %g MiB: give the memory with its unit, such as %gG", vm.Memory, vm.Memory)
	case !(r.ReserveS >= 0 && r.ReserveS <= maxSlotTime.Seconds()):
		why = "a slot is held for an hour at most"
	case r.ReserveS > 0 && vm.Name == "":
		why = "give the VM's name: its slot is held until a VM of that name starts"
	case vm.Name != "" && !isPlainName(vm.Name+"-100"):
		why = fmt.Sprintf("give a name of at most %d bytes without a slash or control characters", cluster.MaxName-4)
	default:
		return vm, nil
	}
	return vm, fmt.Errorf("%w: %s", api.ErrInvalid, why)
}

// beginPlacing asks the hosts, and completes what the new VMs need.
func (s *Placer) beginPlacing(ctx context.Context, r *api.PlaceRequest, vm *planner.VM) (*placing, error) {
	g, err := s.surveyor.Gather(ctx, s.opts.Hosts.ListPeers(), packing.Query{ProfileOf: r.Like, OfLeaving: true, Devices: true})
	if err != nil {
		return nil, err
	}
	if r.AllHosts && len(g.Unreachable) > 0 {
		return nil, fmt.Errorf("%w: the VM may be on an unreachable host%s", api.ErrConflict, DescribeUnreachable(g.Unreachable))
	}
	p, need := &placing{Reports: g, problems: map[planner.HostID]string{}}, packing.RequirementsOf(vm)
	p.sleeping = s.opts.Hosts.ListSleeping()
	if r.Like == "" {
		if p.examples, err = s.failover.findExamples(ctx, time.Minute); err != nil {
			return nil, err
		}
	} else {
		like, examples, ok := s.surveyor.NewCluster(&g).AsExpected().FindVM(r.Like)
		if !ok {
			return nil, fmt.Errorf("VM %q: %w among the running VMs%s%s",
				r.Like, api.ErrNotFound, DescribeUnreachable(g.Unreachable), names.Suggest(r.Like, p.listVMNames()))
		}
		p.examples = examples
		need.VCPUs = cmp.Or(need.VCPUs, max(1, min(maxVCPUs, like.Need.VCPUs)))
		need.Memory = cmp.Or(need.Memory, like.Need.Memory)
		if r.XML == "" {
			need.HugePageKiB, need.Pools, need.Networks = like.Need.HugePageKiB, like.Need.Pools, like.Need.Networks
		}
	}
	if err := p.checkNames(r, &need); err != nil {
		return nil, err
	}
	if r.XML != "" {
		var notes []string
		p.problems, notes = s.surveyor.compareNewVM(ctx, &g, (&packing.VM{Need: need, Devices: packing.DevicesOf(vm)}).NeedWithDevices())
		p.notes = append(p.notes, notes...)
	}
	p.closeUnreachableZones(&need)
	for i := range r.Count {
		if p.needs = append(p.needs, need); r.Count > 1 && need.Name != "" {
			p.needs[i].Name = fmt.Sprintf("%s-%d", need.Name, i+1)
		}
	}
	return p, p.checkSleeping(r.AllHosts)
}

// closeUnreachableZones keeps a VM out of the zones in which a silent host may have its rival.
func (p *placing) closeUnreachableZones(need *planner.Need) {
	for _, report := range p.Received {
		if mate := p.UnreachableInZone[strings.ToLower(report.Zone)]; mate != "" && planner.NewZoneRule(need.VM, need.AntiAffinity).Applies("", report.Zone) {
			p.problems[report.ID] = "must not share a zone with some VMs, and " + mate + " of this zone does not say whether it has one"
		}
	}
}

// addRemedy adds to a refusal which sleeping host has the capacity for some VMs, or else which migrations would free it.
func (s *Placer) addRemedy(ctx context.Context, refusal error, p *placing, needs []planner.Need, wakesHosts bool) error {
	if sleeping := s.findSleepingHosts(ctx, p, needs); len(sleeping) > 0 {
		return s.offerSleepingHosts(ctx, refusal, sleeping, wakesHosts)
	}
	return s.addRepair(ctx, refusal, packing.Request{Needs: needs}, p.problems)
}

func (p *placing) explainNoCapacity(i int, refused []packing.Refusal) error {
	text := "no host takes " + cmp.Or(p.needs[i].Name, "the VM")
	if len(p.needs) > 1 {
		text = fmt.Sprintf("only %d of the %d VMs can be placed", i, len(p.needs))
	}
	for _, r := range refused[:min(len(refused), shownRefusals)] {
		text += "; " + r.Host + ": " + r.Text
	}
	return fmt.Errorf("%w: %s%s", api.ErrConflict, text, DescribeUnreachable(p.Unreachable))
}

func newPlacement(name string, p *packing.Placement, until *time.Time) api.Placement {
	out := api.Placement{Name: name, HeldUntil: until, RunnersUp: []api.HostChoice{}, Refused: []api.HostRefusal{}}
	for i, c := range p.Choices {
		choice := api.HostChoice{Host: c.Name, Reason: c.Reason, RiskCS: float64(c.Risk),
			PeakShare: c.PeakShare, MemoryLeftMiB: float64(c.MemoryLeft), Lacks: c.Lacks}
		if i == 0 {
			out.Best = choice
		} else {
			out.RunnersUp = append(out.RunnersUp, choice)
		}
	}
	for _, r := range p.Refused[:min(len(p.Refused), shownRefusals)] {
		out.Refused = append(out.Refused, api.HostRefusal{Host: r.Host, Reason: r.Text})
	}
	return out
}
