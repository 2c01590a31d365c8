package packing

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"headroom/internal/blocker"
	"headroom/planner"
)

// A Planning travels with its report: each VM beside its entry, and the host on a page of its own.

// maxPlannedRules limits all rules of one VM together.
const maxPlannedRules = 1024

// plannedVM is a VM of a Planning, without what its entry in the report has. The empty fields hide the forecasts, which
// are in demand.
type plannedVM struct {
	planner.VM
	SentBlockers blocker.List `json:"blockers,omitempty"`

	NoCPU        struct{} `json:"cpu,omitzero"`
	NoMem        struct{} `json:"mem,omitzero"`
	NoDisk       struct{} `json:"disk,omitzero"`
	NoNetwork    struct{} `json:"network,omitzero"`
	NoFar        struct{} `json:"far,omitzero"`
	NoDirections struct{} `json:"directions,omitzero"`

	// demand is the result of planner.VM.AppendDemand, as it was received.
	demand []byte
}

// findPlannedVM returns nil for a VM that is leaving, or has not begun to arrive.
func (s *HostReport) findPlannedVM(id planner.VMID) *plannedVM {
	for i := 0; s.Planning != nil && i < len(s.Planning.Host.VMs); i++ {
		if vm := &s.Planning.Host.VMs[i]; vm.ID == id {
			planned := &plannedVM{VM: *vm, SentBlockers: vm.Blockers}
			planned.Requirements = planner.Requirements{}

			return planned
		}
	}

	return nil
}

func (p *Planning) encodeHost() ([]byte, error) {
	withoutVMs := *p
	withoutVMs.Host.VMs = nil

	return json.Marshal(withoutVMs)
}

// ReadPlanning completes a report that was read with Query.Planning, from the answer to Query.PlanningHost.
func (s *HostReport) ReadPlanning(page []byte, now time.Time) error {
	var planning Planning
	if err := json.Unmarshal(page, &planning); err != nil {
		return fmt.Errorf("its answer is malformed: %w", err)
	}

	host := &planning.Host
	host.ID, host.Name, host.Zone, host.VMs = s.ID, s.Name, s.Zone, nil
	*host = settleMigrations(*host)
	planning.State = trimState(planning.State)

	for i := range host.Incoming {
		host.Incoming[i].Need.Profile = host.Incoming[i].Need.Profile.ReceivedAt(now)
	}

	for i := range host.Held {
		host.Held[i].Profile = host.Held[i].Profile.ReceivedAt(now)
	}

	if !planning.isValid() {
		return errInvalidValues
	}

	for i := range s.VMs {
		if err := planning.takeVM(&s.VMs[i], now); err != nil {
			return err
		}
	}

	s.Planning = &planning

	return nil
}

func (p *Planning) isValid() bool {
	host := &p.Host
	hasFewNeeds := len(host.Incoming)+len(host.Held) <= maxVMs
	isFrozenIfDrained := !host.Draining || p.Frozen != ""

	return p.Policy.Validate() == nil && host.OffGuests.IsValid() && hasFewNeeds && isFrozenIfDrained
}

// takeVM moves the planned VM of an entry to the host, if it has one.
func (p *Planning) takeVM(entry *VM, now time.Time) error {
	planned := entry.Planned
	if planned == nil {
		return nil
	}

	entry.Planned = nil

	vm := planned.VM
	vm.ID = entry.Need.VM
	vm.Blockers = planned.SentBlockers
	vm.Requirements = entry.NeedWithDevices().Requirements

	vms := p.Host.VMs
	isInOrder := len(vms) == 0 || vms[len(vms)-1].ID < vm.ID

	if !isInOrder || entry.Need.Profile == nil || !isPlausible(&vm) {
		return errInvalidValues
	}

	if err := vm.ReadDemand(planned.demand, entry.Need.Profile, now); err != nil {
		return err
	}

	p.Host.VMs = append(vms, vm)

	return nil
}

func isPlausible(vm *planner.VM) bool {
	rules := vm.Policy.RuleLists().Count() + len(vm.Policy.Hosts) + len(vm.Blockers)

	lasting := vm.FindBlockers(blocker.Follow).KeepLasting()
	stays := slices.ContainsFunc(lasting, func(b blocker.Blocker) bool { return b.Code != blocker.LocalDisks })
	needsNoRestart := vm.Method == planner.MethodLive || vm.IsContainer() && stays

	return needsNoRestart && rules <= maxPlannedRules && isAmount(vm.Memory) && isAmount(vm.NowCPU)
}
