package trend

import (
	"math"
	"slices"
	"time"

	"headroom/agent/api"
)

// maxLevel is more than any host has. A higher or negative value counts as unknown.
const maxLevel = 1e12

// Hour counts the hours since 1970.
type Hour int32

// HourOf returns the hour that contains a time.
func HourOf(at time.Time) Hour { return Hour(at.Unix() / 3600) }

// Time returns when the hour begins.
func (h Hour) Time() time.Time { return time.Unix(3600*int64(h), 0).UTC() }

// Series has the hourly means of some VMs together; NaN: unknown. Its JSON form is sent and stored.
type Series struct {
	Cores     api.Values `json:"cores"`
	Allocated api.Values `json:"allocated_mib"`
	First     Hour       `json:"first_hour,omitempty"`
	// LowCores is the part of Cores that is of VMs with low priority; nil: none is known to be.
	LowCores api.Values `json:"low_cores,omitempty"`
}

// Host is the history of one host, which may have left the cluster.
type Host struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// CoreSpeed is as in planner.Host.
	CoreSpeed float64 `json:"core_speed,omitempty"`
	Measured  Series  `json:"measured"`
	// Imported is the earlier history of the VMs that it had when it began to measure.
	Imported Series `json:"imported,omitzero"`
	// Year is what its manager knows of the whole cluster. It is not copied.
	Year Year `json:"-"`
}

// NewSeries returns the hours from first to end-1, all with one value.
func NewSeries(first, end Hour, value float64) Series {
	values := slices.Repeat(api.Values{value}, max(0, int(end-first)))
	return Series{First: first, Cores: values, Allocated: slices.Clone(values)}
}

// End returns the hour after the last one.
func (s Series) End() Hour { return s.First + Hour(len(s.Cores)) }

func (s Series) isKnown(i int) bool {
	isLevel := func(values api.Values) bool {
		return i >= 0 && i < len(values) && values[i] >= 0 && values[i] < maxLevel
	}
	return isLevel(s.Cores) && isLevel(s.Allocated)
}

// findLowCores returns LowCores of an hour, within what that hour can have.
func (s Series) findLowCores(i int) float64 {
	if i >= len(s.LowCores) || !(s.LowCores[i] > 0) || !s.isKnown(i) {
		return 0
	}
	return min(s.LowCores[i], s.Cores[i])
}

func (s *Series) setLowCores(i int, cores float64) {
	if s.LowCores == nil && cores > 0 {
		s.LowCores = make(api.Values, len(s.Cores))
	}
	if s.LowCores != nil {
		s.LowCores[i] = cores
	}
}

// AddLowCores notes that more of an hour's Cores are of a VM with low priority. It ignores other hours than its own.
func (s *Series) AddLowCores(at Hour, cores float64) {
	if i := int(at - s.First); s.isKnown(i) {
		s.setLowCores(i, s.findLowCores(i)+cores)
	}
}

// Trim returns the part within the hours from first to end-1 that begins and ends with a known one.
func (s Series) Trim(first, end Hour) Series {
	from, to := max(0, int(first)-int(s.First)), min(len(s.Cores), int(end)-int(s.First))
	for from < to && !s.isKnown(from) {
		from++
	}
	for from < to && !s.isKnown(to-1) {
		to--
	}
	if from >= to {
		return Series{First: end}
	}

	trimmed := Series{First: s.First + Hour(from), Cores: s.Cores[from:to], Allocated: s.Allocated[from:to]}
	if len(s.LowCores) >= to {
		trimmed.LowCores = s.LowCores[from:to]
	}
	return trimmed
}

// fillFrom sets the unknown hours from another series, whose cores are multiplied.
func (s *Series) fillFrom(other Series, scale float64) {
	for i := range s.Cores {
		if k := i + int(s.First) - int(other.First); math.IsNaN(s.Cores[i]) && other.isKnown(k) {
			s.Cores[i] = scale * other.Cores[k]
			s.Allocated[i] = other.Allocated[k]
			s.setLowCores(i, scale*other.findLowCores(k))
		}
	}
}

// addKnown adds the known hours of a series of the same hours.
func (s *Series) addKnown(other Series) {
	for i := range s.Cores {
		if other.isKnown(i) {
			s.setLowCores(i, s.findLowCores(i)+other.findLowCores(i))
			s.Cores[i] += other.Cores[i]
			s.Allocated[i] += other.Allocated[i]
		}
	}
}

// Merge returns the hours from first to end-1 of two series. Where both know an hour, that with more memory counts,
// because the other has lost some VMs.
func (s Series) Merge(other Series, first, end Hour) Series {
	merged := NewSeries(first, end, math.NaN())
	merged.fillFrom(s, 1)
	for i := range merged.Cores {
		k := i + int(first) - int(other.First)
		if other.isKnown(k) && !(merged.Allocated[i] >= other.Allocated[k]) {
			merged.Cores[i], merged.Allocated[i] = other.Cores[k], other.Allocated[k]
			merged.setLowCores(i, other.findLowCores(k))
		}
	}
	return merged.Trim(first, end)
}

// FillGaps returns the year before an hour, with the hours that only another record of the same host knows.
func (h Host) FillGaps(other Host, end Hour) Host {
	fill := func(own, others Series) Series {
		filled := NewSeries(end-MaxHours, end, math.NaN())
		filled.fillFrom(own, 1)
		filled.fillFrom(others, 1)

		return filled.Trim(end-MaxHours, end)
	}

	h.Measured = fill(h.Measured, other.Measured)
	h.Imported = fill(h.Imported, other.Imported).Trim(end-MaxHours, h.Measured.First)

	return h
}

// KeepCommon returns the hours of the year before one that two copies of a host both know, each with the lower level.
func (h Host) KeepCommon(other Host, end Hour) Host {
	keep := func(first, second Series) Series {
		common := NewSeries(end-MaxHours, end, math.NaN())
		common.fillFrom(first, 1)

		for i := range common.Cores {
			if k := i + int(common.First) - int(second.First); second.isKnown(k) {
				common.Cores[i] = min(common.Cores[i], second.Cores[k])
				common.Allocated[i] = min(common.Allocated[i], second.Allocated[k])
			} else {
				common.Cores[i], common.Allocated[i] = math.NaN(), math.NaN()
			}
		}

		return common.Trim(end-MaxHours, end)
	}

	h.Measured, h.Imported = keep(h.Measured, other.Measured), keep(h.Imported, other.Imported)

	return h
}

// RoundBefore keeps three digits of the hours before one, which halves their compressed size.
func (s Series) RoundBefore(end Hour) {
	for _, values := range []api.Values{s.Cores, s.Allocated, s.LowCores} {
		for i, value := range values[:min(len(values), max(0, int(end-s.First)))] {
			if value > 0 {
				unit := math.Pow(10, math.Floor(math.Log10(value))-2)
				values[i] = math.Round(value/unit) * unit
			}
		}
	}
}
