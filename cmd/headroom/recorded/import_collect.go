package recorded

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/cmd/headroom/display"
	"headroom/cmd/headroom/series"
	"headroom/internal/names"
	"headroom/internal/units"
)

// importedVM is what is imported of one VM. Values counts the steps of five minutes, and Skipped the
// out-of-range values.
type importedVM struct {
	VM      string    `json:"vm"`
	Name    string    `json:"name"`
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
	Values  int       `json:"values"`
	Skipped int       `json:"skipped"`
	Mean    float64   `json:"mean"`
	history api.ImportedHistory
	// interval is the longest time that one value of the input covers.
	interval time.Duration
}

// historyDemand collects the values of some VMs. Its size is bounded by these and by findMaxAge.
type historyDemand struct {
	vms    []api.VM
	signal history.Signal
	now    time.Time
	// isOnlyVM says that the user has named the one VM in vms, so that a single series of any name is its.
	isOnlyVM bool
	// hasAllHosts is true if vms are those of the whole cluster.
	hasAllHosts bool

	units   series.UnitCheck
	grid    series.Grid
	byName  map[string]*historySeries // as the input has it; nil: no VM of this host
	found   []*historySeries
	others  []string // names that are no VMs of this host
	tooOld  int
	lastOld time.Time
}

// historySeries is what may be the values of a VM. It is sure if it has the VM's name or UUID. Otherwise it
// counts only if it is the only one: "web1.test" may be web1, or another VM.
type historySeries struct {
	tally
	vm     *api.VM
	name   string
	isSure bool
	// statedInterval is the longest that the input has stated for a value, and lacksInterval is true if any value had none.
	statedInterval time.Duration
	lacksInterval  bool
	peaks          map[int64]float64 // by step
}

func (s *historySeries) key() string { return s.vm.ID + " " + s.name }

func newHistoryDemand(vms []api.VM, signal history.Signal, now time.Time) *historyDemand {
	return &historyDemand{vms: vms, signal: signal, now: now, byName: map[string]*historySeries{}}
}

func (p *historyDemand) findVMs(name string) []int {
	if i := slices.IndexFunc(p.vms, func(v api.VM) bool { return name == "'"+v.Name }); i >= 0 { // see formatCSVText
		name = p.vms[i].Name
	}
	if kind, vmid, _ := strings.Cut(name, "/"); (kind == "qemu" || kind == "lxc") && vmid != "" { // an ID of Proxmox VE's API
		if i := slices.IndexFunc(p.vms, func(v api.VM) bool { return v.VMID == vmid }); i >= 0 {
			return []int{i}
		}
	}
	return names.Find(p.vms, name, func(v *api.VM) (string, string) { return v.Name, v.ID })
}

// minCutScope is the length from which libvirt may have cut a VM's name in that of its scope.
const minCutScope = 50

func (p *historyDemand) findSeries(v series.Value) (*historySeries, error) {
	found := p.findVMs(v.Name)
	if v.IsScope {
		found = nil
		for i := range p.vms {
			if scope := series.ScopeName(p.vms[i].Name); scope == v.Name || len(v.Name) >= minCutScope && strings.HasPrefix(scope, v.Name) {
				found = append(found, i)
			}
		}
	}
	switch {
	case len(found) > 1:
		return nil, fmt.Errorf("%q matches both %s and %s: identify the VM by its UUID", v.Name, p.vms[found[0]].Name, p.vms[found[1]].Name)
	case len(found) == 0 && p.isOnlyVM && len(p.found) < 2:
		found = []int{0}
	case len(found) == 0 && v.Name == "":
		return nil, errors.New("the input does not identify the VM: name it with --vm, or choose a column with --vm-column")
	case len(found) == 0:
		p.others = append(p.others, v.Name)
		return nil, nil
	}
	vm := &p.vms[found[0]]
	s := &historySeries{vm: vm, name: v.Name, isSure: v.IsScope || strings.EqualFold(v.Name, vm.Name) || strings.EqualFold(v.Name, vm.ID)}
	if i := slices.IndexFunc(p.found, func(o *historySeries) bool { return o.vm == vm && o.isSure && s.isSure }); i >= 0 {
		return p.found[i], nil
	}
	p.found = append(p.found, s)
	return s, nil
}

var signalUnits = map[string]series.Unit{"cores": series.OneCore, "MiB": series.MiB, "bytes/s": series.Rate}

// The most bytes/s that a VM transfers over minutes: about what one core can copy, and a link of 400 Gbit/s.
const (
	maxRatePerVCPU = 4e9
	maxRate        = 50e9
)

