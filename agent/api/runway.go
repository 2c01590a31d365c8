package api

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"headroom/internal/names"
	"headroom/internal/units"
)

// RunwayState says whether there is a date at which capacity runs out.
type RunwayState string

// The states of a Runway, and of each of its trends.
const (
	RunwayEnds          RunwayState = "ends"           // within the horizon
	RunwayExhausted     RunwayState = "exhausted"      // the capacity is too small already
	RunwayBeyondHorizon RunwayState = "beyond-horizon" // there is growth, and capacity for as long as the history can tell
	RunwayBeyondYear    RunwayState = "beyond-year"    // the same, with capacity for over a year of that growth
	RunwayNoTrend       RunwayState = "no-trend"
	RunwayNoHistory     RunwayState = "too-little-history"
	RunwayUnknown       RunwayState = "unknown"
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
	State RunwayState `json:"state"` // ends, exhausted, beyond-horizon, beyond-year, no-trend, too-little-history or unknown
	// Reason says why nothing is known of CPU and memory.
	Reason string `json:"reason,omitempty"`
	// HistoryDays is on how many complete days the trends rest, up to a year. ImportedDays of them were imported.
	HistoryDays  int `json:"history_days"`
	ImportedDays int `json:"imported_days,omitempty"`
	// PlatformDays of them follow the hosts' own CPU and memory use, from the statistics of their manager.
	PlatformDays int `json:"platform_days,omitempty"`
	// Margin is absent if CPU and memory cannot be judged.
	Margin *GrowthMargin `json:"margin,omitempty"`
	// HorizonAt is when HorizonDays end.
	HorizonAt time.Time `json:"horizon_at,omitzero"`
	// HorizonDays is how far ahead that history supports a forecast.
	HorizonDays int `json:"horizon_days,omitempty"`
	// RepairMigrations is how many migrations restore N+1. The dates and the extension assume them.
	RepairMigrations int `json:"repair_migrations,omitempty"`
	// LastsByMigrations is true if migrations can postpone the end of CPU and memory beyond the horizon.
	LastsByMigrations bool `json:"lasts_by_migrations,omitempty"`
	// MayLastByMigrations replaces it while the growth of one of the two is unclear.
	MayLastByMigrations bool `json:"may_last_by_migrations,omitempty"`
	// Uncordons names the cordoned hosts with which CPU and memory would last until the horizon: with the Extension, or at least with migrations.
	Uncordons []string `json:"uncordons,omitempty"`
	// Trends are sorted by their dates, so the first is the limiting resource.
	Trends []RunwayTrend `json:"trends"`
	// Extension is what would make CPU and memory last until the horizon. It is absent if they do, or if none was found.
	Extension *RunwayExtension `json:"extension,omitempty"`
	// TimedOut is the first part that is unknown because the computation has reached its time limit.
	TimedOut RunwayPart `json:"timed_out,omitempty"` // dates or extension
}

// GrowthMargin is how much growth still fits with N+1, at least at measured use, for each resource alone. A share of 1 or more is a lower bound.
type GrowthMargin struct {
	CPU       float64 `json:"cpu"`    // as a share of the present demand
	Memory    float64 `json:"memory"` // as a share of the present memory
	MemoryMiB float64 `json:"memory_mib"`
}

// AmpleMargin is the share of growth beyond which a GrowthMargin need not be exact.
const AmpleMargin = 1.0

