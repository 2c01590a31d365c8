package analysis

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/trend"
)

// leastOfHour must be measured for an hour to count. Otherwise a VM that fails over would count on both hosts.
const leastOfHour = 55 * time.Minute

var levelsMethod = method[levelsAnswer]{"history-levels", (*Service).answerLevels}

// levelsAnswer has the hourly means of a host's VMs together.
type levelsAnswer struct {
	trend.Series
	Imported  trend.Series `json:"imported,omitzero"`
	CoreSpeed float64      `json:"core_speed,omitempty"`
	Year      trend.Year   `json:"year,omitzero"`
	// Absent are its copies of hosts that cannot answer.
	Absent []trend.Host `json:"absent,omitempty"`
}

func (s *Service) answerLevels(ctx context.Context, r request) (out levelsAnswer, err error) {
	out.Series = trend.NewSeries(trend.HourOf(r.Grid.From), trend.HourOf(r.Grid.End()), math.NaN())
	if err := s.readLevels(ctx, history.HostKey, out.First, out.Cores); err != nil {
		return out, err
	}
	if err := s.readLevels(ctx, history.MachineKey, out.First, out.Allocated); err != nil || !r.AllLevels {
		return out, err
	}

	if err := s.addLowLevels(ctx, &out.Series); err != nil {
		return out, err
	}

	first, end := out.First, out.End()
	archived, err := s.readArchivedLevels()
	if err != nil {
		return out, err
	}
	out.Series = out.Merge(archived.Measured, first, end)
	imported, err := s.readImportedLevels(ctx, out.First)
	if err != nil {
		return out, err
	}
	out.Imported = imported.Merge(archived.Imported, first, out.First)

	out.CoreSpeed = s.opts.View().Host.CoreSpeed
	out.Year = *cmp.Or(s.year.Load(), &trend.Year{})
	out.Absent, err = s.readAbsentLevels()
	return out, err
}

// readLevels sets the means of the complete hours from first on.
func (s *Service) readLevels(ctx context.Context, id string, first trend.Hour, means api.Values) error {
	summary, err := s.summaries.ReadHours(ctx, id, first, first+trend.Hour(len(means)))
	for at, hour := range summary.All() {
		if time.Duration(hour.Known.count())*coarseStep >= leastOfHour {
			means[at-first] = float64(hour.Level)
		}
	}
	return err
}

// addLowLevels sets the LowCores of this host's own hours, by the latest priority of each VM.
func (s *Service) addLowLevels(ctx context.Context, levels *trend.Series) error {
	for _, e := range s.listEntries() {
		if !e.HasLowPriority {
			continue
		}

		summary, err := s.summaries.ReadHours(ctx, e.ID, max(levels.First, trend.HourOf(e.FirstSeen)), levels.End())
		if err != nil {
			return err
		}

		for at, hour := range summary.All() {
			measured := time.Duration(hour.Known.count()) * coarseStep
			levels.AddLowCores(at, float64(hour.Level)*min(measured, e.sumTimeHere(at.Time(), time.Hour)).Hours())
		}
	}

	return nil
}

// GatherLevels returns the load of all VMs together, in cores of this host's speed.
func (s *Service) GatherLevels(ctx context.Context) (trend.History, []api.SilentHost) {
	now := time.Now()
	answered, absent, missing := s.askLevels(ctx, s.listHosts())
	if year := s.year.Load(); year != nil {
		absent = append(absent, trend.Host{Measured: year.OnRemovedHosts})
	}
	combined := trend.Combine(answered, absent, s.opts.View().Host.CoreSpeed, now)
	if len(answered) > 0 { // a host that has joined recently knows less of the year
		oldest := slices.MaxFunc(answered, func(a, b trend.Host) int { return cmp.Compare(len(a.Year.Cores), len(b.Year.Cores)) })
		combined.Extend(oldest.Year, now)
	}
	return combined, missing
}

// newYearGrid returns the hours that count for the runway.
func newYearGrid() timeGrid {
	first := trend.HourOf(time.Now()) - trend.MaxHours
	return timeGrid{From: first.Time(), Step: time.Hour, Len: trend.MaxHours}
}

// askLevels returns the history of some hosts, and their copies of absent ones.
func (s *Service) askLevels(ctx context.Context, targets []cluster.Host) (answered, absent []trend.Host, missing []api.SilentHost) {
	replies := levelsMethod.askHosts(ctx, s, request{Grid: newYearGrid(), AllLevels: true}, targets...)
	for _, reply := range replies {
		if reply.Missing != nil {
			continue
		}
		a := reply.Answer
		answered = append(answered, trend.Host{ID: string(reply.Host.ID), Name: reply.Host.Name, CoreSpeed: a.CoreSpeed,
			Measured: a.Series, Imported: a.Imported, Year: a.Year})
		absent = append(absent, a.Absent[:min(len(a.Absent), maxAbsentHosts)]...)
	}
	return answered, absent, replies.ListMissing()
}

// NoteYear takes what the manager of the cluster has recorded of all hosts.
func (s *Service) NoteYear(year trend.Year) { s.year.Store(&year) }
