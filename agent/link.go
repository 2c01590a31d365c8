package agent

import (
	"cmp"
	"slices"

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
	if info.CopyLimit > 0 {
		p.Bandwidth = min(p.Bandwidth, planner.BytesPerSecond(info.CopyLimit))
	}
	return p
}

// fitToManager returns what was learned with what the manager says: its limit of speed, which may be newer than the last
// move, and the time that it usually takes around a copy.
func (a *Agent) fitToManager(l planner.Learned) planner.Learned {
	if !a.isManaged {
		return l
	}
	l.SetupTime = cmp.Or(l.SetupTime, a.driver.Traits().SetupTime)
	if limit := planner.BytesPerSecond(a.hostInfo().CopyLimit); limit > 0 {
		l.Links = slices.Clone(l.Links)
		for i := range l.Links {
			l.Links[i].Bandwidth = min(l.Links[i].Bandwidth, limit)
		}
	}
	return l
}
