package history

import (
	"context"
	"fmt"
	"testing"
	"time"
)

func TestRetentionDropsOldChunksLogsAndVMs(t *testing.T) {
	c := &clock{now: epoch}
	dir := t.TempDir()
	s := openTest(t, dir, c, nil)
	k := Key{"vm1", CPUUsed}
	for i := range 600 {
		c.Set(epoch.Add(time.Duration(i) * time.Second))
		must(t, s.Append(c.Now(), k, 1))
		must(t, s.Flush())
	}
	count := func(prefix byte) (n int) {
		must(t, s.scanKeys([]byte{prefix}, func([]byte) { n++ }))
		return n
	}
	if count(prefixChunk) == 0 {
		t.Fatal("nothing was sealed")
	}
	for _, tt := range []struct {
		after       time.Duration
		step        time.Duration
		fine, there bool // whether the finest tier, and any, has points
	}{
		{30 * time.Minute, time.Second, true, true},
		{2 * time.Hour, time.Second, false, true},
		{89 * 24 * time.Hour, 5 * time.Minute, false, true},
		{91 * 24 * time.Hour, 5 * time.Minute, false, false},
		{102 * 24 * time.Hour, 5 * time.Minute, false, false}, // the whole period has expired
	} {
		c.Set(epoch.Add(tt.after))
		must(t, s.Flush())
		must(t, s.Sweep())
		stored := 0
		must(t, s.scanKeys(tierPrefix(prefixChunk, 1), func([]byte) { stored++ }))
		if (stored > 0) != tt.fine {
			t.Errorf("after %v the finest tier has %d chunks", tt.after, stored)
		}
		got, err := s.Range(k, epoch, epoch.Add(time.Hour), tt.step)
		must(t, err)
		if (len(got) > 0) != tt.there {
			t.Errorf("after %v there are %d points", tt.after, len(got))
		}
	}
	if n := count(prefixVM) + count(prefixChunk) + count(prefixLog) + len(findFiles(dir, "chunks-*")); n != 0 {
		t.Errorf("%d keys and partitions are left of a VM whose retention ended", n)
	}
	if st := s.Stats(); st.VMs != 0 || st.UnsealedPoints != 0 {
		t.Errorf("%+v", st)
	}
}

func TestTiersOfAnEarlierConfigurationAreSwept(t *testing.T) {
	c := &clock{now: epoch}
	dir := t.TempDir()
	s := openTest(t, dir, c, func(o *Options) { o.Tiers = []Tier{{2 * time.Second, time.Hour}} })
	for i := range 600 {
		c.Set(epoch.Add(time.Duration(i) * time.Second))
		must(t, s.Append(c.Now(), Key{"vm1", CPUUsed}, 1))
		must(t, s.Flush())
	}
	must(t, s.Close())
	s = openTest(t, dir, c, nil)
	must(t, s.Sweep())
	left := 0
	must(t, s.scanKeys(tierPrefix(prefixChunk, 2), func([]byte) { left++ }))
	must(t, s.scanKeys(tierPrefix(prefixLog, 2), func([]byte) { left++ }))
	if left != 0 {
		t.Errorf("%d keys of the old step are left", left)
	}
}

// TestGoneVMsFreeCapacity: they take no memory for values, and when there are many, those that
// have been gone for longest are forgotten.
func TestGoneVMsFreeCapacity(t *testing.T) {
	c := &clock{now: epoch}
	s := openTest(t, t.TempDir(), c, func(o *Options) { o.MaxVMs = 8 })
	for i := range 8 {
		for range 20 {
			c.Add(time.Second)
			must(t, s.Append(c.Now(), Key{fmt.Sprint("vm", i), CPUUsed}, 1))
		}
	}
	c.Add(time.Hour)
	must(t, s.Flush())
	for name, m := range s.vms {
		for _, a := range m.series[CPUUsed].buckets[1:] {
			if cap(a.values) > 0 {
				t.Errorf("%s keeps %d values in memory", name, cap(a.values))
			}
		}
	}
	must(t, s.Sweep())
	if len(s.vms) != 8 {
		t.Errorf("%d VMs are left within a day", len(s.vms))
	}
	c.Add(48 * time.Hour)
	must(t, s.Sweep())
	if len(s.vms) != 6 || s.vms["vm0"] != nil || s.vms["vm7"] == nil {
		t.Errorf("%d VMs are left, want the 6 latest of at most 8", len(s.vms))
	}
}

func TestFlushVisitsNoVMThatIsLongGone(t *testing.T) {
	dir, c := t.TempDir(), &clock{now: epoch}
	s := openTest(t, dir, c, nil)
	gone, running := Key{"gone", CPUUsed}, Key{"running", CPUUsed}
	must(t, s.Append(c.Now(), gone, 1))
	must(t, s.Flush())
	c.Add(11 * time.Hour) // its last chunk has ended
	must(t, s.Append(c.Now(), running, 1))
	must(t, s.Flush())
	must(t, s.Flush())
	if len(s.active) != 1 {
		t.Errorf("a flush visits %d VMs, want 1", len(s.active))
	}
	must(t, s.Close())
	s = openTest(t, dir, c, nil)
	if len(s.active) != 1 {
		t.Errorf("after a restart a flush visits %d VMs, want 1", len(s.active))
	}

	must(t, s.Append(c.Now(), gone, 2))
	must(t, s.Close())
	s = openTest(t, dir, c, nil)
	points, err := s.Range(gone, epoch, c.Now().Add(time.Hour), 5*time.Minute)
	if err != nil || len(points) != 2 {
		t.Errorf("a VM that has returned has the points %v, want its old and its new one: %v", points, err)
	}
}

func TestPeriodsExpireOnAFullDisk(t *testing.T) {
	c := &clock{now: epoch}
	s := openTest(t, t.TempDir(), c, nil)
	importOldPoints(t, s, "a")
	c.Add(80 * 24 * time.Hour)
	before := len(findFiles(s.opt.Dir, "chunks-*"))
	s.db.options.minFree = 1 << 60
	tick := make(chan time.Time)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for range sweepEvery {
			tick <- c.Now()
		}
	}()
	s.run(ctx, tick)
	if after := len(findFiles(s.opt.Dir, "chunks-*")); after == 0 || after >= before {
		t.Errorf("%d of %d periods are left", after, before)
	}
}
