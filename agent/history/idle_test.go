package history

import (
	"testing"
	"time"
)

func TestEndedVMCostsFlushesNothingAndKeepsItsHistory(t *testing.T) {
	for _, isVolatile := range []bool{false, true} {
		c, dir := &clock{now: epoch}, t.TempDir()
		configure := func(o *Options) { o.KeepsFinestInMemory = isVolatile }
		s := openTest(t, dir, c, configure)
		runner, server := Key{"runner", CPUUsed}, Key{"server", CPUUsed}
		for range 2 { // the second run adds to a chunk that is already written
			for minute := range 20 {
				if minute < 3 {
					must(t, s.Append(c.Now(), runner, 2))
				}
				must(t, s.Append(c.Now(), server, 1))
				must(t, s.Flush())
				c.Add(time.Minute)
			}
			if len(s.active) != 1 {
				t.Errorf("a flush visits %d VMs, and one runs", len(s.active))
			}
		}
		for _, store := range []*Store{s, openTest(t, copyCrashed(t, dir), c, configure)} {
			points, err := store.Range(runner, epoch, c.Now(), 5*time.Minute)
			if err != nil || len(points) != 2 || points[0].N != 3 || points[1].N != 3 || points[0].Mean != 2 {
				t.Errorf("volatile %v: %+v, %v", isVolatile, points, err)
			}
		}
	}
}
