package history

import (
	"encoding/json"
	"time"
)

// clockBlob has the clockState. The latest sample cannot replace it, because that may bear the wrong time too.
const clockBlob = "clock"

// Clock returns the clock by which the history expires.
func (s *Store) Clock() *Clock { return s.opt.Clock }

func (s *Store) restoreClock() {
	var state clockState

	value, _, err := s.Blob(clockBlob)
	if err != nil || json.Unmarshal(value, &state) != nil {
		state = clockState{Last: s.findLatestSample()}
	}

	s.opt.Clock.restore(state)
}

// saveClock stores the state of the clock if it has changed. The next sweep makes up for a failure.
func (s *Store) saveClock() {
	state, isUnsaved := s.opt.Clock.takeUnsaved()
	if !isUnsaved {
		return
	}

	if len(state.Former) > 0 && state.Wait == sweepsPerDay {
		s.log.Warn("the clock has jumped, or the agent was stopped for over a day; "+
			"history and reservations expire by running time until other hosts confirm the clock",
			"from", state.Former[len(state.Former)-1].Until, "to", state.Last)
	}

	value, err := json.Marshal(state)
	if err == nil {
		err = s.PutBlob(clockBlob, value)
	}

	if err != nil { // Flush reports a store that cannot be written
		s.log.Debug("state of the clock not stored", "err", err)
	}
}

// findLatestSample returns the time of the newest point of any VM, or the zero time.
func (s *Store) findLatestSample() time.Time {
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