// RunwayTrend is the growth of one resource. Its figures are in cores for CPU, and otherwise in MiB.
type RunwayTrend struct {
	Resource Resource    `json:"resource"`       // cpu, memory or storage
	Pool     string      `json:"pool,omitempty"` // the storage pool, with its host if it is local
	State    RunwayState `json:"state"`
	// Daily has the measured level of each day, the latest last. A storage pool has none.
	Daily  Values  `json:"daily,omitempty"`
	Level  float64 `json:"level"`
	PerDay float64 `json:"per_day"`
	// IsUnclear means that the level varies, and the history does not tell whether it grows.
	IsUnclear bool `json:"unclear,omitempty"`
	// RateDays is on how many days the growth of a storage pool rests. Its three dates are equal.
	RateDays int `json:"rate_days,omitempty"`
	// IsSurge is true for a storage pool whose growth has lasted only hours, which justifies no purchase.
	IsSurge bool `json:"surge,omitempty"`
	// Limit is the level at which it runs out. It is absent without growth.
	Limit float64 `json:"limit,omitempty"`
	// EndsAt is when that is expected. Each date is absent if it lies beyond the horizon.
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
	// Hardware is that of the host Like, whose capacity for VMs is Cores and MemoryMiB.
	// It has no MemoryUse, so that equal advice compares as equal.
	Hardware HostHardware `json:"hardware,omitzero"`
	// NeedsMigrations means that so few hosts last only if some VMs migrate as the load grows.
	NeedsMigrations bool `json:"needs_migrations,omitempty"`
	// FewestHosts and MostHosts are needed at the slowest and the fastest growth that agrees with the history.
	FewestHosts int `json:"fewest_hosts,omitempty"`
	MostHosts   int `json:"most_hosts,omitempty"`
}

// RunwayDays is how far ahead a runway looks at most.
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

	hours := 24 * (t.Limit - t.Level) / t.PerDay
	expected, earliest, latest := t.EndsAt.Format(monthLayout), t.EarliestAt.Format(monthLayout), t.LatestAt.Format(monthLayout)
	switch {
	case t.State == RunwayExhausted:
		return event
	case t.Resource == ResourceStorage && hours < 24:
		return event + " within " + units.Count(int(max(1, math.Ceil(hours))), "hour")
	case t.Resource == ResourceStorage && hours < 30*24:
		return event + " in about " + units.Count(int(math.Round(hours/24)), "day")
	case t.Resource == ResourceStorage || earliest == latest:
		return event + " around " + expected
	case t.LatestAt.IsZero():
		return fmt.Sprintf("%s around %s (range: %s or later)", event, expected, earliest)
	}
	return fmt.Sprintf("%s around %s (range: %s to %s)", event, expected, earliest, latest)
}

const monthLayout = "January 2006"

// CountDaysAhead returns the horizon, or RunwayDays if there is none.
func (r Runway) CountDaysAhead() int { return cmp.Or(r.HorizonDays, RunwayDays) }

// Explain says in whole sentences how long the capacity lasts, and what would extend it.
func (r Runway) Explain() []string {
	sentences := []string{r.Summary()}
	if r.Reason != "" && (r.State == RunwayEnds || r.State == RunwayExhausted) {
		sentences = append(sentences, "CPU and memory are not judged: "+r.Reason+".")
	}
	for _, sentence := range []string{r.DescribeMargin(), r.DescribeRemedy()} {
		if sentence != "" {
			sentences = append(sentences, sentence)
		}
	}
	return append(sentences, r.ExplainBasis()...)
}

// DescribeMargin says in one sentence how much growth still fits; empty: that is unknown.
func (r Runway) DescribeMargin() string {
	switch {
	case r.Margin == nil:
		return ""
	case *r.Margin == GrowthMargin{}:
		return "No growth fits with N+1."
	}
	return "Growth that fits with N+1: " + r.Margin.describe() + "."
}

func (m *GrowthMargin) describe() string {
	formatShare := func(share float64) string {
		if share >= AmpleMargin {
			return "over " + units.FormatPercent(AmpleMargin)
		}
		return fmt.Sprintf("%.0f %%", math.Floor(100*share))
	}
	return fmt.Sprintf("%s more CPU demand, or %s more memory", formatShare(m.CPU), formatShare(m.Memory))
}

