package history

import (
	"errors"
	"testing"
	"time"
)

// TestImportedPointsAreLikeOwnOnes: they can be read at once, after they were written, and
// after a restart. A point of this host's own samples stays.
func TestImportedPointsAreLikeOwnOnes(t *testing.T) {
	c := &clock{now: epoch.Add(30 * 24 * time.Hour)}
	dir := t.TempDir()
	s := openTest(t, dir, c, func(o *Options) { o.Tiers = DefaultTiers() })
	k := Key{"vm1", CPUDemand}
	for i := range 3 {
		must(t, s.Append(c.Now().Add(time.Duration(i)*time.Second), k, 4))
	}
	from := c.Now().Add(-21 * 24 * time.Hour)
	var points []Point
	for at := from; !at.After(c.Now()); at = at.Add(5 * time.Minute) {
		points = append(points, Point{At: at, Mean: 1.5})
	}
	must(t, s.Import(k, points))
	check := func(when string) {
		t.Helper()
		got, err := s.Range(k, from, c.Now().Add(time.Minute), 5*time.Minute)
		must(t, err)
		if len(got) != len(points) || got[0].Mean != 1.5 || got[len(got)-1].Mean != 4 {
			t.Fatalf("%s: %d points, want %d; the first %v, the last %v", when, len(got), len(points), got[0], got[len(got)-1])
		}
	}
	check("at once")
	must(t, s.Flush())
	must(t, s.Flush())
	check("written")
	must(t, s.Close())
	s = openTest(t, dir, c, func(o *Options) { o.Tiers = DefaultTiers() })
	check("after a restart")
	if open := s.vms[k.VM].openChunks[len(s.steps)-1]; len(open) > 2 {
		t.Errorf("the restart has loaded %d imported chunks into memory", len(open))
	}
	if err := s.Import(k, []Point{{At: c.Now().Add(time.Hour), Mean: 1}}); !errors.Is(err, ErrBadSample) {
		t.Errorf("a point of the future: %v", err)
	}
}

func TestImportKeepsPeaks(t *testing.T) {
	c := &clock{now: epoch.Add(30 * 24 * time.Hour)}
	dir := t.TempDir()
	withTiers := func(o *Options) { o.Tiers = DefaultTiers() }
	s := openTest(t, dir, c, withTiers)
	k, at := Key{"vm1", CPUDemand}, c.Now().Add(-72*time.Hour)
	must(t, s.Import(k, []Point{{At: at, Mean: 1.5, P95: 4}}))
	must(t, s.Close())
	got, err := openTest(t, dir, c, withTiers).Range(k, at, c.Now(), 5*time.Minute)
	if err != nil || len(got) != 1 || got[0].Mean != 1.5 || got[0].P95 != 4 {
		t.Errorf("points %+v, error %v; want a mean of 1.5 and a 95th percentile of 4", got, err)
	}
}

func TestImportReachesAllCoarseTiers(t *testing.T) {
	s := openTest(t, t.TempDir(), &clock{now: epoch}, func(o *Options) { o.Tiers = append(DefaultTiers(), Tier{time.Hour, 365 * 24 * time.Hour}) })
	k, at := Key{"vm1", CPUDemand}, epoch.Add(-72*time.Hour).Truncate(time.Hour)
	must(t, errors.Join(s.Import(k, []Point{{At: at, Mean: 3, P95: 4}, {At: at.Add(coarseStep), Mean: 1}}), s.Flush()))
	if got, err := s.Range(k, at, epoch, coarseStep); len(got) != 2 {
		t.Errorf("points %+v, error %v; want both", got, err)
	}
	if got, err := s.Range(k, at, epoch, time.Hour); len(got) != 1 || got[0].Mean != 2 || got[0].P95 != 4 {
		t.Errorf("hourly points %+v, error %v; want a mean of 2 and a peak of 4", got, err)
	}
}

func TestCommittedImportOutlastsACrash(t *testing.T) {
	c, dir := &clock{now: epoch}, t.TempDir()
	s := openTest(t, dir, c, nil)
	points := listHourlyPoints(epoch, 20)

	must(t, s.Import(webDemand, points))
	must(t, s.Commit())

	got, err := openTest(t, copyCrashed(t, dir), c, nil).Range(webDemand, points[0].At, epoch, importedStep)
	if err != nil || len(got) != len(points) {
		t.Errorf("%d of %d points are left: %v", len(got), len(points), err)
	}
}
