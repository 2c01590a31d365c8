package planner

// leastContainerCores is the assumed demand of a container that is not measured. Its number of CPUs says nothing,
// because it is often that of the host.
const leastContainerCores = 0.02

// IsContainer reports whether the guest is a container that runs.
func (vm *VM) IsContainer() bool { return vm.Method == MethodRestart }

// SetRestartConsent says whether an operator lets a container migrate. It changes no other guest. Without consent
// the container is Unmovable, so that an older agent which plans for this host leaves it alone too.
func (vm *VM) SetRestartConsent(isGiven bool) {
	switch {
	case isGiven && vm.LacksRestartConsent:
		vm.Unmovable = ""
		vm.CanFailOver, vm.LacksRestartConsent = false, false
	case !isGiven && vm.IsContainer() && vm.Unmovable == "":
		vm.Unmovable = "it is a container, which needs a restart: use --restart-containers"
		vm.CanFailOver, vm.LacksRestartConsent = true, true
	}
}

// CountGuests returns how many of Host.VMs are virtual machines, and how many are containers.
func (h *Host) CountGuests() (vms, containers int) {
	for i := range h.VMs {
		containers += boolToInt(h.VMs[i].IsContainer())
	}
	return len(h.VMs) - containers, containers
}
