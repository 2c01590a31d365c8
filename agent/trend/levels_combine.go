package trend

import (
	"math"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/planner"
)

const (
	// MaxHours is how much history counts: a year with both of its ends.
	MaxHours    = 370 * hoursPerDay
	hoursPerDay = 24
	// A day counts if leastHours of it are known. Its CPU demand is that of its third busiest hour.
	leastHours   = 18
	busyQuantile = 0.9
	// An imported hour is known if it has leastImported of the memory with which the host began to measure.
	leastImported = 0.5
)

// History is the load of a whole cluster. The zero value has none.
type History struct {
	// Cores and AllocatedMiB have the level of each complete day in UTC, yesterday last; NaN: unknown.
	Cores, AllocatedMiB api.Values
	// ImportedUntil is when the last imported hour ends; zero: none counts.
	ImportedUntil time.Time
	// PlatformDays is how many of the first days Extend has added.
	PlatformDays int
	// sum has all that is known of each hour, so it is too low while a host has a gap.
	sum    Series
	hasGap []bool
	// knownHours counts the hours with any VMs. lastMiB was allocated in the last one without a gap.
	knownHours int
	lastMiB    float64
}

// track is all that is known of one host, on the hours of the cluster.
type track struct {
	Host
	isMember bool
}

// Combine adds up the members of a cluster and its former hosts, in cores of one speed. A former host with the ID or
// the name of another host only fills the gaps of that.
func Combine(members, former []Host, coreSpeed float64, now time.Time) History {
	end := HourOf(now)
	first := end
	for _, h := range slices.Concat(members, former) {
		first = min(first, h.Measured.Trim(end-MaxHours, end).First, h.Imported.Trim(end-MaxHours, end).First)
	}
	first -= first % hoursPerDay
	var tracks []track
	for i, h := range slices.Concat(members, former) {
		isMember := i < len(members)
		k := slices.IndexFunc(tracks, func(t track) bool { return t.ID == h.ID || t.Name == h.Name })
		if k < 0 || isMember {
			k = len(tracks)
			empty := Host{ID: h.ID, Name: h.Name, Measured: NewSeries(first, end, math.NaN()), Imported: NewSeries(first, end, math.NaN())}
			tracks = append(tracks, track{empty, isMember})
		}
		scale := (&planner.Host{CoreSpeed: h.CoreSpeed}).CoresPerCore(coreSpeed)
		tracks[k].Measured.fillFrom(h.Measured, scale)
		tracks[k].Imported.fillFrom(h.Imported, scale)
	}
	return sumTracks(tracks, first, end)
}

func sumTracks(tracks []track, first, end Hour) History {
	out := History{sum: NewSeries(first, end, 0)}
	for _, t := range tracks {
		out.sum.addKnown(t.Measured)
	}
	measured := slices.Clone(out.sum.Allocated)
	hasGap := make([]bool, len(measured))
	for _, t := range tracks {
		t.markGaps(hasGap)
		if start := int(t.Measured.Trim(first, end).First - first); t.hadVMsBefore(start, measured) {
			out.addImports(t, start, hasGap)
		}
	}
	out.hasGap = hasGap
	for i, mib := range out.sum.Allocated {
		if mib > 0 {
			out.knownHours++
		}
		if mib > out.lastMiB || mib > 0 && !hasGap[i] {
			out.lastMiB = mib
		}
	}
	for from := 0; from+hoursPerDay <= len(hasGap); from += hoursPerDay {
		var cores, allocated []float64
		for i := from; i < from+hoursPerDay; i++ {
			if !hasGap[i] && out.sum.Allocated[i] > 0 {
				cores = append(cores, out.sum.Cores[i])
				allocated = append(allocated, out.sum.Allocated[i])
			}
		}
		if len(out.Cores) > 0 || len(cores) >= leastHours {
			out.Cores = append(out.Cores, summariseDay(cores, busyQuantile))
			out.AllocatedMiB = append(out.AllocatedMiB, math.Round(summariseDay(allocated, 0.5)))
		}
	}
	return out
}

// markGaps marks the hours after its first one in which the host may have run VMs without measuring them.
// It had none if it was empty before or after a gap, and after it has left.
func (t track) markGaps(hasGap []bool) {
	previous := -1
	for i := 0; i <= len(hasGap); i++ {
		hasVMs := t.isMember
		if i < len(hasGap) {
			if !t.Measured.isKnown(i) {
				continue
			}
			hasVMs = t.Measured.Allocated[i] > 0
		}
		if previous >= 0 && hasVMs && t.Measured.Allocated[previous] > 0 {
			for k := previous + 1; k < i; k++ {
				hasGap[k] = true
			}
		}
		previous = i
	}
}

// hadVMsBefore reports whether the host began to measure VMs that no other host had measured. It is false for one that
// joined empty, or took its VMs from the others.
func (t track) hadVMsBefore(start int, cluster api.Values) bool {
	const settleHours = 2      // the incomplete hour before its first one may have had migrations
	if start == len(cluster) { // without a complete hour, that is only likely in a new cluster
		isNew := !slices.ContainsFunc(cluster[:max(0, start-hoursPerDay)], isPositive)
		return isNew && slices.ContainsFunc(t.Imported.Allocated, isPositive)
	}
	own := t.Measured.Allocated[start]
	return own > 0 && (start < settleHours || cluster[start]-cluster[start-settleHours] > own/2)
}

// addImports adds the hours before a host began to measure, and marks those that lack too many of its VMs.
func (h *History) addImports(t track, start int, hasGap []bool) {
	whole := 0.0
	for _, mib := range append(slices.Clone(t.Imported.Allocated[:start]), t.Measured.Allocated.At(start)) {
		if mib > whole {
			whole = mib
		}
	}
	h.sum.addKnown(Series{Cores: t.Imported.Cores[:start], Allocated: t.Imported.Allocated[:start], LowCores: t.Imported.LowCores})
	for i := range start {
		if !(t.Imported.Allocated[i] >= leastImported*whole) {
			hasGap[i] = true
		} else if until := (h.sum.First + Hour(i+1)).Time(); until.After(h.ImportedUntil) {
			h.ImportedUntil = until
		}
	}
}

func isPositive(value float64) bool { return value > 0 }

func summariseDay(hours []float64, quantile float64) float64 {
	if len(hours) < leastHours {
		return math.NaN()
	}
	slices.Sort(hours)
	return hours[int(quantile*float64(len(hours)))]
}
