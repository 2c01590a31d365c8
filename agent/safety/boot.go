package safety

import (
	"slices"

	"headroom/agent/platform"
	"headroom/internal/guestspec"
	"headroom/planner"
)

// Claims that only concern a migration.
const (
	KindTunnel    = "tunnel"     // the VM comes through the agents' tunnel
	KindOtherHost = "other-host" // Value is the UUID of the source
)

// KindRunningMachine has the machine type with which a VM was started. Its next start may choose another one.
const KindRunningMachine = "running-machine"

// ClaimRunningMachine does nothing if the type is not known.
func ClaimRunningMachine(dom *platform.Domain, machineType string) {
	if machineType != "" {
		addClaim(dom, guestspec.Claim{Kind: KindRunningMachine, Value: machineType})
	}
}

const kindAnyCPU = "boots-on-any-cpu"

// ClaimAnyCPU records that a VM adapts to the CPU of the host on which it starts.
func ClaimAnyCPU(dom *platform.Domain) { addClaim(dom, guestspec.Claim{Kind: kindAnyCPU}) }

// ReduceToBoot returns what a guest needs to start on another host, as after a failure. That leaves out the
// requirements of its running process, and those of the migration itself.
func ReduceToBoot(need planner.Need) planner.Need {
	hardware := &need.Hardware
	takesAnyCPU := need.CPUModel != "" || slices.Contains(hardware.Claims, guestspec.Claim{Kind: kindAnyCPU})

	if takesAnyCPU {
		need.CPUModel = ""
		hardware.CPU = ""
	}
	if len(hardware.Claims) > 0 { // they name the same files, without their sizes
		hardware.Files = nil
	}

	hardware.Claims = slices.DeleteFunc(slices.Clone(hardware.Claims), func(c guestspec.Claim) bool {
		switch c.Kind {
		case KindTunnel, KindOtherHost, KindRunningMachine, kindVendor, platform.ClaimProcessor:
			return true
		case KindRefusal:
			return c.Detail == onlyMigration
		case kindFlags, kindCPUType:
			return takesAnyCPU
		}
		return c.Kind == KindFinding && c.Place == string(Privilege)
	})
	return need
}

// KindRefusal says that the host in Place must not get the VM, and in Value why.
const KindRefusal = "refusal"

// onlyMigration is the Detail of a refusal that does not concern a start.
const onlyMigration = "migration"

// RefuseMigrationTo keeps a guest from migrating to a host on which it could be restarted.
func RefuseMigrationTo(dom *platform.Domain, host, why string) {
	addClaim(dom, guestspec.Claim{Kind: KindRefusal, Place: host, Value: why, Detail: onlyMigration})
}

// ReduceToStart returns what a guest needs to be started by its platform, which knows neither headroom's rules nor its
// findings. The result does not identify the guest. Its own host reports the refusals that matter apart.
func ReduceToStart(need planner.Need) planner.Need {
	need = ReduceToBoot(need)
	need.Hardware.Claims = slices.DeleteFunc(need.Hardware.Claims, func(c guestspec.Claim) bool {
		return c.Kind == KindRefusal || c.Kind == KindFinding
	})

	start := planner.Need{Method: need.Method, VCPUs: need.VCPUs, Requirements: need.Requirements}
	start.HugePageKiB = 0
	start.Disks = nil

	return start
}
