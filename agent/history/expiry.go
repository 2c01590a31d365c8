package history

import (
	"slices"
	"time"
)

// futureMargin is how far ahead of a clock data still belongs to it.
const futureMargin = 24 * time.Hour

// expiry judges the data of one sweep. It has each time that may be the right one, the host's first.
type expiry struct {
	times []time.Time
	tiers []Tier
	// futureChunks counts those that were kept, by the step of their tier.
	futureChunks map[int64]int64
}

func (s *Store) newExpiry() *expiry {
	return &expiry{times: s.opt.Clock.listTimes(), tiers: s.opt.Tiers, futureChunks: map[int64]int64{}}
}

// age says how data lies to the times of an expiry.
type age int

const (
	// ageCurrent is within the retention by one of the times.
	ageCurrent age = iota
	// ageExpired is too old by one of the times, and current by none.
	ageExpired
	// ageFuture is later than all of the times. It is the real history if the clock is behind.
	ageFuture
)

func (e *expiry) findAge(from, until time.Time, keep time.Duration) age {
	found := ageFuture

	for _, now := range e.times {
		switch {
		case from.After(now.Add(futureMargin)):
		case until.After(now.Add(-keep)):
			return ageCurrent
		default:
			found = ageExpired
		}
	}

	return found
}

// findTier returns false if the configuration has no tier with a step any more.
func (e *expiry) findTier(step int64) (Tier, bool) {
	i := slices.IndexFunc(e.tiers, func(t Tier) bool { return t.Step == time.Duration(step)*time.Second })
	if i < 0 {
		return Tier{}, false
	}

	return e.tiers[i], true
}

// keepsChunks must be called in the order of time. Of the future, it keeps as many chunks as the tier can have anyway.
func (e *expiry) keepsChunks(p period) bool {
	tier, isKnown := e.findTier(p.step)
	if !isKnown {
		return false
	}

	length := p.step * chunkPoints

	found := e.findAge(time.Unix(p.first*length, 0), time.Unix(p.end*length, 0), tier.Keep)
	if found != ageFuture {
		return found == ageCurrent
	}

	// The first and the last period are incomplete.
	limit := int64(tier.Keep/tier.Step)/chunkPoints + 2*(p.end-p.first)
	earlier := e.futureChunks[p.step]
	e.futureChunks[p.step] += p.end - p.first

	return earlier < limit
}

// findEarliest returns the time by which least has expired.
func (e *expiry) findEarliest() time.Time { return slices.MinFunc(e.times, time.Time.Compare) }
