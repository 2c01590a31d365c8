package vms

import (
	"fmt"

	"headroom/bpf"
)

// limitTargets returns at most sampling.max_vms of the targets, and marks the other VMs as not
// measured. A VM that is being sampled keeps its place.
func (m *Monitor) limitTargets(targets []bpf.Target) []bpf.Target {
	limit := m.opts.Sampling.MaxVMs
	if limit == 0 {
		return targets
	}
	free := limit
	for _, v := range m.vms {
		if v.isTarget {
			free--
		}
	}
	kept := targets[:0]
	for _, target := range targets {
		v := m.vms[target.ID]
		if !v.isTarget && free > 0 {
			v.isTarget = true
			free--
		}
		if v.isTarget {
			kept = append(kept, target)
		} else if !v.OverLimit {
			v.OverLimit = true
			v.IsStarting = false
			v.WhyUnmeasured = fmt.Sprintf("the host has more than %d VMs: raise sampling.max_vms", limit)
			m.log.Warn("VM is not sampled", "vm", v.Domain.Name, "reason", v.WhyUnmeasured)
		}
	}
	return kept
}