// DescribeRemedy says which migrations or hosts extend the runway; empty: none are needed.
func (r Runway) DescribeRemedy() string {
	days, unclear := r.CountDaysAhead(), r.nameUnclear()
	switch {
	case r.LastsByMigrations:
		return fmt.Sprintf("No new host is needed for %d days of this growth: migrations can restore N+1, "+
			"and the cluster plan lists them once it is lost.", days)
	case r.MayLastByMigrations:
		return fmt.Sprintf("Migrations can make up for %d days of the known growth. Watch %s: its growth is unclear, and may need a new host.", days, unclear)
	case len(r.Uncordons) > 0 && r.Extension == nil:
		return fmt.Sprintf("No new host is needed for %d days if you uncordon %s.", days, names.ListFew(r.Uncordons))
	case r.TimedOut == RunwayPartExtension:
		return fmt.Sprintf("How many more hosts would last %d days is unknown: the search has reached its time limit. Try a number in a what-if.", days)
	case r.Extension != nil && r.Extension.NeedsMigrations:
		return fmt.Sprintf("For %d days of this growth, %s, and make the migrations that the cluster plan will list.",
			days, r.Extension.formatAdvice(r.Uncordons))
	case r.Extension != nil && r.HasGrowth():
		return fmt.Sprintf("For %d days of this growth, %s.", days, r.Extension.formatAdvice(r.Uncordons))
	case r.Extension != nil:
		return "To restore N+1, " + r.Extension.formatAdvice(r.Uncordons) + "."
	case r.needsHosts():
		return fmt.Sprintf("No number of hosts like the remaining ones was found to last %d days: try other sizes in a what-if.", days)
	}
	return ""
}

// nameUnclear names the resources whose growth is unclear; empty: there are none.
func (r Runway) nameUnclear() string {
	var unclear []string
	for _, t := range r.Trends {
		if t.IsUnclear {
			unclear = append(unclear, t.Name())
		}
	}
	return strings.Join(unclear, " and ")
}

// littleMargin is the growth that a few new guests bring.
const littleMargin = 0.1

// IsTight reports whether a resource without a date may run out soon, because its growth is unclear and little of it is left.
func (r Runway) IsTight(t RunwayTrend) bool {
	if r.State != RunwayNoTrend || r.Margin == nil || *r.Margin == (GrowthMargin{}) || !t.IsUnclear { // without any margin, N+1 is the risk
		return false
	}

	if t.Resource == ResourceCPU {
		return r.Margin.CPU < littleMargin
	}
	return r.Margin.Memory < littleMargin
}

// HasGrowth reports whether CPU demand or memory clearly grows.
func (r Runway) HasGrowth() bool {
	return slices.ContainsFunc(r.Trends, func(t RunwayTrend) bool { return t.Resource != ResourceStorage && t.PerDay > 0 })
}

// formatAdvice returns the purchase as a clause in the imperative.
func (e RunwayExtension) formatAdvice(cordoned []string) string {
	if len(cordoned) > 0 {
		return "uncordon " + names.ListFew(cordoned) + " and add " + e.describe()
	}
	return "add " + e.describe()
}

func (e RunwayExtension) describe() string {
	size := describeUsable(e.Cores, e.MemoryMiB)
	if e.Hardware != (HostHardware{}) {
		size = e.Hardware.Describe()
	}

	text := fmt.Sprintf("%s like %s (%s", units.Count(e.Hosts, "host"), e.Like, size)
	if e.MostHosts > e.FewestHosts {
		text += fmt.Sprintf("; range: %d to %s", e.FewestHosts, units.Count(e.MostHosts, "host"))
	}
	return text + ")"
}

// ExplainBasis names the growth of CPU and memory, and the history that shows it; empty: there is nothing to justify.
func (r Runway) ExplainBasis() []string {
	const month = 30
	var rates []string
	for _, t := range r.Trends {
		switch {
		case t.PerDay <= 0:
		case t.Resource == ResourceCPU:
			rates = append(rates, fmt.Sprintf("%.1f cores", month*t.PerDay))
		case t.Resource == ResourceMemory:
			rates = append(rates, units.FormatSize(month*t.PerDay)+" of memory")
		}
	}
	if r.HorizonDays == 0 || len(rates) == 0 && r.Extension == nil {
		return nil
	}
	growth := "no clear growth"
	if len(rates) > 0 {
		growth = "growth of " + strings.Join(rates, " and ") + " a month"
	}
	text := fmt.Sprintf("Basis: %d days of history show %s, and support a forecast of %d days.", r.HistoryDays, growth, r.HorizonDays)
	if r.PlatformDays > 0 {
		text += fmt.Sprintf(" The first %d days are scaled from the hosts' own CPU and memory use.", r.PlatformDays)
	}
	if r.ImportedDays > 0 && len(rates) > 0 {
		text += fmt.Sprintf(" Imported history (%s) lacks deleted VMs, so it may overstate growth.", units.Count(r.ImportedDays, "day"))
	}
	return []string{text}
}

