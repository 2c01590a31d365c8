package vms

import (
	"log/slog"
	"maps"
	"testing"
	"time"

	"headroom/agent/history/historytest"
	"headroom/agent/internal/resource"
	"headroom/tests/compat/promised"
)

func TestReleasedLimits(t *testing.T) {
	const file, blob = "limits.json", "limits"
	at := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	newLimit := func(value float64) resource.LearnedLimit {
		return resource.LearnedLimit{Value: value, ExpiresAt: at.Add(time.Hour), Proven: value / 2, ProvenAt: at}
	}
	balloons := newLimit(60000)
	storages := map[string]resource.StorageKnowledge{
		"sda": {Limits: [...]resource.LearnedLimit{newLimit(1e8), newLimit(2e8)}, UsualLatency: 0.004},
	}
	newMonitor := func() *Monitor {
		return &Monitor{opts: Options{Store: &historytest.Store{}}, log: slog.New(slog.DiscardHandler)}
	}
	promised.Keep(t, file, func() []byte {
		m := newMonitor()
		m.model.disks = resource.NewDisks(at, storages)
		m.model.ram.BalloonLimit = balloons
		if err := m.saveLimits(); err != nil {
			t.Fatal(err)
		}
		content, _, _ := m.opts.Store.Blob(blob)
		return content
	})
	promised.ForEach(t, file, func(t *testing.T, _ string, content []byte) {
		m := newMonitor()
		if err := m.opts.Store.PutBlob(blob, content); err != nil {
			t.Fatal(err)
		}
		m.loadLimits()
		if got := m.model.disks.Knowledge(); !maps.Equal(got, storages) {
			t.Errorf("read the storages %+v, want %+v", got, storages)
		}
		if got := m.model.ram.BalloonLimit; got != balloons {
			t.Errorf("read the balloons %+v, want %+v", got, balloons)
		}
	})
}
