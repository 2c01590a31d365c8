package queries

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"headroom/agent/internal/analysis/incidents"
	"headroom/agent/internal/analysis/usage"
	"headroom/agent/units"
)

const (
	// These limit the cache to about 30 MiB. A day with more slowdowns keeps its worst ones.
	maxCachedDays     = 70
	maxDailySlowdowns = 4000
	// settleTime is how long after its end a day may still get samples. Until then it is cached for openDayTime.
	settleTime  = 2 * usage.CoarseStep
	openDayTime = 20 * time.Second
)

// slowdownCache has the slowdowns of all guests for each day, because reading a month of them takes seconds.
type slowdownCache struct {
	mu   sync.Mutex // held while days are read, so that each is read once
	days map[int64]cachedDay
}

type cachedDay struct {
	slowdowns []incidents.Slowdown
	readAt    time.Time
}

func (d cachedDay) isCurrent(start, now time.Time) bool {
	return d.readAt.After(start.Add(units.Day+settleTime)) || now.Sub(d.readAt) < openDayTime
}

// readDays returns the slowdowns of all days that overlap a period. What it has read stays cached if ctx ends meanwhile.
func (c *slowdownCache) readDays(ctx context.Context, s *Service, from, to time.Time) (all []incidents.Slowdown, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.days == nil || len(c.days) > maxCachedDays {
		c.days = map[int64]cachedDay{}
	}

	days := usage.NewGrid(from, to, units.Day)
	for i := range days.Len {
		start, now := days.StartOf(i), time.Now()
		day := c.days[start.Unix()]
		if !day.isCurrent(start, now) {
			day.slowdowns, err = s.readSlowdowns(ctx, usage.NewGrid(start, start.Add(units.Day), usage.CoarseStep))
			if err != nil {
				return nil, err
			}

			day.readAt = now
			c.days[start.Unix()] = day
		}
		all = append(all, day.slowdowns...)
	}
	return all, nil
}

func (s *Service) readSlowdowns(ctx context.Context, g usage.Grid) (found []incidents.Slowdown, err error) {
	for _, e := range s.ListEntries() {
		if !e.MayHaveData(g.From, g.End()) {
			continue
		}

		table, err := s.reader.ReadVM(e.ID, g, incidents.Metrics...)
		if err != nil || ctx.Err() != nil {
			return nil, cmp.Or(err, ctx.Err())
		}
		found = append(found, incidents.FindSlowdowns(&e, table, g)...)
	}

	slices.SortStableFunc(found, func(a, b incidents.Slowdown) int { return cmp.Compare(b.LostS, a.LostS) })
	return slices.Clone(found[:min(len(found), maxDailySlowdowns)]), nil
}