// Summary says in one sentence how long the capacity lasts.
func (r Runway) Summary() string {
	if r.RepairMigrations > 0 {
		return r.summarize("Runway after " + units.Count(r.RepairMigrations, "migration") + " to restore N+1: ")
	}
	return r.summarize("Runway: ")
}

func (r Runway) summarize(title string) string {
	switch full := r.findFullPool(); {
	case full >= 0:
		return "Runway: none, because " + r.Trends[full].DescribeEnd() + "."
	case r.State == RunwayEnds && len(r.Trends) > 0 && r.Trends[0].RateDays > 0:
		return fmt.Sprintf("%sat the rate of the last %d days, %s.", title, r.Trends[0].RateDays, r.Trends[0].DescribeEnd())
	case r.State == RunwayEnds && len(r.Trends) > 0:
		return title + "at the present growth, " + r.Trends[0].DescribeEnd() + "."
	case r.State == RunwayExhausted:
		return "Runway: none, because the capacity is not enough for N+1."
	case r.State == RunwayBeyondHorizon || r.State == RunwayBeyondYear:
		return title + "at the present growth, " + r.describeEarliest() + "."
	case r.State == RunwayNoTrend && r.HasGrowth():
		return title + "no date, because " + r.describeUnclear() + "."
	case r.State == RunwayNoTrend:
		return fmt.Sprintf("%sno date, because the last %d days show no clear growth.", title, r.HistoryDays)
	}
	return "Runway unknown: " + r.Reason + "."
}

// findFullPool returns an index of Trends, or -1.
func (r Runway) findFullPool() int {
	return slices.IndexFunc(r.Trends, func(t RunwayTrend) bool { return t.Resource == ResourceStorage && t.State == RunwayExhausted })
}

// needsHosts reports whether CPU or memory runs out within the horizon.
func (r Runway) needsHosts() bool {
	ends := func(t RunwayTrend) bool { return t.Resource != ResourceStorage && t.State == RunwayEnds }
	return r.Extension != nil || r.State == RunwayExhausted && r.findFullPool() < 0 || slices.ContainsFunc(r.Trends, ends)
}

// describeEarliest returns a clause about the range that begins first, or else about the horizon.
func (r Runway) describeEarliest() string {
	near := slices.DeleteFunc(slices.Clone(r.Trends), func(t RunwayTrend) bool { return t.EarliestAt.IsZero() })
	switch {
	case len(near) > 0:
		first := slices.MinFunc(near, func(a, b RunwayTrend) int { return a.EarliestAt.Compare(b.EarliestAt) })
		const format = "%s probably lasts beyond the forecast's %d days, and runs out in %s at the earliest"
		return fmt.Sprintf(format, first.Name(), r.CountDaysAhead(), first.EarliestAt.Format(monthLayout))
	case r.HorizonAt.IsZero():
		return fmt.Sprintf("CPU and memory last for at least %d days", r.CountDaysAhead())
	}
	return "CPU and memory last until at least " + r.HorizonAt.Format(monthLayout)
}

// describeUnclear returns a clause for a runway in which only one resource clearly grows.
func (r Runway) describeUnclear() string {
	var warning string
	for _, t := range r.Trends {
		if !t.EarliestAt.IsZero() {
			warning = fmt.Sprintf("; %s grows, and could run out from %s on", t.Name(), t.EarliestAt.Format(monthLayout))
		}
	}
	return fmt.Sprintf("the growth of %s is unclear after %d days%s", r.nameUnclear(), r.HistoryDays, warning)
}
