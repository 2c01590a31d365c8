package vms

import (
	"slices"
	"testing"

	"headroom/agent/config"
	"headroom/agent/platform"
	"headroom/bpf"
)

func TestVMsBeyondLimitWaitForFreePlace(t *testing.T) {
	const limit = 2
	m, _ := newTestMonitor(t, func(c *config.Config) { c.Sampling.MaxVMs = limit })
	sampler, err := bpf.Open(bpf.Options{Tiers: []bpf.Tier{bpf.TierProcfs}, MaxTargets: limit})
	if err != nil {
		t.Fatal(err)
	}
	defer sampler.Close()
	m.opts.Sampler = sampler
	for _, step := range []struct{ running, wantOver []string }{
		{[]string{"b", "c", "d"}, []string{"d"}},
		{[]string{"a", "b", "c", "d"}, []string{"a", "d"}},
		{[]string{"c", "d"}, nil},
	} {
		var domains []platform.Domain
		for _, id := range step.running {
			domains = append(domains, platform.Domain{ID: id, Name: id, State: platform.Running, VCPUs: 1})
		}
		m.SetDomains(domains, nil)
		m.Sample(nil)
		var over []string
		for _, vm := range m.List() {
			if vm.OverLimit {
				over = append(over, vm.Domain.ID)
			}
		}
		if len(m.samples) != limit || !slices.Equal(over, step.wantOver) {
			t.Errorf("of %v, %d are sampled and %v are left out, want %v", step.running, len(m.samples), over, step.wantOver)
		}
	}
}
