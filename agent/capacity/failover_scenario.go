package capacity

import (
	"cmp"
	"fmt"
	"slices"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

// resolveScenario finds the hosts and the VM that a scenario names, and completes its description of new hosts.
func resolveScenario(
	asked *api.Scenario,
	reports []*packing.HostReport,
	allocated planner.MiB,
) (packing.Scenario, error) {
	share := asked.GrowthPercent / 100
	s := packing.Scenario{
		Hosts:      asked.AddHosts,
		VMs:        asked.AddVMs,
		CPUGrowth:  share,
		MoreMemory: allocated * planner.MiB(share),
	}
	s.HostSize = planner.Capacity{CPU: planner.Cores(asked.HostCores), Memory: planner.MiB(asked.HostMemoryMiB)}
	nameHost := func(report **packing.HostReport) (name, id string) { return (*report).Name, string((*report).ID) }
	for _, name := range asked.Without {
		report, err := findOne("reachable host", "cluster", reports, name, nameHost)
		if err != nil {
			return s, err
		}

		s.Without = append(s.Without, report.ID)
	}

	if s.Hosts == 0 && len(listRemaining(reports, s)) == 0 {
		return s, fmt.Errorf("%w: no host would be left", api.ErrInvalid)
	}

	if s.Hosts > 0 {
		largest := slices.MinFunc(reports, compareSizes)
		model, err := findOne(
			"reachable host",
			"cluster",
			reports,
			cmp.Or(asked.HostLike, string(largest.ID)),
			nameHost,
		)
		if err != nil {
			return s, err
		}

		s.HostLike, asked.HostLike = model.ID, model.Name
		asked.HostCores = cmp.Or(asked.HostCores, float64(model.Size().CPU))
		asked.HostMemoryMiB = cmp.Or(asked.HostMemoryMiB, float64(model.Memory))
	}

	if s.VMs == 0 {
		return s, nil
	}

	var vms []packing.VM
	for _, report := range reports {
		vms = append(
			vms,
			slices.DeleteFunc(slices.Clone(report.VMs), func(vm packing.VM) bool { return vm.Arrives })...)
	}

	nameVM := func(vm *packing.VM) (name, id string) { return vm.Need.Name, string(vm.Need.VM) }
	hasReference := func(vm packing.VM) bool { return names.MatchesReference(vm.Reference, asked.VMLike) }
	if i := slices.IndexFunc(vms, hasReference); i >= 0 && len(names.Find(vms, asked.VMLike, nameVM)) == 0 {
		s.VMLike = vms[i].Need.VM
		return s, nil
	}

	model, err := findOne("running VM", "vms --all", vms, asked.VMLike, nameVM)
	s.VMLike = model.Need.VM

	return s, err
}

func findOne[T any](
	kind, listCommand string,
	items []T,
	written string,
	keys func(*T) (name, id string),
) (none T, err error) {
	found := names.Find(items, written, keys)
	switch len(found) {
	case 0:
		return none, fmt.Errorf(
			"%w: no %s is named %.80q; `headroom %s` lists them",
			api.ErrNotFound,
			kind,
			written,
			listCommand,
		)
	case 1:
		return items[found[0]], nil
	}

	return none, fmt.Errorf("%w: %.80q matches more than one %s: give its ID", api.ErrInvalid, written, kind)
}

func listRemaining(reports []*packing.HostReport, s packing.Scenario) []*packing.HostReport {
	return slices.DeleteFunc(
		slices.Clone(reports),
		func(report *packing.HostReport) bool { return slices.Contains(s.Without, report.ID) },
	)
}

// cancelReplacements takes each removed host out of a scenario that adds the same hardware, and names these hosts.
// Placing their guests anew would give the same cluster another runway.
func cancelReplacements(s packing.Scenario, reports []*packing.HostReport) (_ packing.Scenario, replaced []string) {
	model := slices.IndexFunc(reports, func(report *packing.HostReport) bool { return report.ID == s.HostLike })
	if model < 0 || s.HostSize != (planner.Capacity{}) {
		return s, nil
	}

	removed := s.Without
	s.Without = nil

	for _, report := range reports {
		switch {
		case !slices.Contains(removed, report.ID):
		case s.Hosts > 0 && report.Closed == "" && haveSameHardware(report, reports[model]):
			s.Hosts--

			replaced = append(replaced, report.Name)
		default:
			s.Without = append(s.Without, report.ID)
		}
	}

	return s, replaced
}

// addHosts returns the scenario of the what-if that has some more hosts than this one.
func (q *capacityQuery) addHosts(model *packing.HostReport, count int) packing.Scenario {
	s := q.scenario
	s.HostLike = model.ID
	s.Hosts += count

	s, _ = cancelReplacements(s, q.reports.Received)

	return s
}

func haveSameHardware(a, b *packing.HostReport) bool {
	hasSameCPUs := a.CPUs == b.CPUs && a.CoreSpeed == b.CoreSpeed
	hasSameMemory := a.Machine.MemoryMiB == b.Machine.MemoryMiB && haveSimilarSize(a, b)

	return hasSameCPUs && hasSameMemory && a.Platform == b.Platform && a.Zone == b.Zone
}

func (q *capacityQuery) explainReplacements() []string {
	if len(q.replaced) == 0 {
		return nil
	}

	return []string{
		"New hosts with the same hardware take the names, guests, disks and devices of " + names.ListFew(
			q.replaced,
		) + ".",
	}
}