// limitOf returns the most that a VM can have of the signal. QEMU's own threads and memory come on top
// of the guest's.
func (p *historyDemand) limitOf(vm *api.VM) (limit float64, why string) {
	switch unit := p.signal.Unit(); {
	case unit == "cores":
		return 1.1*float64(vm.VCPUs) + 0.1, fmt.Sprintf("the VM has %d vCPUs", vm.VCPUs)
	case unit == "MiB" && vm.MemoryMiB > 0:
		return 2*vm.MemoryMiB + 1024, "the VM has " + units.FormatSize(vm.MemoryMiB)
	case unit == "bytes/s":
		limit = min(maxRate, maxRatePerVCPU*float64(max(1, vm.VCPUs)))
		return limit, fmt.Sprintf("a VM with %d vCPUs sustains at most %.0f GB/s", vm.VCPUs, limit/1e9)
	}
	return 1e12, "that is implausible for any VM"
}

// add adds a value. It leaves out what is too old or cannot be, and other VMs.
func (p *historyDemand) add(v series.Value) error {
	s, known := p.byName[v.Name]
	if !known {
		var err error
		if s, err = p.findSeries(v); err != nil {
			return err
		}
		p.byName[v.Name] = s
	}
	switch {
	case s == nil || math.IsNaN(v.Number):
		return nil
	case v.At.After(p.now):
		return fmt.Errorf("%s is in the future: if the file uses local time, set --timezone", v.At.Format(time.RFC3339))
	case v.At.Before(p.now.Add(-p.findMaxAge())):
		if p.tooOld++; v.At.After(p.lastOld) {
			p.lastOld = v.At
		}
		return nil
	}
	number, err := v.In(signalUnits[p.signal.Unit()], cmp.Or(v.VCPUs, float64(s.vm.VCPUs)))
	if err != nil {
		return fmt.Errorf("--signal %s: %w", p.signal, err)
	}
	limit, _ := p.limitOf(s.vm)
	if !s.admitValue(v, number, limit) {
		return nil
	}
	if signalResources[p.signal] == series.CPU {
		p.units.Add(v, float64(s.vm.VCPUs))
	}
	s.statedInterval = max(s.statedInterval, v.Interval)
	s.lacksInterval = s.lacksInterval || v.Interval == 0
	steps := p.countCoveredSteps(v)
	if v.Peak > v.Number && v.Number > 0 {
		s.addPeak(v.At, steps, min(limit, number*v.Peak/v.Number))
	}
	for step := range steps {
		if err := p.grid.Add(s.key(), v.At.Add(time.Duration(step)*series.Step), number); err != nil {
			return err
		}
	}
	return nil
}

func (p *historyDemand) findMaxAge() time.Duration {
	if signalResources[p.signal] == series.CPU {
		return maxCPUImport
	}
	return maxImport
}

// countCoveredSteps returns how many steps of a value's stated interval have begun, and 1 if it has none.
func (p *historyDemand) countCoveredSteps(v series.Value) int64 {
	begun := int64(p.now.Sub(v.At)/series.Step) + 1
	return max(1, min(begun, int64(v.Interval/series.Step)))
}

// addPeak gives the peak of an interval to one of its steps. The true one is not known. If all VMs used the same
// step, or all steps, their peaks would seem to be correlated.
func (s *historySeries) addPeak(from time.Time, steps int64, peak float64) {
	hash := crc32.ChecksumIEEE(fmt.Append(nil, s.vm.ID, from.Unix()))
	step := series.StepOf(from) + int64(hash)%steps
	if s.peaks == nil {
		s.peaks = map[int64]float64{}
	}
	s.peaks[step] = max(s.peaks[step], peak)
}

// listPeaks returns the peaks of the steps from first to before end, or nil if there are none.
func (s *historySeries) listPeaks(first, end int64) []*float64 {
	if len(s.peaks) == 0 {
		return nil
	}
	list := make([]*float64, end-first)
	for i := range list {
		if peak, ok := s.peaks[first+int64(i)]; ok {
			list[i] = &peak
		}
	}
	return list
}

// chooseSeries returns the series of a VM, or nil.
func (p *historyDemand) chooseSeries(vm *api.VM) (*historySeries, error) {
	all := slices.DeleteFunc(slices.Clone(p.found), func(s *historySeries) bool { return s.vm != vm })
	i := slices.IndexFunc(all, func(s *historySeries) bool { return s.isSure })
	switch {
	case len(all) == 0:
		return nil, nil
	case i < 0 && len(all) > 1:
		return nil, fmt.Errorf("no series is named %[3]s, and both %[1]q and %[2]q could belong to it: rename one, or choose one with --column",
			all[0].name, all[1].name, vm.Name)
	}
	chosen := all[max(i, 0)]
	for _, s := range all {
		if s != chosen {
			p.others = append(p.others, s.name)
		}
	}
	return chosen, nil
}

