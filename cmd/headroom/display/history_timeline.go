package display

import (
	"cmp"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
)

// MetricStyle says how a metric is shown.
type MetricStyle struct {
	// Chart is the title of the chart that it shares with other metrics, and Label its name there.
	Chart, Label string
	Column       string
	Format       func(float64) string
}

// The charts of the resources, and of the time lost to them.
const (
	ChartCPU     = "CPU (cores)"
	ChartMemory  = "Memory"
	ChartDisk    = "Disk"
	ChartNetwork = "Network"
	ChartLoss    = "Time lost to contention"
)

var metricStyles = map[api.Metric]MetricStyle{
	api.MetricCPU:             {ChartCPU, "used", "CPU(cores)", units.FormatCores},
	api.MetricHostCPU:         {ChartCPU, "used by the host itself", "HOST-CPU(cores)", units.FormatCores},
	api.MetricCPUWait:         {"CPU wait (cores)", "waiting for a CPU", "WAIT(cores)", units.FormatCores},
	api.MetricMemoryUsed:      {ChartMemory, "used by the guest", "GUEST-MEMORY", units.FormatSize[float64]},
	api.MetricMemoryResident:  {ChartMemory, "resident", "RESIDENT", units.FormatSize[float64]},
	api.MetricMemoryAllocated: {ChartMemory, "allocated", "ALLOCATED", units.FormatSize[float64]},
	api.MetricDiskRead:        {ChartDisk, "read", "DISK-READ", units.FormatRate},
	api.MetricDiskWrite:       {ChartDisk, "written", "DISK-WRITE", units.FormatRate},
	api.MetricNetRx:           {ChartNetwork, "received", "NET-RX", units.FormatRate},
	api.MetricNetTx:           {ChartNetwork, "sent", "NET-TX", units.FormatRate},
	api.MetricDiskIOPS:        {"Disk requests (IOPS)", "requests", "IOPS", IOPS},
	api.MetricDiskLatency:     {"Disk latency", "latency", "LATENCY", formatLatency},
	api.MetricLostCPU:         {ChartLoss, "CPU", "LOST-CPU", lossShare},
	api.MetricLostMemory:      {ChartLoss, "memory", "LOST-MEMORY", lossShare},
	api.MetricLostDisk:        {ChartLoss, "disk", "LOST-DISK", lossShare},
	api.MetricLostNetwork:     {ChartLoss, "network", "LOST-NETWORK", lossShare},
}

// WithoutEmptyLosses returns a timeline without the resources to which no time was lost.
func WithoutEmptyLosses(t *api.Timeline) *api.Timeline {
	const leastShown = 0.001
	shown := *t
	shown.Series = slices.DeleteFunc(slices.Clone(t.Series), func(s api.Series) bool {
		return StyleOf(s.Metric).Chart == ChartLoss && !slices.ContainsFunc(s.Mean, func(share float64) bool { return share >= leastShown })
	})
	return &shown
}

// StyleOf returns the style of a metric, also of one that a later release has added.
func StyleOf(m api.Metric) MetricStyle {
	if style, ok := metricStyles[m]; ok {
		return style
	}
	return MetricStyle{string(m), string(m), string(m), units.FormatCores}
}

// StyleIn is StyleOf for the values of a timeline. The loss of a host is a sum over its VMs, and so no share.
func StyleIn(t *api.Timeline, m api.Metric) MetricStyle {
	style := StyleOf(m)
	if t.IsHost && style.Chart == ChartLoss {
		style.Chart += " (VM-seconds per second)"
		style.Column += "(VM-s/s)"
		style.Format = units.FormatCores
	}
	return style
}

// maxSteps limits the rows of a timeline whose step is implausible.
const maxSteps = 10_000

// ListSteps returns a segment for each step of a timeline.
func ListSteps(t *api.Timeline) (steps []api.Segment) {
	length := time.Duration(t.StepS * float64(time.Second))
	for _, s := range t.Segments {
		for at := s.From; at.Before(s.To) && len(steps) < maxSteps; at = at.Add(length) {
			steps = append(steps, api.Segment{From: at, To: at.Add(length), Origin: s.Origin, Host: s.Host})
		}
	}
	return steps
}

// NameOrigin returns the host that has measured a segment, or else what its data is.
func NameOrigin(s api.Segment) string {
	switch s.Origin {
	case api.OriginMeasured:
		return s.Host
	case api.OriginImported:
		return "(imported)"
	}
	return "(no data)"
}

var pastMigrationColumns = Columns[api.PastMigration]{
	{
		Head:    "VM",
		Cell:    func(m api.PastMigration) string { return m.VMName },
		Subject: func(m api.PastMigration) Subject { return Subject{VM: m.VM} },
	},
	{Head: "Time", Cell: func(m api.PastMigration) string { return Minute(m.Started) }},
	{Head: "From", Cell: func(m api.PastMigration) string { return m.From }},
	{Head: "To", Cell: func(m api.PastMigration) string { return m.To }},
	{Head: "Cause", Cell: func(m api.PastMigration) string { return describeMigrationCause(&m) }},
}

// TabulateMigrations lists migrations in the given order.
func TabulateMigrations(migrations []api.PastMigration, gaps Gaps) Table {
	return pastMigrationColumns.Tabulate(migrations, gaps).WithTitle("Migrations")
}

func describeMigrationCause(m *api.PastMigration) string {
	cause := NamePurpose(m.Purpose)
	if m.ByOperator && m.DecisionID != "" {
		cause += " (advice applied)"
	}
	if m.Failed {
		cause += " (not completed)"
	}
	if m.Why != "" {
		cause += ": " + m.Why
	}
	return cause
}

var purposeNames = map[api.Purpose]string{
	"": "unrecorded cause", "manual": "operator's request", "return": "return after a drain", "sleep": "power saving",
	"follow": "affinity group", "rule": "placement rule", "memory": "memory shortage", "make-room": "freeing capacity",
	"space":      "storage space",
	"preference": "restoring a preference",
	"balance":    "load balancing",
}

// NamePurpose returns the cause of a migration in an administrator's words.
func NamePurpose(p api.Purpose) string { return cmp.Or(purposeNames[p], string(p)) }
