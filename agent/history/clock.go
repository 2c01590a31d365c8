package history

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// ClockTolerance is by how much a clock may be corrected, or differ from another, and still be the same.
	ClockTolerance = 10 * time.Minute
	// maxDowntime is the longest time between two runs of the agent that does not count as a jump.
	maxDowntime = 24 * time.Hour
	// formerLifetime is more than anything is kept that the clock expires.
	formerLifetime  = 400 * 24 * time.Hour
	maxFormerClocks = 8
	// sweepsPerDay is for how many sweeps a clock is not steady after a jump.
	sweepsPerDay = 24 * 60 * 60 / sweepEvery
)

// Epoch numbers the periods between the jumps of a clock. Times of different epochs cannot be compared.
type Epoch uint32

// formerClock is the clock of an earlier epoch, which goes on by the agent's running time.
type formerClock struct {
	Epoch Epoch `json:"epoch"`
	// Lead is how far it is ahead of the host's clock.
	Lead time.Duration `json:"lead_ns"`
	// Since and Until are when its epoch began and ended, by its own time.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
}

// clockState is what a Clock knows. Its JSON form is stored.
type clockState struct {
	Last time.Time `json:"last"` // when the clock was last read
	Wait int       `json:"wait"` // sweeps until it is steady

	Epoch Epoch     `json:"epoch,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// LastEpoch is the highest one so far.
	LastEpoch Epoch         `json:"last_epoch,omitempty"`
	Former    []formerClock `json:"former,omitempty"`
}

// Clock decides when stored data has expired. After a jump of the host's clock, a host cannot tell which of the two
// times is wrong: a dead battery looks like a correction. So the former time goes on too, until peers confirm the new
// one. It is safe for concurrent use.
type Clock struct {
	now    func() time.Time
	uptime func() time.Duration

	mu         sync.Mutex
	state      clockState
	lastUptime time.Duration
	isUnsaved  bool
}

// NewClock returns a clock that has not jumped. uptime is a monotonic time.
func NewClock(now func() time.Time, uptime func() time.Duration) *Clock {
	start := now().Round(0)
	return &Clock{now: now, uptime: uptime, state: clockState{Last: start, Since: start}, lastUptime: uptime()}
}

// NewSystemClock is NewClock for the clocks of this host.
func NewSystemClock() *Clock {
	start := time.Now()
	return NewClock(time.Now, func() time.Duration { return time.Since(start) })
}

// restore continues with the state of the agent's last run.
func (c *Clock) restore(earlier clockState) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.state.Last
	c.state, c.isUnsaved = earlier, true

	if downtime := now.Sub(earlier.Last); !earlier.Last.IsZero() && !isPlausibleDowntime(downtime) {
		c.state.noteJump(now, downtime)
	}

	c.state.Last = now
}

func isPlausibleDowntime(d time.Duration) bool { return d >= -ClockTolerance && d <= maxDowntime }

// read returns the host's time, after it has looked for a jump. The caller holds mu.
func (c *Clock) read() time.Time {
	now, uptime := c.now().Round(0), c.uptime()

	if jump := now.Sub(c.state.Last.Add(uptime - c.lastUptime)); jump.Abs() > ClockTolerance {
		c.state.noteJump(now, jump)
		c.isUnsaved = true
	}

	c.state.Last, c.lastUptime = now, uptime
	c.state.Former = slices.DeleteFunc(c.state.Former, func(f formerClock) bool {
		return now.Add(f.Lead).Sub(f.Until) > formerLifetime
	})

	return now
}

// noteJump begins a new epoch, or resumes the one to whose time the clock has returned.
func (s *clockState) noteJump(now time.Time, jump time.Duration) {
	ended := formerClock{Epoch: s.Epoch, Lead: -jump, Since: s.Since, Until: now.Add(-jump)}

	for i := range s.Former {
		s.Former[i].Lead -= jump
	}

	if i := slices.IndexFunc(s.Former, func(f formerClock) bool { return isPlausibleDowntime(-f.Lead) }); i >= 0 {
		s.Epoch, s.Since = s.Former[i].Epoch, s.Former[i].Since
		s.Former = slices.Delete(s.Former, i, i+1)
	} else {
		s.LastEpoch++
		s.Epoch, s.Since = s.LastEpoch, now
	}

	// The shortest epochs, such as the minutes after a boot, have the least data.
	slices.SortFunc(s.Former, func(a, b formerClock) int {
		return cmp.Compare(b.Until.Sub(b.Since), a.Until.Sub(a.Since))
	})

	s.Former = append(s.Former[:min(len(s.Former), maxFormerClocks-1)], ended)
	s.Wait = sweepsPerDay
}

// Epoch returns the present one.
func (c *Clock) Epoch() Epoch {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.read()

	return c.state.Epoch
}

// FindShift returns what must be added to a time of an epoch, so that it can be compared with the host's clock.
func (c *Clock) FindShift(epoch Epoch) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.read()

	for _, f := range c.state.Former {
		if f.Epoch == epoch {
			return -f.Lead
		}
	}

	return 0
}

// listTimes returns the host's time, and then each former one that may be right.
func (c *Clock) listTimes() []time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	times := []time.Time{c.read()}
	for _, f := range c.state.Former {
		times = append(times, times[0].Add(f.Lead))
	}

	return times
}

// NeedsConfirmation reports whether a former time still goes on.
func (c *Clock) NeedsConfirmation() bool { return len(c.listTimes()) > 1 }

// ReadIfSteady returns the host's time, and false within a day after a jump that no peer has confirmed. So hosts that
// have all taken a wrong time from their time server do not confirm each other.
func (c *Clock) ReadIfSteady() (time.Time, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.read()

	return now, c.state.Wait == 0
}

// Confirm ends the former times, unless the clock has jumped again since the peers have confirmed an epoch.
func (c *Clock) Confirm(epoch Epoch) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.read()

	if epoch == c.state.Epoch {
		c.state.Former, c.state.Wait, c.isUnsaved = nil, 0, true
	}
}

// countSweep must be called when a sweep is due. It reports false if the clock has jumped from an unknown time.
func (c *Clock) countSweep() (maySweep bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.read()
	c.state.Wait, c.isUnsaved = max(0, c.state.Wait-1), true

	return c.state.Wait == 0 || len(c.state.Former) > 0
}

// takeUnsaved returns the state once after each jump, confirmation and sweep.
func (c *Clock) takeUnsaved() (state clockState, isUnsaved bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.read()

	state, isUnsaved = c.state, c.isUnsaved
	state.Former, c.isUnsaved = slices.Clone(state.Former), false

	return state, isUnsaved
}
