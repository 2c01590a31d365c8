package analysis

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/planner"
)

// minEarlierUse is the least past that is worth reporting. With less, it may be the agent's own first samples.
const minEarlierUse = time.Hour

// earlierDemand keeps the last sum of the host's VMs, as far as their history had settled. The peak of a sum needs
// each step of each VM, so their hourly summaries cannot replace it.
type earlierDemand struct {
	mu        sync.Mutex
	revisions map[planner.VMID]history.Revision
	settled   summedCores
}

// summedCores has the demand of some VMs together in each step; NaN: none is known.
type summedCores struct {
	from  time.Time
	step  time.Duration
	cores []float64
}

func (s summedCores) startOf(i int) time.Time { return s.from.Add(time.Duration(i) * s.step) }

// countBefore returns how many steps begin before a time.
func (s summedCores) countBefore(at time.Time) int {
	return max(0, int((at.Sub(s.from)+s.step-1)/s.step))
}

// ReadEarlierUse sums the history of a host's VMs in a period before the agent measured, as an import or a manager has
// given it; nil: there is none. The host counts as full above a share of its usable cores.
func (s *Service) ReadEarlierUse(
	ctx context.Context, h *planner.Host, fullShare float64, p api.Period,
) (*api.EarlierUse, error) {
	if p.To.Sub(p.From) < minEarlierUse {
		return nil, nil
	}

	sum, err := s.earlier.sumCores(ctx, s.reader.Store, h.VMs, p.From, p.To)
	if err != nil {
		return nil, err
	}

	use := &api.EarlierUse{UsableCores: float64(h.Capacity.CPU - h.Reserve.CPU)}

	var known time.Duration

	for i, cores := range sum.cores {
		if math.IsNaN(cores) {
			continue
		}

		if known == 0 {
			use.From = sum.startOf(i)
		}

		if known == 0 || cores > use.PeakCores {
			use.PeakAt, use.PeakCores = sum.startOf(i), cores
		}

		if cores > fullShare*use.UsableCores {
			use.FullS += sum.step.Seconds()
		}

		known += sum.step
	}

	if known < minEarlierUse {
		return nil, nil
	}

	return use, nil
}

// AddEarlierPeaks raises each host's peak demand to that of its VMs before its agent measured.
func AddEarlierPeaks(a *api.Assessment, hosts []api.HostReport) {
	for _, h := range hosts {
		i := slices.IndexFunc(a.Balance, func(b api.HostBalance) bool { return b.Host == h.Name })
		if i < 0 || h.Report == nil || h.Report.Earlier == nil || h.Report.Earlier.UsableCores <= 0 {
			continue
		}

		balance := &a.Balance[i]
		earlier := h.Report.Earlier.PeakCores / h.Report.Earlier.UsableCores

		balance.PeakCPU = new(max(earlier, *cmp.Or(balance.PeakCPU, &earlier)))
		if balance.PeakCPUBefore != nil { // headroom had moved nothing then
			balance.PeakCPUBefore = new(max(earlier, *balance.PeakCPUBefore))
		}
	}
}

// sumCores returns the steps that begin in a period. It reads only those that the last call has not.
func (d *earlierDemand) sumCores(
	ctx context.Context, store Store, vms []planner.VM, from, until time.Time,
) (summedCores, error) {
	step := store.RangeStep(from, coarseStep)
	revisions := map[planner.VMID]history.Revision{}
	settledUntil := until

	for i := range vms {
		settled := store.FindSettled(string(vms[i].ID))
		revisions[vms[i].ID] = settled.Revision
		from = slices.MaxFunc([]time.Time{from, settled.From}, time.Time.Compare)

		if settled.Revision != 0 && settled.Until.Before(settledUntil) {
			settledUntil = settled.Until
		}
	}

	sum := summedCores{from: time.Unix(0, 0).UTC(), step: step}
	sum.from = sum.startOf(sum.countBefore(from))
	sum.cores = slices.Repeat([]float64{math.NaN()}, sum.countBefore(until))

	d.mu.Lock()
	defer d.mu.Unlock()

	reused := 0

	if old := d.settled; old.step == step && !old.from.After(sum.from) && maps.Equal(d.revisions, revisions) {
		reused = copy(sum.cores, old.cores[min(len(old.cores), old.countBefore(sum.from)):])
	}

	unread := summedCores{from: sum.startOf(reused), step: step, cores: sum.cores[reused:]}
	if err := unread.addVMs(ctx, store, vms); err != nil {
		return summedCores{}, err
	}

	d.revisions, d.settled = revisions, sum
	d.settled.cores = sum.cores[:sum.countBefore(settledUntil)]

	return sum, nil
}

// addVMs lets the use stand for the demand where only that is known, as after `headroom import`.
func (s summedCores) addVMs(ctx context.Context, store Store, vms []planner.VM) error {
	signals := []history.Signal{history.CPUDemand, history.CPUUsed}
	points := map[history.Signal][]history.Point{}

	for i := 0; i < len(vms) && len(s.cores) > 0 && ctx.Err() == nil; i++ {
		if err := store.RangeSignals(
			points,
			string(vms[i].ID),
			signals,
			s.from,
			s.startOf(len(s.cores)),
			s.step,
		); err != nil {
			return fmt.Errorf("read the history of %s: %w", vms[i].Name, err)
		}

		demand := points[history.CPUDemand]
		for _, p := range demand {
			s.addPoint(p)
		}

		for _, p := range points[history.CPUUsed] {
			for len(demand) > 0 && demand[0].At.Before(p.At) {
				demand = demand[1:]
			}

			if len(demand) == 0 || demand[0].At.After(p.At) {
				s.addPoint(p)
			}
		}
	}

	return ctx.Err()
}

func (s summedCores) addPoint(p history.Point) {
	i := (p.At.Unix() - s.from.Unix()) / int64(s.step/time.Second)

	switch {
	case i < 0 || i >= int64(len(s.cores)):
	case math.IsNaN(s.cores[i]):
		s.cores[i] = p.Mean
	default:
		s.cores[i] += p.Mean
	}
}
