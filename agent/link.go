package agent

import (
	"cmp"

	"headroom/agent/platform"
	"headroom/planner"
)

// throttledDirtyRatio is Policy.MaxDirtyRatio under a manager: QEMU slows a VM down that writes more than half of what is sent.
const throttledDirtyRatio = 0.5

// managedPolicy returns the policy for the copies of a manager. They have auto-converge, and use neither the ports of
// the VMs nor migration.bandwidth_bytes_per_s.
func managedPolicy(s *settings, info *platform.HostInfo) planner.Policy {
	p := s.policy
	p.AutoConverge, p.MaxDirtyRatio = true, min(p.MaxDirtyRatio, throttledDirtyRatio)
	p.Bandwidth = planner.BytesPerSecond(s.config.Planner.Bandwidth)
	if info.CopySpeed > 0 && p.Bandwidth == planner.DefaultPolicy().Bandwidth {
		p.Bandwidth = planner.BytesPerSecond(portShare * info.CopySpeed)
	}
	p.BandwidthLimit = planner.BytesPerSecond(info.CopyLimit)
	if p.BandwidthLimit > 0 {
		p.Bandwidth = min(p.Bandwidth, p.BandwidthLimit)
	}
	return p
}

// fitToManager adds the time that the manager usually takes around a copy, until a migration has measured it.
func (a *Agent) fitToManager(l planner.Learned) planner.Learned {
	if !a.isManaged {
		return l
	}
	l.SetupTime = cmp.Or(l.SetupTime, a.driver.Traits().SetupTime)
	return l
}
