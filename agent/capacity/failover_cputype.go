package capacity

import (
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/shell"
	"headroom/planner"
	"headroom/planner/packing"
)

// findCommonCPUType names the VMs that have the CPU model of their node, and no room on the other nodes with that model.
func findCommonCPUType(reports []*packing.HostReport) *api.CommonCPUType {
	lacksType := func(r *packing.HostReport) bool { return r.Machine.CPUType == "" }
	if len(reports) == 0 || slices.ContainsFunc(reports, lacksType) {
		return nil
	}

	common := api.CommonCPUType{Name: reports[0].Machine.CPUType}
	for _, r := range reports {
		common.Name = min(common.Name, r.Machine.CPUType)
	}

	for _, r := range reports {
		bound := listBoundByCPU(r, reports)
		if len(bound) > 0 {
			common.Hosts = append(common.Hosts, r.Name)
		}

		for _, vm := range bound {
			path := "/nodes/" + r.FindNode() + "/qemu/" + names.FindVMID(vm.Reference) + "/config"

			common.Guests = append(common.Guests, vm.Need.Name)
			common.Commands = append(common.Commands, shell.Join("pvesh", "set", path, "--cpu", common.Name))
		}
	}

	if len(common.Guests) == 0 {
		return nil
	}

	return &common
}

// listBoundByCPU goes by memory alone. No running VM changes the vendor of its CPU, whatever its type.
func listBoundByCPU(own *packing.HostReport, all []*packing.HostReport) (bound []*packing.VM) {
	var needed, freeOnTwins, freeOnOthers planner.MiB

	for i := range own.VMs {
		vm := &own.VMs[i]
		if vm.Devices != nil && vm.Devices.CPUModel != "" && vm.Stays+vm.DrainStays+vm.Need.Pin == "" && !vm.Arrives {
			bound = append(bound, vm)
			needed += vm.Need.OccupiedMemory()
		}
	}

	if len(bound) == 0 {
		return nil
	}

	vendor, _, _ := strings.Cut(own.Machine.CPUModel, "-")

	for _, other := range all {
		memory := other.SumMemory()

		switch free := max(0, memory.Usable-memory.Needed); {
		case other == own || other.Platform != own.Platform:
		case other.Machine.CPUModel == own.Machine.CPUModel:
			freeOnTwins += free
		case strings.HasPrefix(other.Machine.CPUModel, vendor+"-"):
			freeOnOthers += free
		}
	}

	if needed <= freeOnTwins || needed > freeOnTwins+freeOnOthers {
		return nil
	}

	return bound
}
