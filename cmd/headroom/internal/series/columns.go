package series

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"headroom/agent/names"
)

// The names by which columns are known, as normalizeHeader returns them. Earlier ones count first.
var (
	timeNames = []string{"time", "timestamp", "time stamp", "datetime", "date time", "clock", "date", "ts", "epoch", "unix time",
		"zeit", "zeitstempel", "zeitpunkt", "datum", "uhrzeit", "heure", "fecha"}
	vmNames = []string{"vm", "vm name", "vmname", "domain", "domain name", "entity", "guest", "virtual machine", "series", "uuid",
		"name", "vmid", "vm id", "hostname", "host", "server", "instance", "itemid"}
	hostNames   = []string{"hypervisor", "vmhost", "node", "host", "hostname"}
	vcpuNames   = []string{"vcpus", "vcpu", "maxcpu", "numcpu"}
	memoryNames = []string{"maxmem", "memory", "memorymb", "memorygb"}
	metricNames = []string{"metricid", "field", "metric", "key"}
	valueNames  = []string{"value", "value avg", "wert", "mean", "avg", "average"}
	totalNames  = []string{"total", "sum", "grand total", "summe", "gesamt", "gesamtergebnis"}
	// otherNames are columns of numbers that are never values.
	otherNames = []string{"table", "result", "ns", "interval", "intervalsecs", "id", "index", "unnamed: 0", "itemid", "vmid", "start", "stop", "num"}
	// otherTextNames are columns of text that never name VMs.
	otherTextNames = []string{"unit", "units", "measurement", "field", "metricid",
		"remark", "remarks", "comment", "comments", "note", "notes", "bemerkung", "kommentar"}
	// measures are words that say what a column measures, and so name no VM.
	measures = []string{"cpu", "cores", "demand", "usage", "used", "utilization", "util", "load", "auslastung", "mem", "memory", "ram", "rss",
		"net", "netin", "netout", "rx", "tx", "disk", "diskread", "diskwrite", "read", "write", "value"}
)

var wordSeparators = strings.NewReplacer("_", " ", "-", " ", ".", " ", "/", " ")

// normalizeHeader returns the name of a column in lower case and without its unit.
func normalizeHeader(header string) string {
	name, _ := splitUnit(header)
	return strings.Join(strings.Fields(strings.ToLower(wordSeparators.Replace(cmp.Or(name, header)))), " ")
}

func isMeasure(header string) bool {
	words := strings.Fields(strings.ToLower(wordSeparators.Replace(header)))
	return len(words) > 0 && !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(measures, w) })
}

// rankTimeName returns how well a header names a column of times, from 0, or none.
func rankTimeName(header string) int {
	header, _, _ = strings.Cut(header, "(")
	header, _, _ = strings.Cut(header, "[")
	return slices.Index(timeNames, normalizeHeader(header))
}

// layout says what each column of a table is. A column that it does not have is none.
type layout struct {
	*head
	width int
	keys  []string // the normalized header; empty if there is none

	time, timeOfDay int // if a table has date and time apart, time is the date
	isSerial        bool
	vm, host        int
	vcpus, memory   int
	memoryUnit      Unit
	unitColumn      int
	metric          int
	wantedMetric    string
	part            int // names one CPU of the VM, or all
	values          []valueColumn
	groups          *virtTop
}

// valueColumn is a column with values. series names them if no column does.
type valueColumn struct {
	index  int
	series string
	unit   Unit
}

func newLayout(h *head, o *Options) (*layout, error) {
	l := &layout{head: h, width: len(h.header), timeOfDay: none, part: none}
	if h.header == nil {
		l.width = len(h.rows[0].cells)
	}
	if l.width > maxSeries {
		return nil, fmt.Errorf("it has more than %d columns", maxSeries)
	}
	for _, name := range h.header {
		l.keys = append(l.keys, normalizeHeader(name))
	}
	if err := l.findTime(o); err != nil {
		return nil, err
	}
	if l.groups = findVirtTop(h.header); l.groups != nil {
		return l, nil
	}
	if err := l.findVM(o); err != nil {
		return nil, err
	}
	l.host, l.vcpus, l.metric = l.findText(hostNames), l.findNamed(vcpuNames), l.findText(metricNames)
	l.unitColumn = l.findText([]string{"unit", "units"})
	l.findMemory()
	if slices.Contains(l.keys, "entity") { // PowerCLI
		l.part = l.findNamed([]string{"instance"})
	} else if slices.Contains(h.header, "%idle") { // sadf
		l.part = slices.Index(h.header, "CPU")
	}
	return l, l.findValues(o)
}

// findNamed returns the column with the first of some names, unless it is that of times or VMs.
func (l *layout) findNamed(known []string) int {
	for _, name := range known {
		if i := slices.Index(l.keys, name); i >= 0 && i != l.time && i != l.vm {
			return i
		}
	}
	return none
}

