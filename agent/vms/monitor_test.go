package vms

import (
	"log/slog"
	"testing"
	"time"

	"headroom/agent/config"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/bpf"
)

// newTestMonitor returns a Monitor of a host with limits for disk and network.
func newTestMonitor(t *testing.T, change func(*config.Config)) (*Monitor, *historytest.Store) {
	t.Helper()
	cfg := config.Default()
	cfg.Planner.DiskBandwidth, cfg.Planner.NetworkBandwidth = 100e6, 1e9
	if change != nil {
		change(&cfg)
	}
	store := &historytest.Store{}
	return New(Options{Sampler: plainSampler{}, Store: store, Logger: slog.New(slog.DiscardHandler), Sampling: cfg.Sampling,
		Forecast: cfg.Forecast, Resources: ForecastResources(cfg.Planner)}), store
}

// addSampledVM adds a VM that has been sampled for some intervals. It writes and reads
// 30 MB/s, and has 5 MB/s in the busier direction of its network.
func addSampledVM(t *testing.T, m *Monitor, intervals int) *trackedVM {
	t.Helper()
	v := m.addVM(platform.Domain{ID: "v", Name: "web", State: platform.Running, VCPUs: 2, MaxMemoryMiB: 512, Taps: []string{"tap0"}})
	if v == nil {
		t.Fatal("the VM has no forecaster")
	}
	for i := range intervals {
		at := time.Duration(i+1) * time.Second
		s := bpf.Sample{ID: "v", At: at, Since: time.Second, VCPU: at / 2, Valid: true,
			ReadBytes: uint64(i) * 20e6, WriteBytes: uint64(i) * 10e6, RSS: 400 << 20}
		v.addSample(&s, 1)
		if i > 0 {
			v.Rates.Network.Rx, v.Rates.Network.Tx = 5e6, 1e6
		}
		v.updateModels(time.Unix(int64(i), 0), hostLoad{})
	}
	v.updateForecasts()
	return v
}
