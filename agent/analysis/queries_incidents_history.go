package analysis

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"headroom/agent/history"
	"headroom/agent/trend"
	"headroom/internal/units"
)

const (
	// These limit the cache to about 40 MiB. A day with more slowdowns keeps its worst ones.
	maxCachedDays     = 70
	maxDailySlowdowns = 4000
	// settleTime is how long after its end a day may still get samples. Until then it is cached for openDayTime.
	settleTime  = 2 * coarseStep
	openDayTime = 20 * time.Second
)

// slowdownCache has the slowdowns of all guests for each day, because reading a month of them takes seconds.
type slowdownCache struct {
	mu   sync.Mutex // held while days are read, so that each is read once
	days map[int64]cachedDay
}

type cachedDay struct {
	slowdowns []guestSlowdown
	// revisions has the guests that were read. One that the catalog gains later may have history on this day.
	revisions map[string]history.Revision
	readAt    time.Time
}

func (d cachedDay) isCurrent(start, now time.Time) bool {
	return d.readAt.After(start.Add(units.Day+settleTime)) || now.Sub(d.readAt) < openDayTime
}

// readDays returns the slowdowns of all days that overlap a period. What it has read stays cached if ctx ends meanwhile.
func (c *slowdownCache) readDays(ctx context.Context, s *Service, from, to time.Time) (all []guestSlowdown, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.days == nil || len(c.days) > maxCachedDays {
		c.days = map[int64]cachedDay{}
	}

	guests := s.listEntries()
	days := newTimeGrid(from, to, units.Day)
	reader := newSlowdownReader(s, guests, days)
	for i := range days.Len {
		start, now := days.StartOf(i), time.Now()
		day := c.days[start.Unix()]
		if !day.isCurrent(start, now) {
			day = cachedDay{readAt: now}
		}

		day, err = day.addGuests(ctx, reader, guests, start)
		if err != nil {
			return nil, err
		}

		c.days[start.Unix()] = day
		all = append(all, day.slowdowns...)
	}
	return all, nil
}

// addGuests returns the day with the slowdowns of the guests that have not been read yet, or whose history has changed.
func (d cachedDay) addGuests(ctx context.Context, reader *slowdownReader, guests []catalogEntry, start time.Time) (cachedDay, error) {
	found := slices.Clone(d.slowdowns)
	revisions := map[string]history.Revision{}
	for _, slowdown := range found {
		revisions[slowdown.VM] = d.revisions[slowdown.VM]
	}

	for i := range guests {
		guest := &guests[i]
		if !guest.MayHaveData(start, start.Add(units.Day)) {
			continue
		}

		revisions[guest.ID] = reader.revisions[guest.ID]
		if known, isRead := d.revisions[guest.ID]; isRead && known == revisions[guest.ID] {
			continue
		}

		slowdowns, err := reader.readDay(ctx, guest, start)
		if err != nil {
			return cachedDay{}, err
		}
		found = slices.DeleteFunc(found, func(old guestSlowdown) bool { return old.VM == guest.ID })
		found = append(found, slowdowns...)
	}

	slices.SortStableFunc(found, func(a, b guestSlowdown) int { return cmp.Compare(b.LostS, a.LostS) })
	worst := slices.Clone(found[:min(len(found), maxDailySlowdowns)])
	return cachedDay{slowdowns: worst, revisions: revisions, readAt: d.readAt}, nil
}

// slowdownReader reads only those hours of some days in which the summary of a guest shows a loss.
type slowdownReader struct {
	service   *Service
	days      timeGrid
	revisions map[string]history.Revision
	// lossyHours has the guests whose summary was read.
	lossyHours map[string][]trend.Hour
}

func newSlowdownReader(s *Service, guests []catalogEntry, days timeGrid) *slowdownReader {
	r := &slowdownReader{service: s, days: days, revisions: map[string]history.Revision{}, lossyHours: map[string][]trend.Hour{}}
	for i := range guests {
		if guest := &guests[i]; guest.MayHaveData(days.From, days.End()) {
			r.revisions[guest.ID] = s.opts.Store.FindSettled(guest.ID).Revision
		}
	}
	return r
}

func (r *slowdownReader) readDay(ctx context.Context, guest *catalogEntry, start time.Time) ([]guestSlowdown, error) {
	g, err := r.narrowDay(ctx, guest.ID, start)
	if err = cmp.Or(err, ctx.Err()); err != nil || g.Len == 0 {
		return nil, err
	}

	table, err := r.service.reader.ReadVM(guest.ID, g, incidentMetrics...)
	return findSlowdowns(guest, table, g), err
}

// narrowDay returns the steps from the first hour with a loss to the last one. Without a stored summary, that saves nothing.
func (r *slowdownReader) narrowDay(ctx context.Context, id string, start time.Time) (timeGrid, error) {
	end := start.Add(units.Day)
	switch {
	case r.revisions[id] != 0:
	case end.Before(time.Now()):
		return newTimeGrid(start, end, findDayStep(r.service.opts.Store)), nil
	default:
		return newTimeGrid(start, end, coarseStep), nil
	}

	hours, err := r.listLossyHours(ctx, id)
	first, _ := slices.BinarySearch(hours, trend.HourOf(start))
	next, _ := slices.BinarySearch(hours, trend.HourOf(end))
	if first == next {
		return timeGrid{}, err
	}
	return newTimeGrid(hours[first].Time(), (hours[next-1] + 1).Time(), coarseStep), err
}

func (r *slowdownReader) listLossyHours(ctx context.Context, id string) ([]trend.Hour, error) {
	hours, isRead := r.lossyHours[id]
	if isRead {
		return hours, nil
	}

	summary, err := r.service.summaries.ReadHours(ctx, id, trend.HourOf(r.days.From), trend.HourOf(r.days.End()))
	for at, hour := range summary.All() {
		if hour.WorstLoss >= 100*mildShare {
			hours = append(hours, at)
		}
	}
	r.lossyHours[id] = hours
	return hours, err
}