// findText is findNamed for a column of text. One of numbers may be that of a VM with such a name.
func (l *layout) findText(known []string) int {
	if i := l.findNamed(known); i != none && l.isText(i) {
		return i
	}
	return none
}

// findGiven returns the column that a flag names, by its header or its number from 1.
func (l *layout) findGiven(flag, given string) (int, error) {
	for _, matches := range []func(string) bool{
		func(h string) bool { return h == given },
		func(h string) bool { return strings.EqualFold(h, given) },
		func(h string) bool { return strings.EqualFold(seriesName(h), given) },
	} {
		if i := slices.IndexFunc(l.header, matches); i >= 0 {
			return i, nil
		}
	}
	if n, err := strconv.Atoi(given); err == nil && n >= 1 && n <= l.width {
		return n - 1, nil
	}
	if l.header == nil {
		return none, fmt.Errorf("%s %.60q: %s %d is no header: give the column's number, from 1 to %d", flag, given, l.place, l.rows[0].line, l.width)
	}
	return none, fmt.Errorf("%s %.60q: there is no such column, only %s%s", flag, given, listSome(l.header), names.Suggest(given, l.header))
}

// mostCellsAre reports whether at least half of the first cells of a column are as wanted. Missing ones do not count.
func (l *layout) mostCellsAre(column int, is func(string) bool) bool {
	yes, all := 0, 0
	for _, r := range l.rows {
		if c := r.cell(column); !isMissing(c) && all < 40 {
			if all++; is(c) {
				yes++
			}
		}
	}
	return yes > 0 && 2*yes >= all
}

func (l *layout) listColumns(is func(column int) bool) (out []int) {
	for i := range l.width {
		if is(i) {
			out = append(out, i)
		}
	}
	return out
}

func isTimeOfDay(cell string) bool {
	s, ok := parseSpelled(cell)
	return ok && s.year == 0
}

func (l *layout) findTime(o *Options) (err error) {
	l.time, l.vm = none, none
	for i, name := range l.header {
		if rank := rankTimeName(name); rank != none && (l.time == none || rank < rankTimeName(l.header[l.time])) {
			l.time = i
		}
	}
	if o.TimeColumn != "" {
		if l.time, err = l.findGiven("--time-column", o.TimeColumn); err != nil {
			return err
		}
	}
	dates := l.listColumns(func(i int) bool { return l.mostCellsAre(i, isDate) })
	if l.time == none {
		numbers := l.listColumns(func(i int) bool { return l.mostCellsAre(i, isRecentNumber) })
		l.time = slices.Concat(dates, numbers, []int{0})[0]
		if len(dates) == 1 && len(numbers) > 0 && l.isSameTime(dates[0], numbers[0]) {
			l.time = numbers[0] // as Zabbix prints it; the number needs no zone
		}
	}
	clocks := slices.DeleteFunc(slices.Clone(dates), func(i int) bool { return !l.mostCellsAre(i, isTimeOfDay) })
	days := slices.DeleteFunc(dates, func(i int) bool { return l.mostCellsAre(i, func(c string) bool { return strings.Contains(c, ":") }) })
	if len(clocks) > 0 && len(days) > 0 && (l.time == clocks[0] || l.time == days[0]) {
		l.time, l.timeOfDay = days[0], clocks[0]
	}
	if hasDay := slices.Contains(l.keys, "date") || slices.Contains(l.keys, "datum"); hasDay && l.timeOfDay == none && o.TimeColumn == "" {
		isPart := func(c string) bool { n, ok := readTimeNumber(c); return ok && n <= 24 }
		if l.mostCellsAre(l.time, isPart) || slices.Contains(l.keys, "hour") && len(days) > 0 && l.time == days[0] {
			return errors.New("the time of day is a number in a column of its own: write it as 03:00, or choose a column with --time-column")
		}
	}
	l.isSerial = l.mostCellsAre(l.time, isSerial) &&
		slices.ContainsFunc(l.rows, func(r row) bool { return isSerial(r.cell(l.time)) && !isWhole(r.cell(l.time)) })
	return nil
}

// isSameTime reports whether two columns have the same time in the first row, but for a zone.
func (l *layout) isSameTime(a, b int) bool {
	c := newClock(&Options{DateOrder: DayFirst}, false)
	first, errFirst := c.readTime(l.rows[0].cell(a))
	second, errSecond := c.readTime(l.rows[0].cell(b))
	return errFirst == nil && errSecond == nil && first.Sub(second).Abs().Hours() <= 14
}

func (l *layout) timeText(r row) string {
	if l.timeOfDay == none {
		return r.cell(l.time)
	}
	return r.cell(l.time) + " " + r.cell(l.timeOfDay)
}

