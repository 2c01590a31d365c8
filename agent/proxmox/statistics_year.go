package proxmox

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/driver"
	"headroom/agent/trend"
	"headroom/internal/units"
)

// longestYearRow is the step of a year in version 8. That of version 9 is six hours.
const longestYearRow = 7 * units.Day

// sampledGuests is how many guests tell whether a rise of the nodes' load has come from removed nodes.
const sampledGuests = 64

const yearOfMeans = "cf=AVERAGE&timeframe=year"

// fetchYear adds up the statistics of all nodes. Only their course counts, and such long means seldom fill the cores
// of a node, so a busy thread stands for a core.
func (m *Manager) fetchYear(ctx context.Context, now time.Time) (trend.Year, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return trend.Year{}, err
	}

	var years [][]row
	hasVersion8 := false
	for name := range c.online {
		rows, err := m.fetchStatistics(ctx, formatNodePath(name), yearOfMeans)
		if err != nil {
			return trend.Year{}, err
		}
		years = append(years, assumeZFSCache(rows))
		hasVersion8 = hasVersion8 || slices.ContainsFunc(rows, row.lacksZFSCache)
	}

	var nodes []trend.Series
	for _, rows := range years {
		if hasVersion8 {
			rows = mergeRows(rows, longestYearRow)
		}
		nodes = append(nodes, spreadOverHours(rows, now, row.findNodeMiB))
	}

	year := trend.SumYear(nodes, now)
	if year.HasRisen() {
		year.AllowForRemovedHosts(m.fetchGuestYears(ctx, &c, now), now)
	}
	return year, nil
}

// fetchGuestYears samples the running guests evenly by their IDs. Their statistics outlast the removal of a node.
func (m *Manager) fetchGuestYears(ctx context.Context, c *cluster, now time.Time) []trend.Series {
	running := slices.SortedFunc(maps.Values(c.resources), func(a, b resource) int { return cmp.Compare(a.VMID, b.VMID) })
	running = slices.DeleteFunc(running, func(g resource) bool { return g.Status != "running" })

	count := min(len(running), sampledGuests)
	years := make([]trend.Series, count)

	var readers errgroup.Group
	readers.SetLimit(1) // an agent is in no hurry
	if m.isRemote() {
		readers.SetLimit(maxRemoteCalls)
	}

	for i := range years {
		listed := running[i*len(running)/count]
		g := guest{VMID: listed.VMID, isContainer: listed.Type == "lxc"}
		readers.Go(func() error {
			rows, err := m.fetchStatistics(ctx, guestPath(string(listed.Node), g.reference()), yearOfMeans)
			years[i] = spreadOverHours(rows, now, row.findUsedMiB)
			return err
		})
	}
	_ = readers.Wait() // a guest may just have left
	return years
}

func spreadOverHours(rows []row, now time.Time, findMiB func(row) float64) trend.Series {
	hours := trend.NewYearSeries(now)
	for i := 1; i < len(rows); i++ {
		from, to := rows[i-1].Time.asTime(), rows[i].Time.asTime()
		if to.Sub(from) > longestYearRow {
			continue
		}
		for hour := max(hours.First, trend.HourOf(from)); hour < min(hours.End(), trend.HourOf(to)); hour++ {
			hours.Cores[hour-hours.First] = float64(rows[i].findBusy())
			hours.Allocated[hour-hours.First] = findMiB(rows[i])
		}
	}
	return hours
}

// watchYear gives the agent the year of the cluster once a day.
func (m *Manager) watchYear(ctx context.Context, a driver.Agent) {
	for pause := time.Minute; a.NoteYear != nil && driver.Sleep(ctx, pause); {
		year, err := m.fetchYear(ctx, time.Now())
		if err != nil {
			a.Logger.Debug("the year of statistics is not read", "err", err)
			pause = time.Hour
			continue
		}
		a.NoteYear(year)
		pause = units.Day
	}
}
