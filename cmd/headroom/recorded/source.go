package recorded

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // a minimal system has no time zones

	"github.com/spf13/pflag"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/series"
	"headroom/internal/names"
)

// tableHelp is part of the help of each command that reads a table.
const tableHelp = `FILE is a table with one row per sample or one column per VM, as exported by Grafana,
Excel, Zabbix, InfluxDB, vCenter, sadf or dstat, or JSON from Proxmox VE, Prometheus
and others. "-" reads standard input. The command first prints which columns it used
and ignored. If the file is ambiguous, it stops and names the flag to set.`

// filesHelp is part of the help of each command that reads several files.
const filesHelp = `You can pass several files or a directory. If a file does not identify its VM, the
file name is used, such as web1 for web1.json.`

// cpuWords are names of columns with the CPU use of VMs.
var cpuWords = []string{"cores", "cpu", "demand"}

// signalWords are the names of columns that have a signal.
var signalWords = map[history.Signal][]string{
	history.CPUUsed: cpuWords, history.CPUDemand: cpuWords, history.Memory: {"memory", "mem"}, history.RSS: {"rss", "mem", "memory"},
	history.DiskRead: {"diskread"}, history.DiskWrite: {"diskwrite"}, history.NetRx: {"netin", "rx"}, history.NetTx: {"netout", "tx"},
}

// signalResources says what the values of a signal must be about. For the other signals any will do.
var signalResources = map[history.Signal]series.Resource{
	history.CPUUsed: series.CPU, history.CPUDemand: series.CPU, history.Memory: series.Memory, history.RSS: series.Memory,
	history.DiskRead: series.Disk, history.DiskWrite: series.Disk, history.NetRx: series.Network, history.NetTx: series.Network,
}

// signalMetrics has the column of each signal in `headroom history --csv`.
var signalMetrics = map[history.Signal]api.Metric{
	history.CPUUsed: api.MetricCPU, history.CPUDemand: api.MetricCPU,
	history.Memory: api.MetricMemoryUsed, history.RSS: api.MetricMemoryResident,
	history.DiskRead: api.MetricDiskRead, history.DiskWrite: api.MetricDiskWrite, history.NetRx: api.MetricNetRx, history.NetTx: api.MetricNetTx,
	history.DiskIOPS: api.MetricDiskIOPS, history.DiskLatency: api.MetricDiskLatency,
	history.LostCPU: api.MetricLostCPU, history.LostMemory: api.MetricLostMemory,
	history.LostDisk: api.MetricLostDisk, history.LostNetwork: api.MetricLostNetwork,
}

// selectSignal makes the reader look for a signal. All commands use it, so that they choose the same columns.
func selectSignal(o *series.Options, signal history.Signal) {
	o.Words = append([]string{strings.ReplaceAll(signal.String(), "_", " ")}, signalWords[signal]...)
	o.Resource = signalResources[signal]
	o.OwnColumn = string(signalMetrics[signal])
}

// addTableFlags adds the flags that resolve ambiguities in a file.
func addTableFlags(f *pflag.FlagSet, o *series.Options) {
	f.StringVar(&o.Column, "column", "", "`name` or number of the value column, or name of a metric")
	f.StringVar(&o.TimeColumn, "time-column", "", "`name` or number of the timestamp column")
	f.StringVar(&o.VMColumn, "vm-column", "", "`name` or number of the VM column, or name of the VM label")
	f.Func("unit", "`unit` of values that have none: "+series.UnitsHelp, func(text string) (err error) {
		o.Unit, err = series.ParseUnit(text)
		return err
	})
	f.Func("timezone", "time `zone` of timestamps that have none, such as Europe/Berlin, +01:00 or local (default UTC)", func(text string) (err error) {
		o.Zone, err = parseZone(text)
		return err
	})
	f.Func("encoding", "`name` of the file's encoding, such as windows-1252 (default UTF-8)", func(text string) (err error) {
		o.Encoding, err = series.ParseEncoding(text)
		return err
	})
	f.Func("date", "`day` of the first row if timestamps lack the date or year, such as 2026-12-01", func(text string) (err error) {
		if o.Date, err = time.Parse(time.DateOnly, text); err != nil {
			return fmt.Errorf("use the format %s", time.Now().Format(time.DateOnly))
		}
		return nil
	})
	addChoice(f, &o.DateOrder, "date-order", "`order` of dates such as 01/02/2026", series.DayFirst, series.MonthFirst)
	addChoice(f, &o.Decimal, "decimal", "decimal `mark` of numbers such as 1,234", series.DecimalPoint, series.DecimalComma)
}

// addChoice adds a flag that takes one of some words.
func addChoice(f *pflag.FlagSet, to *string, name, usage string, words ...string) {
	f.Func(name, usage+": "+names.Choices(words), func(text string) error {
		if *to = strings.ToLower(text); !slices.Contains(words, *to) {
			return fmt.Errorf("give %s", names.Choices(words))
		}
		return nil
	})
}