// isHeader reports whether a row repeats the header, as in files that were joined.
func (l *layout) isHeader(cells []string) bool { return slices.Equal(cells, l.header) }

func (l *layout) isText(column int) bool {
	return column != l.time && !l.mostCellsAre(column, isNumber) && l.mostCellsAre(column, func(c string) bool { return !isDate(c) })
}

func (l *layout) findVM(o *Options) (err error) {
	if o.VMColumn != "" {
		l.vm, err = l.findGiven("--vm-column", o.VMColumn)
		return err
	}
	for _, name := range vmNames {
		// A VM may be called "server", and have a column of its own.
		mayBeNumber := strings.HasPrefix(name, "vm") || name == "itemid" || name == "domain" || name == "entity"
		if i := l.findNamed([]string{name}); i != none && (l.isText(i) || mayBeNumber && l.mostCellsAre(i, isWhole) && l.width > 2) {
			l.vm = i
			return nil
		}
	}
	texts := l.listColumns(func(i int) bool {
		key := row{cells: l.keys}.cell(i)
		return l.isText(i) && !l.isComment(i) && !slices.Contains(slices.Concat(otherNames, hostNames, otherTextNames), key)
	})
	switch {
	case l.width == 2:
	case l.width == 3 && l.time == 0 && o.IsVM != nil && l.mostCellsAre(1, isWhole) && !o.IsVM(row{cells: l.header}.cell(1)) &&
		slices.ContainsFunc(l.rows, func(r row) bool { return o.IsVM(r.cell(1)) }):
		l.vm = 1
	case len(texts) == 0, o.EachColumn && texts[0] > 1 && !l.hasRepeatedTimes():
	case len(texts) == 1, l.width == 3:
		l.vm = texts[0]
	default:
		return fmt.Errorf("each of %s may name the VMs: choose one with --vm-column", l.listNames(texts))
	}
	return nil
}

// isComment reports whether a column of text is empty in some rows, which one of VMs is not.
func (l *layout) isComment(column int) bool {
	return slices.ContainsFunc(l.rows, func(r row) bool { return r.cell(column) == "" && hasTime(r.cells) })
}

func (l *layout) hasRepeatedTimes() bool {
	seen := map[string]bool{}
	for _, r := range l.rows {
		seen[l.timeText(r)] = true
	}
	return len(seen) < len(l.rows)*3/4
}

func (l *layout) isProxmox() bool {
	return slices.Contains(l.keys, "maxcpu") && slices.Contains(l.keys, "maxmem")
}

// findMemory finds the column with the size of the VM, if its unit is known.
func (l *layout) findMemory() {
	if l.memory = l.findNamed(memoryNames); l.memory == none {
		return
	}
	_, l.memoryUnit = splitUnit(l.header[l.memory])
	if unit, ok := map[string]string{"maxmem": "B", "memorymb": "MiB", "memorygb": "GiB"}[l.keys[l.memory]]; ok {
		l.memoryUnit, _ = findUnit(unit)
	}
	if l.memoryUnit.Kind != Bytes {
		l.memory = none
	}
}

// canHaveValues reports whether a column has numbers that are not known to be something else.
func (l *layout) canHaveValues(i int) bool {
	if slices.Contains([]int{l.time, l.timeOfDay, l.vm, l.host, l.vcpus, l.part, l.unitColumn, l.metric}, i) {
		return false
	}
	isEmpty := !l.mostCellsAre(i, func(string) bool { return true })
	if l.header == nil {
		return !l.isText(i) && !l.mostCellsAre(i, isDate) && (!isEmpty || i < l.width-1)
	}
	key := l.keys[i]
	// In a table with a column for each VM, one may be called "index". Columns that count rows come first.
	isOther := slices.Contains(otherNames, key) && (l.vm != none || i < l.time || strings.HasPrefix(key, "interval"))
	isTotal := slices.Contains(totalNames, key) && l.width > 3
	return key != "" && !isOther && !isTotal && rankTimeName(l.header[i]) == none && (l.mostCellsAre(i, isNumber) || isEmpty)
}

