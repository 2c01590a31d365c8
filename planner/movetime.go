package planner

import "time"

// PredictMoveTime predicts how long a VM takes to get to another host: its copy, and what a manager does before and after it.
func PredictMoveTime(vm VM, learned Learned, to HostID, p Policy) time.Duration {
	return PredictCopy(vm, learned, to, p).CopyTime + learned.SetupTime
}

// BytesToMove returns what a copy sends of a VM that writes nothing meanwhile.
func (vm *VM) BytesToMove() uint64 { return uint64(vm.memoryBytes() + vm.diskBytes()) }

// memoryBytes returns how much of the VM's memory a migration copies: the part that is in use.
func (vm *VM) memoryBytes() float64 {
	if vm.Method != MethodLive {
		return 0
	}
	if !(vm.Resident > 0) || vm.Resident > vm.Memory {
		return float64(vm.Memory) * mib
	}
	return float64(vm.Resident) * mib
}

// dirtyShare is the share of its memory that a VM without a measured rate is taken to write each second.
func (l *Learned) dirtyShare(p *Policy) float64 {
	if l.DirtySamples > 0 {
		return l.DirtyShare
	}
	return p.DirtyShare
}
