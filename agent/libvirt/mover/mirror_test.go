package mover

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/libvirt/hypervisor"
	"headroom/planner/negotiate"
)

func TestMirrorMustShrink(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		remainingMiB func(second uint64) uint64
		isAborted    bool
	}{
		"shrinks":                {func(s uint64) uint64 { return 500 - s }, false},
		"a second disk is found": {func(s uint64) uint64 { return 200 - s + min(1, s/3)*9000 }, false},
		"constant":               {func(uint64) uint64 { return 35 }, true},
		"oscillates":             {func(s uint64) uint64 { return 35 - s%4 }, true},
		"grows":                  {func(s uint64) uint64 { return 35 + s }, true},
	} {
		m := Manager{opts: Options{NoProgress: 10 * time.Second}}
		var progress copyProgress
		why := ""
		for second := uint64(1); second < 100 && why == ""; second++ {
			p := hypervisor.JobProgress{Sent: 2 * mib * second, DiskRemaining: mib * c.remainingMiB(second)}
			now := time.Duration(second) * time.Second
			progress.update(&p, true, now) // throttling does not slow down a mirror
			why = m.explainStall(&negotiate.SourceRecord{}, &progress, &p, now)
		}
		if (why != "") != c.isAborted || c.isAborted && !strings.Contains(why, "--offline") {
			t.Errorf("%s: %q", name, why)
		}
	}
}

func TestThrottlingIsAdvisedOnlyForMemory(t *testing.T) {
	m := Manager{opts: Options{NoProgress: time.Second}}
	for job, want := range map[hypervisor.JobProgress]bool{{Pass: 5}: true, {DiskRemaining: 1 << 20}: false} {
		why := m.explainStall(&negotiate.SourceRecord{}, &copyProgress{sentAt: time.Minute}, &job, time.Minute)
		if why == "" || strings.Contains(why, "--allow-throttling") != want {
			t.Errorf("%+v: %q", job, why)
		}
	}
}