func (l *layout) findValues(o *Options) error {
	found := l.listColumns(l.canHaveValues)
	if last := l.width - 1; len(found) == 0 && l.width <= 3 && last != l.time && last != l.vm {
		found = []int{last} // its cells are refused with their line
	}
	if o.Column != "" {
		i, err := l.findGiven("--column", o.Column)
		switch {
		case err != nil && l.metric != none:
			l.wantedMetric = o.Column
		case err != nil:
			return err
		case i == l.time || i == l.vm:
			return fmt.Errorf("--column %.60q has the times or the VMs: choose one of %s", o.Column, l.listNames(found))
		default:
			found = []int{i}
		}
	}
	if len(found) == 0 {
		return fmt.Errorf("no column has numbers, in %s %d and below: choose one with --column", l.place, l.rows[0].line)
	}
	areMeasures := l.header != nil && slices.ContainsFunc(found, func(i int) bool { return isMeasure(l.keys[i]) })
	if len(found) > 1 && (l.vm != none || l.isProxmox() || areMeasures && !o.EachColumn) {
		wanted := l.findWanted(found, o.Words)
		if len(wanted) != 1 {
			return fmt.Errorf("each of %s may have the values: choose one with --column", l.listNames(found))
		}
		found = wanted
	}
	for _, i := range found {
		l.values = append(l.values, l.newValueColumn(i, len(found) == 1))
	}
	return nil
}

// findWanted returns those of some columns whose names have the first word that any has.
func (l *layout) findWanted(columns []int, words []string) []int {
	for _, word := range slices.Concat(words, valueNames) {
		for _, matches := range []func(key string) bool{
			func(key string) bool { return key == word },
			func(key string) bool {
				return slices.Contains(strings.Fields(key), word) && !slices.Contains(valueNames, word)
			},
		} {
			if found := slices.DeleteFunc(slices.Clone(columns), func(i int) bool { return !matches(row{cells: l.keys}.cell(i)) }); len(found) > 0 {
				return found
			}
		}
	}
	return nil
}

var proxmoxUnits = map[string]Unit{"cpu": share, "mem": oneByte, "netin": Rate, "netout": Rate, "diskread": Rate, "diskwrite": Rate}

func (l *layout) newValueColumn(i int, isOnly bool) valueColumn {
	c := valueColumn{index: i}
	if l.header != nil {
		_, c.unit = splitUnit(l.header[i])
		c.series = seriesName(l.header[i])
		if unit, ok := findUnit(strings.Trim(row{cells: l.units}.cell(i), "[]()")); ok {
			c.unit = unit
		}
		if l.isProxmox() && c.unit.Kind == Plain {
			c.unit = proxmoxUnits[l.keys[i]]
		}
	}
	switch {
	case isOnly && (l.header == nil || isMeasure(l.keys[i]) || c.series == "" || slices.Contains(valueNames, l.keys[i])):
		c.series = ""
		if host, what, ok := strings.Cut(l.title, ": "); ok && l.header == nil && isMeasure(what) { // Zabbix
			c.series = host
		}
	case c.series == "":
		c.series = l.columnName(i)
	}
	return c
}

var labelPattern = regexp.MustCompile(`(\w+)(?:="([^"]*)"|[=:] ?([^,}"]+))`)

// seriesName returns the VM that a header names, also as `{domain="web1"}` or "web1: CPU utilization".
func seriesName(header string) string {
	name, _ := splitUnit(header)
	if i := strings.Index(name, "{"); i >= 0 {
		labels := map[string]string{}
		for _, m := range labelPattern.FindAllStringSubmatch(name[i:], -1) {
			labels[m[1]] = m[2] + m[3]
		}
		if vm, _, ok := nameOfLabels(labels, ""); ok {
			return vm
		}
	}
	if vm, what, ok := strings.Cut(name, ": "); ok && isMeasure(what) {
		return vm
	}
	return name
}

func (l *layout) columnName(i int) string {
	if name := (row{cells: l.header}).cell(i); name != "" {
		return fmt.Sprintf("column %.60q", name)
	}
	return "column " + strconv.Itoa(i+1)
}

func (l *layout) listNames(columns []int) string {
	var words []string
	for _, i := range columns {
		words = append(words, cmp.Or(row{cells: l.header}.cell(i), strconv.Itoa(i+1)))
	}
	return "the columns " + listSome(words)
}

func (l *layout) describeColumns(unit Unit) string {
	parts := []string{"times from " + l.columnName(l.time)}
	if l.timeOfDay != none {
		parts[0] += " and " + l.columnName(l.timeOfDay)
	}
	if l.groups != nil {
		return parts[0] + `, and for each "Domain name" its "%CPU" of the "Physical CPUs"`
	}
	for _, c := range []struct {
		what   string
		column int
	}{{"VMs", l.vm}, {"hosts", l.host}, {"virtual CPUs", l.vcpus}, {"memory", l.memory}} {
		if c.column != none {
			parts = append(parts, c.what+" from "+l.columnName(c.column))
		}
	}
	values := "values from " + l.columnName(l.values[0].index)
	if len(l.values) > 1 {
		var columns []int
		for _, c := range l.values {
			columns = append(columns, c.index)
		}
		values = "a series from each of " + l.listNames(columns)
	}
	if unit.Kind != Plain {
		values += ", in " + unit.Name
	}
	return strings.Join(append(parts, values), ", ")
}
