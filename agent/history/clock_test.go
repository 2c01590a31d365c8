package history

import (
	"testing"
	"time"
)

const day = 24 * time.Hour

func listHourlyPoints(until time.Time, days int) (points []Point) {
	for at := until.AddDate(0, 0, -days); at.Before(until); at = at.Add(time.Hour) {
		points = append(points, Point{At: at, Mean: 1})
	}

	return points
}

// jumpCase is a store with three days of a VM that has stopped, and with a record. Its clock can jump.
type jumpCase struct {
	*testing.T

	dir          string
	wall, uptime *clock
	store        *Store
}

func newJumpCase(t *testing.T) *jumpCase {
	c := &jumpCase{T: t, dir: t.TempDir(), wall: &clock{now: epoch}, uptime: &clock{now: epoch}}
	c.open()
	c.addData(webDemand)

	return c
}

func (c *jumpCase) open() {
	c.store = openTest(c, c.dir, c.wall, func(o *Options) {
		o.Clock = NewClock(c.wall.Now, func() time.Duration { return c.uptime.Now().Sub(epoch) })
	})
}

func (c *jumpCase) addData(k Key) {
	must(c, c.store.Import(k, listHourlyPoints(c.wall.Now(), 3)))
	must(c, c.store.PutRecord("vm", c.wall.Now(), k.VM, []byte("{}")))
	must(c, c.store.Commit())
}

func (c *jumpCase) restartAfter(d time.Duration) {
	c.store.saveClock()
	must(c, c.store.Close())
	c.wall.Add(d)
	c.open()
}

func (c *jumpCase) runFor(d time.Duration) {
	c.wall.Add(d)
	c.uptime.Add(d)
	c.store.Clock().countSweep()
	must(c, c.store.Sweep())
}

func (c *jumpCase) confirm() { c.store.Clock().Confirm(c.store.Clock().Epoch()) }

// expectData looks at the disk, since a query leaves out what is too old by the host's clock.
func (c *jumpCase) expectData(k Key, addedAt time.Time, want bool) {
	c.Helper()

	_, hasRecord, err := c.store.Record("vm", k.VM)
	must(c, err)

	const step = 300

	id := chunkID{step: step, number: addedAt.Add(-day).Unix() / step / chunkPoints}
	hasChunks := c.store.archive.findPartition(id) != nil && c.store.vms[k.VM] != nil

	if hasRecord != want || hasChunks != want {
		c.Errorf("%s has its record: %t, and its points: %t; want %t", k.VM, hasRecord, hasChunks, want)
	}
}

func TestHistoryOutlastsAWrongClock(t *testing.T) {
	const ahead, behind = 365 * day, -480 * day

	for name, event := range map[string]func(*jumpCase){
		"ahead":                  func(c *jumpCase) { c.wall.Add(ahead) },
		"ahead after a boot":     func(c *jumpCase) { c.restartAfter(ahead) },
		"ahead across a restart": func(c *jumpCase) { c.wall.Add(ahead); c.restartAfter(time.Minute) },
		"behind after a boot":    func(c *jumpCase) { c.restartAfter(behind) },
		"behind, as the peers":   func(c *jumpCase) { c.wall.Add(behind); c.confirm() },
		"a record is written while it is behind": func(c *jumpCase) {
			c.wall.Add(behind)
			must(c, c.store.PutRecord("vm", c.wall.Now(), webDemand.VM, []byte("{}")))
		},
		"ahead after many boots": func(c *jumpCase) {
			c.runFor(day)

			for range 2 * maxFormerClocks {
				c.restartAfter(100 * day)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newJumpCase(t)
			event(c)
			c.runFor(30 * day)
			c.expectData(webDemand, epoch, true)

			c.wall.Set(epoch.Add(32 * day))
			c.confirm()
			c.runFor(time.Hour)
			c.expectData(webDemand, epoch, true)
		})
	}
}

func TestHistoryExpiresAfterAJump(t *testing.T) {
	for name, event := range map[string]func(*jumpCase){
		"by running time":      func(c *jumpCase) { c.runFor(110 * day) },
		"once it is confirmed": func(c *jumpCase) { c.confirm(); c.runFor(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newJumpCase(t)
			c.restartAfter(365 * day)
			event(c)
			c.expectData(webDemand, epoch, false)
		})
	}

	t.Run("what was measured since", func(t *testing.T) {
		c, later := newJumpCase(t), Key{"db", CPUDemand}
		c.wall.Add(-480 * day)
		c.addData(later)

		addedAt := c.wall.Now()
		c.runFor(80 * day)
		c.expectData(later, addedAt, true)
		c.runFor(30 * day)
		c.expectData(later, addedAt, false)
	})
}

func TestCorrectionsAndShortStopsAreNoJumps(t *testing.T) {
	c := newJumpCase(t)
	c.wall.Add(-5 * time.Minute)
	c.runFor(time.Hour)
	c.restartAfter(20 * time.Hour)

	if _, isSteady := c.store.Clock().ReadIfSteady(); !isSteady || c.store.Clock().NeedsConfirmation() {
		t.Error("the clock needs a confirmation")
	}
}

func TestClockThatReturnsResumesItsEpoch(t *testing.T) {
	c := newJumpCase(t)
	c.restartAfter(365 * day)
	c.runFor(time.Hour)

	wrong := c.store.Clock().Epoch()
	c.wall.Set(epoch.Add(2 * time.Hour))
	c.store.Clock().Confirm(wrong)

	if clock := c.store.Clock(); wrong == 0 || clock.Epoch() != 0 || !clock.NeedsConfirmation() {
		t.Errorf("epoch %d has followed %d; confirmed: %t", clock.Epoch(), wrong, !clock.NeedsConfirmation())
	}
}

func TestFutureIsBoundedByItsSize(t *testing.T) {
	e := &expiry{times: []time.Time{epoch}, tiers: DefaultTiers(), futureChunks: map[int64]int64{}}
	kept, first := 0, epoch.Add(100*day).Unix()/300/chunkPoints

	const length = 27 // chunks of 10 hours in a period

	for i := range int64(100) {
		if e.keepsChunks(period{step: 300, first: first + i*length, end: first + (i+1)*length}) {
			kept++
		}
	}

	if kept != periodsPerTier+2 {
		t.Errorf("%d periods of the future are kept", kept)
	}
}

func TestStoredClock(t *testing.T) {
	for stored, want := range map[string]struct {
		shift    time.Duration
		maySweep bool
	}{
		`{"last":"2025-11-24T16:00:00Z","wait":0}`:   {maySweep: true},
		`{"last":"2025-11-24T16:00:00Z","wait":100}`: {},
		`{"last":"2025-11-24T16:00:00Z","wait":100,"epoch":1,"last_epoch":1,"former":[
		{"epoch":0,"lead_ns":-3600000000000,"since":"2025-01-01T00:00:00Z","until":"2025-11-24T12:00:00Z"}]}`: {
			shift:    time.Hour,
			maySweep: true,
		},
	} {
		s := openTest(t, t.TempDir(), &clock{now: epoch}, nil)
		must(t, s.PutBlob("clock", []byte(stored)))
		s.restoreClock()

		if shift, maySweep := s.Clock().
			FindShift(0),
			s.Clock().
				countSweep(); shift != want.shift ||
			maySweep != want.maySweep {
			t.Errorf("%s: epoch 0 is shifted by %v; may sweep: %t", stored, shift, maySweep)
		}
	}
}
