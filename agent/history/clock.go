package history

import (
	"encoding/json"
	"time"
)

// clockCheck notices that the clock has jumped. A clock that is months ahead for some minutes,
// as after a boot, would otherwise delete all history.
type clockCheck struct {
	Last time.Time `json:"last"` // when it was asked, or the latest sample
	Wait int       `json:"wait"` // sweeps to leave out
}

// sweepsPerDay is how many sweeps are left out after a jump.
const sweepsPerDay = 24 * 60 * 60 / sweepEvery

// isSteady reports whether the clock has gone on without a jump of a day for a day.
func (c *clockCheck) isSteady(now time.Time) bool {
	if d := now.Sub(c.Last); !c.Last.IsZero() && d.Abs() > 24*time.Hour {
		c.Wait = sweepsPerDay
	}
	c.Last = now
	c.Wait = max(0, c.Wait-1)
	return c.Wait == 0
}

// clockBlob has the clockCheck. The latest sample cannot replace it after a restart, because it may bear the wrong time too.
const clockBlob = "clock"

func (s *Store) loadClockCheck() (check clockCheck) {
	value, _, err := s.Blob(clockBlob)
	if err != nil || json.Unmarshal(value, &check) != nil {
		return clockCheck{Last: s.latestSample()}
	}
	return check
}

// checkClock reports whether the clock can be trusted to expire history, and stores the state of the check.
func (s *Store) checkClock() bool {
	isSteady := s.clock.isSteady(s.opt.Now())
	value, err := json.Marshal(s.clock)
	if err == nil {
		err = s.PutBlob(clockBlob, value)
	}
	if err != nil { // Flush reports a store that cannot be written
		s.log.Debug("state of the clock check not stored", "err", err)
	}
	return isSteady
}

// latestSample returns the time of the newest point of any VM, or the zero time.
func (s *Store) latestSample() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := int64(0)
	for _, m := range s.vms {
		last = max(last, m.last)
	}
	if last == 0 {
		return time.Time{}
	}
	return time.Unix(last, 0)
}
