package api

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// RunwayState says whether there is a date at which capacity runs out.
type RunwayState string

// The states of a Runway, and of each of its trends.
const (
	RunwayEnds       RunwayState = "ends"        // within a year
	RunwayExhausted  RunwayState = "exhausted"   // the capacity is too small already
	RunwayBeyondYear RunwayState = "beyond-year" // there is growth, and capacity for over a year of it
	RunwayNoTrend    RunwayState = "no-trend"
	RunwayNoHistory  RunwayState = "too-little-history"
	RunwayUnknown    RunwayState = "unknown"
)

// RunwayPart is a step in the computation of a Runway.
type RunwayPart string

// The parts, in the order in which they are computed.
const (
	RunwayPartDates     RunwayPart = "dates" // of CPU and memory
	RunwayPartExtension RunwayPart = "extension"
)

// ResourceStorage is the space of a storage pool.
const ResourceStorage Resource = "storage"

// Runway says when the measured growth of CPU demand or allocated memory breaks N+1, or fills a storage pool.
type Runway struct {
	State RunwayState `json:"state"` // ends, exhausted, beyond-year, no-trend, too-little-history or unknown
	// Reason says why nothing is known of CPU and memory.
	Reason string `json:"reason,omitempty"`
	// HistoryDays is for how long all hosts have been measured, up to eight weeks.
	HistoryDays int `json:"history_days"`
	// Trends are sorted by their dates, so the first is the limiting resource.
	Trends []RunwayTrend `json:"trends"`
	// Extension is what would make CPU and memory last for a year. It is absent if they do, or if none was found.
	Extension *RunwayExtension `json:"extension,omitempty"`
	// TimedOut is the first part that is unknown because the computation has reached its time limit.
	TimedOut RunwayPart `json:"timed_out,omitempty"` // dates or extension
}

// RunwayTrend is the growth of one resource. Its figures are in cores for CPU, and otherwise in MiB.
type RunwayTrend struct {
	Resource Resource    `json:"resource"`       // cpu, memory or storage
	Pool     string      `json:"pool,omitempty"` // the storage pool, with its host if it is local
	State    RunwayState `json:"state"`
	// Daily has the measured level of each day, the latest last. A storage pool has none.
	Daily  Values  `json:"daily,omitempty"`
	Level  float64 `json:"level"`
	PerDay float64 `json:"per_day"`
	// Limit is the level at which it runs out. It is absent without growth.
	Limit float64 `json:"limit,omitempty"`
	// EndsAt is when that is expected. Each date is absent if it is more than a year away.
	EndsAt     time.Time `json:"ends_at,omitzero"`
	EarliestAt time.Time `json:"earliest_at,omitzero"`
	LatestAt   time.Time `json:"latest_at,omitzero"`
}

// RunwayExtension is some more hosts like one of the cluster, which has so much capacity for VMs.
type RunwayExtension struct {
	Hosts     int     `json:"hosts"`
	Like      string  `json:"like"`
	Cores     float64 `json:"cores"`
	MemoryMiB float64 `json:"memory_mib"`
}

// RunwayDays is how far ahead a runway looks.
const RunwayDays = 365

// Name returns the resource for people.
func (t RunwayTrend) Name() string {
	switch t.Resource {
	case ResourceCPU:
		return "CPU"
	case ResourceStorage:
		return "storage pool " + t.Pool
	}
	return string(t.Resource)
}

// DescribeEnd says when the resource runs out, as a clause.
func (t RunwayTrend) DescribeEnd() string {
	event := t.Name() + " runs out for N+1"
	if t.Resource == ResourceStorage {
		event = t.Name() + " is full"
	}
	latest := "more than a year"
	if !t.LatestAt.IsZero() {
		latest = t.LatestAt.Format(time.DateOnly)
	}
	return fmt.Sprintf("%s around %s (range: %s to %s)", event, t.EndsAt.Format(time.DateOnly), t.EarliestAt.Format(time.DateOnly), latest)
}

// Explain says in whole sentences how long the capacity lasts, and what would extend it.
func (r Runway) Explain() []string {
	sentences := []string{r.Summary()}
	if r.Reason != "" && r.State == RunwayEnds {
		sentences = append(sentences, "CPU and memory are not judged: "+r.Reason+".")
	}
	if r.TimedOut == RunwayPartExtension {
		return append(sentences, "How many more hosts would last a year is unknown: the search has reached its time limit. Try a number in a what-if.")
	}
	if r.Extension == nil && r.needsHosts() {
		return append(sentences, "No number of hosts like the remaining ones was found to last a year: try other sizes in a what-if.")
	}
	var purchases []string
	if e := r.Extension; e != nil {
		size := fmt.Sprintf("%.0f cores and %.0f GiB for VMs", e.Cores, e.MemoryMiB/1024)
		purchases = append(purchases, fmt.Sprintf("%s like %s (%s)", countNoun(e.Hosts, "host"), e.Like, size))
	}
	const maxPurchases = 4
	for _, t := range r.Trends {
		if t.Resource == ResourceStorage && t.State == RunwayEnds && len(purchases) < maxPurchases {
			purchases = append(purchases, fmt.Sprintf("%.0f GiB to %s", max(1, (t.Level+RunwayDays*t.PerDay-t.Limit)/1024), t.Name()))
		}
	}
	if len(purchases) > 0 {
		sentences = append(sentences, "To last a year, add "+strings.Join(purchases, ", and ")+".")
	}
	return sentences
}

// Summary says in one sentence how long the capacity lasts.
func (r Runway) Summary() string {
	switch {
	case r.State == RunwayEnds && len(r.Trends) > 0:
		return "Runway: at the present growth, " + r.Trends[0].DescribeEnd() + "."
	case r.State == RunwayExhausted:
		return "Runway: none, because the capacity is not enough for N+1."
	case r.State == RunwayBeyondYear:
		return "Runway: more than a year at the present growth" + r.describeEarliest() + "."
	case r.State == RunwayNoTrend:
		return fmt.Sprintf("Runway: no date, because the last %d days show no clear growth.", r.HistoryDays)
	}
	return "Runway unknown: " + r.Reason + "."
}

// needsHosts reports whether CPU or memory runs out within a year.
func (r Runway) needsHosts() bool {
	ends := func(t RunwayTrend) bool { return t.Resource != ResourceStorage && t.State == RunwayEnds }
	return r.State == RunwayExhausted || slices.ContainsFunc(r.Trends, ends)
}

// describeEarliest returns a clause about the range that begins first; empty: none begins within a year.
func (r Runway) describeEarliest() string {
	near := slices.DeleteFunc(slices.Clone(r.Trends), func(t RunwayTrend) bool { return t.EarliestAt.IsZero() })
	if len(near) == 0 {
		return ""
	}
	first := slices.MinFunc(near, func(a, b RunwayTrend) int { return a.EarliestAt.Compare(b.EarliestAt) })
	return fmt.Sprintf(", but %s could run out as early as %s", first.Name(), first.EarliestAt.Format(time.DateOnly))
}

func countNoun(count int, noun string) string {
	if count != 1 {
		noun += "s"
	}
	return fmt.Sprint(count, " ", noun)
}
