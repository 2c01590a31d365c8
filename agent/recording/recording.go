// Package recording has a manager's own statistics of a cluster, in the forms in which an agent reads its
// measurements. A driver fills it for an assessment. Begin at Host.
package recording

import (
	"iter"
	"math"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/host"
	"headroom/agent/platform"
	"headroom/agent/resource"
	"headroom/agent/trend"
	"headroom/internal/units"
	"headroom/predict/longterm"
)

// Cluster is what a driver has read.
type Cluster struct {
	Name, Platform string
	Hosts          []*Host // sorted by name
	// DetailedSince is from when the statistics show the course of a day.
	DetailedSince time.Time
	Unknowns      []api.AssessUnknown
	FullStorages  []api.FullStorage
	Year          trend.Year
	// BusiestCores is the most that all hosts can have needed at once in the last week. It is 0 unless that week's
	// means are long enough to hide a peak, and +Inf if nothing else is known of it.
	BusiestCores Cores
	Pressure     Pressure
	// PressureLimits says what the Pressure cannot show.
	PressureLimits string
	// Disconnect keeps the driver from sending further requests.
	Disconnect func()
}

// Pressure says since when, and in which steps, the statistics show stalled guests. It is zero if they do not.
type Pressure struct {
	Since time.Time
	Step  time.Duration
	// Lacking names the hosts whose guests have no such figures, although others do.
	Lacking []string
}

// Host is an agent's HostReader, Store and Journal. Call SetHistory once it is filled.
type Host struct {
	discarded
	Name string
	// Failure is why the host could not be read. The rest is then incomplete.
	Failure error
	Present host.Status
	// OwnCores is what the host uses beside its guests.
	OwnCores Cores
	// Up to UnclearMiB of the memory that counts as the host's own may be the guests', or a cache.
	UnclearMiB float64
	// HasEstimatedPeaks means that the memory peaks of its VMs are derived from its own.
	HasEstimatedPeaks bool
	// HasAssumedDemand means that some guests have no statistics, and count with all their virtual CPUs.
	HasAssumedDemand bool
	Guests           map[string]*Guest // by Domain.ID
	Pools            []Pool

	demand           Tiers[Cores]
	busy, guestsBusy Tiers[Threads]
	allocated, used  Series[float64]
}

// Guest has the statistics of a running guest.
type Guest struct {
	ResidentMiB float64
	// CPULimit is its quota in cores; 0: it has none.
	CPULimit float64
	Memory   resource.MemoryEvidence
	Busy     Tiers[Threads]
	Cores    Tiers[Cores]
	// UsedMiB includes the page cache of a VM.
	AllocatedMiB, UsedMiB Series[float64]
	// These only decide on its size. Received and Sent are in bytes a second.
	PeakBusy                Series[Threads]
	PeakMiB, Received, Sent Series[float64]
	// These are the shares of its time in which it was stalled because its host was full.
	CPUPressure, MemoryPressure Series[float64]
}

// LearnLoad returns its hourly CPU demand, as an agent would have learned it; nil: it has no statistics.
func (g *Guest) LearnLoad(now time.Time) *longterm.Load {
	samples := make([]longterm.Sample, 0, Length/step)
	for at := now.Add(-Length).Truncate(step); at.Before(now); at = at.Add(step) {
		samples = append(samples, longterm.Sample{At: at, Cores: float64(g.Cores.Month.At(at))})
	}
	return longterm.LearnLoad(samples, step, nil, now)
}

// Pool is a storage pool with its earlier figures, in bytes.
type Pool struct {
	Present        platform.StoragePool
	Used, Capacity Series[float64]
}

// Status returns the host as it was read.
func (h *Host) Status() (host.Status, error) { return h.Present, nil }

// SetHistory gives the host its own recorded CPU load. A manager records no allocation, so that is of its present guests.
func (h *Host) SetHistory(now time.Time, cpu CPU) {
	if cpu.Busy.Week.FindAge(now) > 0 {
		h.busy = cpu.Busy
		h.guestsBusy = subtractOwn(cpu.Busy, Threads(h.OwnCores)) // reports add the difference to the demand again
		h.demand = subtractOwn(cpu.ConvertThreads(cpu.Busy), h.OwnCores)
	}

	h.allocated, h.used = NewSeries(now, 0.0), NewSeries(now, 0.0)
	for _, g := range h.Guests {
		h.used.addKnown(g.UsedMiB)
		h.allocated.addKnown(g.AllocatedMiB)
	}
}

// HoldAllocation takes the present allocation for that of the whole month, for guests that have replaced others.
func (h *Host) HoldAllocation(now time.Time) {
	h.allocated.Set(now.Add(-h.busy.Month.FindAge(now)), now, h.allocated.At(now))
}

// FindRemovedLoad returns the hourly CPU demand that the guests had, and that none of the hosts has recorded.
func (c *Cluster) FindRemovedLoad(now time.Time) trend.Series {
	const leastShare = 0.05 // of a day; less may come from rows of different lengths

	demand, ofHosts, ofGuests := NewSeries(now, Cores(0)), NewSeries(now, Threads(0)), NewSeries(now, Threads(0))
	for _, h := range c.Hosts {
		if h.Failure != nil {
			continue
		}
		demand.addKnown(h.demand.Month)
		ofHosts.addKnown(h.guestsBusy.Month)
		for _, g := range h.Guests {
			ofGuests.addKnown(g.Busy.Month)
		}
	}

	findExcess := func(end time.Time, period time.Duration) float64 {
		recorded := ofHosts.Average(ofHosts, end, period)
		if recorded == 0 {
			return 0
		}
		return max(0, ofGuests.Average(ofGuests, end, period)/recorded-1)
	}

	load := trend.NewSeries(trend.HourOf(now.Add(-Length)), trend.HourOf(now), 0)
	for i := range load.Cores {
		end := (load.First + trend.Hour(i+1)).Time()
		if findExcess(end, units.Day) > leastShare {
			load.Cores[i] = findExcess(end, time.Hour) * demand.Average(demand, end, time.Hour)
		}
	}

	if first := slices.IndexFunc(load.Cores, func(cores float64) bool { return cores > 0 }); first >= 0 {
		return load.Trim(load.First+trend.Hour(first), load.End())
	}
	return trend.Series{}
}

// ReplayPools yields readings of the pools, and the present one last.
func (h *Host) ReplayPools(now time.Time) iter.Seq2[time.Time, []platform.StoragePool] {
	const interval = 3 * time.Hour
	return func(yield func(time.Time, []platform.StoragePool) bool) {
		for age := Length; age >= 0; age -= interval {
			at := now.Add(-age)
			var pools []platform.StoragePool
			for _, p := range h.Pools {
				pool, used, capacity := p.Present, p.Used.At(at), p.Capacity.At(at)
				if age > 0 && math.IsNaN(used+capacity) {
					continue
				}
				if age > 0 {
					pool.Used, pool.Capacity, pool.MetadataCapacity = int64(used), int64(capacity), 0
				}
				pools = append(pools, pool)
			}
			if !yield(at, pools) {
				return
			}
		}
	}
}
