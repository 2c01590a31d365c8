package vms

import (
	"math"
	"testing"
	"time"

	"headroom/agent/host"
	"headroom/agent/platform"
	"headroom/bpf"
)

// steppedSampler returns the sample of one VM, which the test advances.
type steppedSampler struct{ sample bpf.Sample }

func (s *steppedSampler) SetTargets([]bpf.Target) error { return nil }

func (s *steppedSampler) Sample(dst []bpf.Sample) ([]bpf.Sample, error) {
	return append(dst, s.sample), nil
}

// A VM with 48 vCPUs, most of them idle, waits for 2 cores on a host with 16.
func TestLastingWaitOnAFullHostIsContention(t *testing.T) {
	for name, c := range map[string]struct {
		used []float64 // cores in each second, repeated
		want float64   // unserved cores at the end
	}{
		"always full":               {[]float64{16}, 2},
		"full, with a short dip":    {[]float64{15, 16, 16, 16, 16, 16}, 2},
		"busy, with some idle time": {[]float64{15}, 0},
		"short peaks":               {[]float64{8, 8, 16, 16, 16, 16}, 0},
	} {
		m, _ := newTestMonitor(t, nil)
		sampler := &steppedSampler{newSample(time.Second, 0, 0)}
		m.opts.Sampler = sampler
		m.SetHostStatus(time.Now(), host.Status{CPU: host.CPU{Online: 16, Threads: 16, Physical: 16, Cores: 16}})
		v := m.addVM(platform.Domain{ID: "v", State: platform.Running, VCPUs: 48})
		for second := range 120 {
			sampler.sample.At += time.Second
			sampler.sample.VCPU += time.Duration(c.used[second%len(c.used)] * float64(time.Second))
			sampler.sample.VCPUWait += 2 * time.Second
			m.Sample(nil)
		}
		if !(math.Abs(v.Unserved-c.want) < 1e-6) {
			t.Errorf("%s: %v cores are unserved, want %v", name, v.Unserved, c.want)
		}
	}
}
