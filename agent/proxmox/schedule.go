package proxmox

import (
	"context"
	"fmt"
	"net/url"
	"sync"
	"time"

	"headroom/agent/managed"
	"headroom/internal/units"
)

const (
	// defaultSchedule is that of a replication job without one.
	defaultSchedule = "*/15"
	// The API lists at most runsPerPage runs. maxSchedulePages of them cover a week of the default.
	runsPerPage      = 100
	maxSchedulePages = 8
)

// scheduleGaps has the longest time between two runs of each schedule.
type scheduleGaps struct {
	mu     sync.Mutex
	caches map[string]*managed.Cache[time.Duration]
}

// findLongestGap returns 0 if it is not known. Proxmox VE itself reads the schedule, in its own time zone.
func (m *Manager) findLongestGap(ctx context.Context, schedule string) time.Duration {
	gaps := &m.scheduleGaps

	gaps.mu.Lock()
	if gaps.caches == nil {
		gaps.caches = map[string]*managed.Cache[time.Duration]{}
	}

	if gaps.caches[schedule] == nil {
		gaps.caches[schedule] = &managed.Cache[time.Duration]{}
	}

	cache := gaps.caches[schedule]
	gaps.mu.Unlock()

	gap, _ := cache.Get(ctx, units.Day, func(ctx context.Context) (time.Duration, error) {
		return m.measureSchedule(ctx, schedule), nil
	})

	return gap
}

// measureSchedule looks a week ahead, and keeps what it has found before an error.
func (m *Manager) measureSchedule(ctx context.Context, schedule string) (longest time.Duration) {
	type run struct {
		At number `json:"timestamp"`
	}

	var previous time.Time

	from := time.Now()
	end := from.Add(8 * units.Day)

	for page := 0; page < maxSchedulePages && from.Before(end); page++ {
		query := url.Values{
			"schedule":   {schedule},
			"starttime":  {fmt.Sprint(from.Unix())},
			"iterations": {fmt.Sprint(runsPerPage)},
		}

		runs, err := getFromAPI[[]run](ctx, m, "/cluster/jobs/schedule-analyze?"+query.Encode())
		if err != nil || len(runs) == 0 {
			break
		}

		for _, r := range runs {
			from = r.At.asTime()
			if !previous.IsZero() {
				longest = max(longest, from.Sub(previous))
			}

			previous = from
		}
	}

	return longest
}