// list returns what was collected, sorted by name, and sentences about what was left out.
func (p *historyDemand) list() (out []importedVM, notes []string, err error) {
	for i := range p.vms {
		vm := &p.vms[i]
		s, err := p.chooseSeries(vm)
		if err != nil {
			return nil, nil, err
		}
		if s == nil || s.all == 0 {
			continue
		}
		_, why := p.limitOf(vm)
		if s.hasWrongUnit() {
			return nil, nil, fmt.Errorf("%d of %d values for %s are out of range as %s, such as %s: %s; %s",
				s.impossible, s.all, vm.Name, p.signal.Unit(), s.example, why, s.adviseUnit())
		}
		if s.impossible > 0 {
			notes = append(notes, fmt.Sprintf("Out-of-range values for %s skipped: %d, such as %s; %s.", vm.Name, s.impossible, s.example, why))
		}
		if !s.isSure && s.name != "" {
			notes = append(notes, fmt.Sprintf("%q was matched to %s.", s.name, vm.Name))
		}
		out = append(out, p.newImportedVM(s))
	}
	slices.SortFunc(out, func(a, b importedVM) int { return strings.Compare(a.Name, b.Name) })
	if len(out) == 0 {
		return nil, nil, p.errNothing()
	}
	notes = append(notes, describeIntervals(out)...)
	if p.tooOld > 0 {
		notes = append(notes, fmt.Sprintf("Values older than %.0f days skipped: %d.", p.findMaxAge().Hours()/24, p.tooOld))
	}
	unitNotes, err := p.units.Result()
	if err != nil {
		return nil, nil, err
	}
	return out, append(notes, unitNotes...), nil
}

func (p *historyDemand) newImportedVM(s *historySeries) importedVM {
	first, end := p.grid.Span(s.key())
	means, interval := p.grid.Means(s.key(), first, end), s.statedInterval
	if s.lacksInterval {
		means, interval = series.CoverIntervals(means)
	}
	end = min(first+int64(len(means)), series.StepOf(p.now)+1)
	out := importedVM{VM: s.vm.ID, Name: s.vm.Name, From: series.TimeOf(first), To: series.TimeOf(end), Skipped: s.impossible, interval: interval,
		history: api.ImportedHistory{Signal: p.signal.String(), From: series.TimeOf(first), Means: make([]*float64, end-first)}}
	out.history.Peaks = s.listPeaks(first, end)
	for i := range out.history.Means {
		if !math.IsNaN(means[i]) {
			out.history.Means[i] = &means[i]
			out.Values, out.Mean = out.Values+1, out.Mean+means[i]
		}
	}
	out.Mean /= float64(out.Values)
	return out
}

// maxPatternInterval is the coarsest resolution that still shows a working day.
const maxPatternInterval = 3 * time.Hour

func describeIntervals(list []importedVM) []string {
	coarsest := slices.MaxFunc(list, func(a, b importedVM) int { return cmp.Compare(a.interval, b.interval) })
	longest := coarsest.interval
	switch covers := "value covers up to " + display.RoughDuration(longest.Seconds()); {
	case longest > maxPatternInterval:
		return []string{"Warning: each " + covers + ", which is too coarse for daily patterns."}
	case longest > series.Step && coarsest.history.Peaks != nil:
		return []string{"Each " + covers + " from its timestamp on."}
	case longest > series.Step:
		return []string{"Each " + covers + " from its timestamp on, so shorter peaks are missing."}
	}
	return nil
}

func (p *historyDemand) describeScope() string {
	if p.hasAllHosts {
		return "any host"
	}
	return "this host"
}

func (p *historyDemand) errNothing() error {
	scope := p.describeScope()
	switch {
	case p.tooOld > 0:
		return fmt.Errorf("the history keeps %.0f days, but the newest value for %s's VMs is from %s",
			p.findMaxAge().Hours()/24, scope, p.lastOld.Format(time.DateOnly))
	case len(p.found) > 0:
		return fmt.Errorf("all values for %s's VMs are missing", scope)
	case len(p.others) == 1:
		return fmt.Errorf("no series matches a VM on %s; found only %s: assign it to a VM with --vm", scope, p.describeOthers())
	case len(p.others) > 1:
		return fmt.Errorf("no series matches a VM on %s; found %s", scope, p.describeOthers())
	}
	return fmt.Errorf("no series matches a VM on %s: the query returned nothing", scope)
}

// describeOthers lists some of the VMs that are not on this host.
func (p *historyDemand) describeOthers() string {
	return listFew(slices.Sorted(slices.Values(p.others)))
}

// listFew is names.ListFew for a terminal.
func listFew(list []string) string { return display.Printable(names.ListFew(list)) }
