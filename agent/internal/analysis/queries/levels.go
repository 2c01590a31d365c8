package queries

import (
	"context"
	"fmt"
	"math"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/internal/analysis/usage"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/support/levels"
)

// leastOfHour must be measured for an hour to count. Otherwise a VM that fails over would count on both hosts.
const leastOfHour = 55 * time.Minute

var levelsMethod = method[levelsAnswer]{"history-levels", (*Service).answerLevels}

// levelsAnswer has the hourly means of a host's VMs together. Earlier releases send only the Series, for the whole grid.
type levelsAnswer struct {
	levels.Series
	Imported  levels.Series `json:"imported,omitzero"`
	CoreSpeed float64       `json:"core_speed,omitempty"`
	// Absent are its copies of hosts that cannot answer.
	Absent []levels.Host `json:"absent,omitempty"`
}

func (s *Service) answerLevels(ctx context.Context, r request) (out levelsAnswer, err error) {
	out.Series = levels.NewSeries(levels.HourOf(r.Grid.From), levels.HourOf(r.Grid.End()), math.NaN())
	if err := s.readHours(history.Key{VM: history.HostKey, Signal: history.CPUDemand}, out.First, out.Cores); err != nil {
		return out, err
	}
	if err := s.readHours(history.Key{VM: history.MachineKey, Signal: history.Memory}, out.First, out.Allocated); err != nil || !r.AllLevels {
		return out, err
	}
	out.Series = out.Trim(out.First, out.End())
	out.CoreSpeed = s.opts.View().Host.CoreSpeed
	if out.Imported, err = s.readImportedLevels(ctx, out.First); err != nil {
		return out, err
	}
	out.Absent, err = s.readAbsentLevels()
	return out, err
}

// readHours sets the means of the complete hours from first on.
func (s *Service) readHours(key history.Key, first levels.Hour, means api.Values) error {
	from, to := first.Time(), (first + levels.Hour(len(means))).Time()
	step := s.opts.Store.RangeStep(from, usage.CoarseStep)
	points, err := s.opts.Store.Range(key, from, to, usage.CoarseStep)
	if err != nil {
		return fmt.Errorf("read the history of the host: %w", err)
	}
	sums, covered := make([]float64, len(means)), make([]time.Duration, len(means))
	for _, p := range points {
		for at, end := max(0, p.At.Sub(from)), min(to.Sub(from), p.At.Sub(from)+step); at < end; {
			part := min(end-at, time.Hour-at%time.Hour)
			sums[at/time.Hour] += p.Mean * part.Seconds()
			covered[at/time.Hour] += part
			at += part
		}
	}
	for hour := range means {
		if covered[hour] >= leastOfHour {
			means[hour] = sums[hour] / covered[hour].Seconds()
		}
	}
	return nil
}

// GatherLevels returns the load of all VMs together, in cores of this host's speed.
func (s *Service) GatherLevels(ctx context.Context) (levels.History, []api.SilentHost) {
	now := time.Now()
	answered, absent, missing := s.askLevels(ctx, s.listHosts())
	return levels.Combine(answered, absent, s.opts.View().Host.CoreSpeed, now), missing
}

// askLevels returns the history of some hosts, and their copies of absent ones.
func (s *Service) askLevels(ctx context.Context, targets []hosts.Host) (answered, absent []levels.Host, missing []api.SilentHost) {
	first := levels.HourOf(time.Now()) - levels.MaxHours
	r := request{Grid: usage.Grid{From: first.Time(), Step: time.Hour, Len: levels.MaxHours}, AllLevels: true}
	replies := levelsMethod.askHosts(ctx, s, r, targets...)
	for _, reply := range replies {
		if reply.Missing != nil {
			continue
		}
		a := reply.Answer
		if a.First == 0 {
			a.First = first
		}
		answered = append(answered, levels.Host{ID: string(reply.Host.ID), Name: reply.Host.Name, CoreSpeed: a.CoreSpeed,
			Measured: a.Series, Imported: a.Imported})
		absent = append(absent, a.Absent[:min(len(a.Absent), maxAbsentHosts)]...)
	}
	return answered, absent, replies.ListMissing()
}
