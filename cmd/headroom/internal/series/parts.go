package series

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
)

// partNames are columns that may name one CPU of a VM.
var partNames = []string{"cpu", "vcpu", "core", "cpu id", "vcpu id", "cpu number", "processor"}

var partPattern = regexp.MustCompile(`(?i)^(v?cpu[-_ ]?)?\d{1,4}$`)

// cpuCell returns the CPU that a cell names. Spreadsheets and pandas write 1 as 1.0.
func cpuCell(r row, column int) string {
	cell := r.cell(column)
	if whole, fraction, _ := strings.Cut(strings.Replace(cell, ",", ".", 1), "."); strings.Trim(fraction, "0") == "" {
		return whole
	}
	return cell
}

func isAllCPUs(cell string) bool {
	return slices.Contains([]string{"", "-1", "all", "cpu-total", "total", "_total"}, strings.ToLower(cell))
}

// findPart finds the column that says which CPU of a VM a row is about.
func (l *layout) findPart() int {
	if slices.Contains(l.keys, "entity") { // PowerCLI
		return l.findNamed([]string{"instance"})
	}
	for _, name := range partNames {
		if i := l.findNamed([]string{name}); i != none && l.width > 2 && !strings.Contains(l.header[i], "%") && l.namesCPUs(i) {
			return i
		}
	}
	return none
}

// namesCPUs tells the numbers of CPUs from their count and their use.
func (l *layout) namesCPUs(column int) bool {
	hasWord, hasZero := false, false
	for _, r := range l.rows {
		cell := cpuCell(r, column)
		if hasTime(r.cells) && !isAllCPUs(cell) && !partPattern.MatchString(cell) {
			return false
		}
		hasWord, hasZero = hasWord || cell != "" && !isWhole(cell), hasZero || cell == "0"
	}
	hasValues := slices.ContainsFunc(l.listColumns(func(i int) bool { return i != column && l.canHaveValues(i) }),
		func(i int) bool { return judgeName(l.header[i], CPU).meaning != meansOther })
	// No VM has 0 virtual CPUs, but one may use 0 % of them.
	return hasValues && (hasWord || hasZero && (l.keys[column] != "cpu" || slices.Contains(l.keys, "idle") || l.repeatsTimesOfVMs()))
}

func (l *layout) repeatsTimesOfVMs() bool {
	seen := map[[2]string]bool{}
	for _, r := range l.rows {
		seen[[2]string{r.cell(l.vm), l.timeText(r)}] = true
	}
	return len(seen) <= len(l.rows)*3/4
}

// maxPartValues bounds the values of single CPUs, which wait for the end of the input. Each takes 24 bytes.
const maxPartValues = 10_000_000

// cpuParts adds up the values of single CPUs, for the VMs that have no values of all together.
type cpuParts struct {
	ofVM     map[string]*vmParts
	hasTotal map[string]bool
	count    int
}

type vmParts struct {
	first  Value
	values []partValue
}

type partValue struct {
	at     int64 // ns
	cpu    int
	number float64
}

// noteTotal says that a VM's single CPUs are not needed.
func (p *cpuParts) noteTotal(vm string) {
	if p.hasTotal[vm] {
		return
	}
	p.hasTotal[strings.Clone(vm)] = true
	if parts := p.ofVM[vm]; parts != nil {
		p.count -= len(parts.values)
		delete(p.ofVM, vm)
	}
}

func (p *cpuParts) add(v Value, cpu string) error {
	if p.hasTotal[v.Name] || math.IsNaN(v.Number) {
		return nil
	}
	if !partPattern.MatchString(cpu) {
		return nil // a disk or an interface, as PowerCLI lists them beside their sum
	}
	parts := p.ofVM[v.Name]
	if parts == nil {
		v.Name, v.Host = strings.Clone(v.Name), strings.Clone(v.Host)
		parts = &vmParts{first: v}
		p.ofVM[v.Name] = parts
	}
	if p.count++; p.count > maxPartValues || len(p.ofVM) > maxSeries {
		return fmt.Errorf("there are more than %d values of single CPUs, or %d VMs: export the sum for each VM", maxPartValues, maxSeries)
	}
	number := parseDigits(strings.TrimLeft(strings.ToLower(cpu), "vcpu-_ "))
	parts.values = append(parts.values, partValue{v.At.UnixNano(), number, v.Unit.toBase(v.Number) / parts.first.Unit.toBase(1)})
	return nil
}

// emitSums calls use for each VM and time. Cores are added, and shares of each CPU give their mean.
func (p *cpuParts) emitSums(use func(Value) error) error {
	for _, name := range slices.Sorted(maps.Keys(p.ofVM)) {
		values := p.ofVM[name].values
		order := func(a, b partValue) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.cpu, b.cpu)) }
		slices.SortStableFunc(values, order)
		values = slices.CompactFunc(values, func(a, b partValue) bool { return order(a, b) == 0 })
		for len(values) > 0 {
			v, cpus := p.ofVM[name].first, 0
			v.At, v.Number = time.Unix(0, values[0].at).UTC(), 0
			for ; cpus < len(values) && values[cpus].at == values[0].at; cpus++ {
				v.Number += values[cpus].number
			}
			if v.Unit.Kind == Share {
				v.Number, v.VCPUs = v.Number/float64(cpus), float64(cpus)
			}
			if err := use(v); err != nil {
				return err
			}
			values = values[cpus:]
		}
	}
	return nil
}