func parseZone(text string) (*time.Location, error) {
	switch strings.ToLower(text) {
	case "local":
		return time.Local, nil
	case "utc", "z":
		return time.UTC, nil
	}
	for _, layout := range []string{"-07:00", "-0700", "-07"} {
		if at, err := time.Parse(layout, strings.TrimPrefix(text, "UTC")); err == nil {
			_, offset := at.Zone()
			return time.FixedZone(text, offset), nil
		}
	}
	zone, err := time.LoadLocation(text)
	if err != nil {
		return nil, fmt.Errorf("%w: use a zone such as Europe/Berlin, +01:00 or local", err)
	}
	return zone, nil
}

const (
	defaultImport = 21 * 24 * time.Hour  // as much as forecasts learn from
	maxImport     = 90 * 24 * time.Hour  // as much as the history keeps
	maxCPUImport  = 365 * 24 * time.Hour // as much as the runway uses
)

// demandSource has the flags of a command that reads the demand of VMs from a file or from Prometheus.
type demandSource struct {
	table      series.Options
	prometheus series.Prometheus
	since      time.Duration
}

func (s *demandSource) addFlags(f *pflag.FlagSet) {
	addTableFlags(f, &s.table)
	f.StringVar(&s.table.HostColumn, "host-column", "", "`name` or number of the column with each VM's host, or name of that label")
	f.StringVar(&s.prometheus.URL, "prometheus", "", "`URL` of a Prometheus server")
	f.StringVar(&s.prometheus.Query, "query", "libvirt",
		"`expression` that returns one series per VM, or a preset: libvirt, cadvisor, incus or proxmox")
	f.StringVar(&s.prometheus.TokenFile, "prometheus-token-file", "", "`file` with a bearer token for Prometheus")
	f.StringVar(&s.prometheus.CAFile, "prometheus-ca", "", "`file` with the CA that signed Prometheus' certificate")
	cli.AddDuration(f, &s.since, "since", defaultImport, "how far back to query; files are always read in full")
}

func (s *demandSource) checkFlags(args []string, maxSince time.Duration) error {
	switch {
	case len(args) > 0 && s.prometheus.URL != "":
		return fmt.Errorf("%w: specify FILE or --prometheus URL, not both", cli.ErrUsage)
	case s.since <= 0 || s.since > maxSince:
		return fmt.Errorf("%w: --since must be a duration of up to %.0f days, such as 21d", cli.ErrUsage, maxSince.Hours()/24)
	}
	return nil
}

// read calls use for each value of the files that args name, or else of Prometheus.
func (s *demandSource) read(ctx context.Context, args []string, now time.Time, use func(series.Value) error) ([]string, error) {
	if len(args) == 0 {
		p := s.prometheus
		p.Label, p.HostLabel, p.Unit = s.table.VMColumn, s.table.HostColumn, s.table.Unit
		return p.Read(ctx, now, s.since, use)
	}
	return readTables(args, s.table, func(v series.Value) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return use(v)
	})
}

// maxPercent is the highest plausible usage of a VM's vCPUs. QEMU's own threads add to the guest's 100 %.
const maxPercent = 110

// tally counts the out-of-range values of a VM.
type tally struct {
	all, impossible, farOff int
	example                 string
	exceedsAllVCPUs         bool // a percentage is above maxPercent
}

// admitValue counts a value, and reports whether it is between 0 and limit.
func (t *tally) admitValue(v series.Value, number, limit float64) bool {
	if t.all++; number >= 0 && number <= limit {
		return true
	}
	t.impossible++
	// Resizing a VM can put its old values in cores out of range, but not its percentages.
	exceedsAllVCPUs := v.Unit == series.Percent && v.Number > maxPercent
	t.exceedsAllVCPUs = t.exceedsAllVCPUs || exceedsAllVCPUs
	if exceedsAllVCPUs || number > 3*limit {
		t.farOff++
	}
	if t.example == "" {
		t.example = fmt.Sprintf("%.10g at %s", number, v.At.Format(time.RFC3339))
		if v.Line > 0 {
			t.example = fmt.Sprintf("%.10g in line %d", number, v.Line)
		}
	}
	return false
}

// hasWrongUnit reports whether too many values are out of range to be isolated errors.
func (t *tally) hasWrongUnit() bool {
	return 2*t.impossible > t.all || t.farOff > 2 && 20*t.farOff > t.all
}

// adviseUnit returns the remedy for values in the wrong unit.
func (t *tally) adviseUnit() string {
	if t.exceedsAllVCPUs {
		return "use --unit percent-of-core if 100 % means one core, or divide the values by 100 if they are hundredths of a percent"
	}
	return "set the unit with --unit"
}
