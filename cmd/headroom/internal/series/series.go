// Package series reads the time series that other programs export, for the commands import, backtest
// and simulate. [Read] reads a table or JSON, [Prometheus.Read] asks a server, and a [Grid] averages
// what they find.
//
// An ordinary form gives the same values as the clean one. What may mean two things is refused with
// its place and the flag that decides it. Input is read as a stream, so memory does not grow with it.
// The package knows nothing of the agent.
package series

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"
)

// Limits of the input.
const (
	maxInput  = 16 << 30 // bytes, after unpacking
	maxLine   = 4 << 20  // bytes of a row: 40,000 columns with long names
	maxSeries = 50_000
	maxName   = 1024 // bytes
	// maxPending bounds the bytes of the rows that wait for a later one to show how dates and numbers
	// are written.
	maxPending = 64 << 20
)

// Options decide what a file cannot say. Each field but the last three is a flag.
type Options struct {
	Column     string         // name or number of the column with the values, or name of a metric
	TimeColumn string         // name or number
	VMColumn   string         // name or number
	Zone       *time.Location // of times without one; nil: UTC
	Date       time.Time      // of the first row, if rows have only a time of day
	DateOrder  string         // DayFirst or MonthFirst
	Decimal    string         // DecimalPoint or DecimalComma
	Unit       Unit           // of values that have none

	// Words are names of a column with the wanted values, in lower case.
	Words []string
	// EachColumn makes a series of each column of numbers, whatever it measures, if no column names VMs.
	EachColumn bool
	// IsVM tells numbers that name VMs from values; it may be nil.
	IsVM func(name string) bool
}

// Value is one value of a series.
type Value struct {
	Name   string // of the VM; "" if the input does not say
	At     time.Time
	Number float64 // NaN: it is missing
	Unit   Unit
	Line   int // 0 if it is not from a file
	// IsScope says that Name is that of a systemd scope: see ScopeName.
	IsScope bool

	// What the input says about the VM; zero if nothing.
	Host      string
	VCPUs     float64
	MemoryMiB float64
}

// Read reads a table or a JSON list, and calls use for each value in the order of the input. It returns
// sentences that say how it was read.
func Read(in io.Reader, o Options, use func(Value) error) (notes []string, err error) {
	source, head, err := openSource(in)
	if err != nil {
		return nil, err
	}
	l, err := newLayout(head, &o)
	if err != nil {
		return nil, err
	}
	r := &reader{layout: l, options: &o, use: use, last: map[string]lastValue{},
		clock: newClock(&o, l.isSerial), numbers: numberStyle{decimal: o.Decimal}}
	for _, row := range head.rows {
		if err := r.addRow(row); err != nil {
			return nil, err
		}
	}
	for {
		row, err := source.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = r.addRow(row)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := r.flush(); err != nil {
		return nil, err
	}
	if len(r.last) == 0 {
		return nil, r.errNoValues()
	}
	return r.describe(head), nil
}

// reader turns rows into values.
type reader struct {
	*layout
	options *Options
	use     func(Value) error
	clock   clock
	numbers numberStyle

	pending      []row // wait until dates and numbers are decided
	pendingBytes int
	needs        openQuestions

	last     map[string]lastValue // by series
	metrics  []string             // some of those that the rows name
	summary  int                  // rows such as "Total"
	repeated int                  // values for a time that had another one
	unit     Unit                 // of the first value
}

type lastValue struct {
	name   string // a copy, so that the row is not kept
	at     time.Time
	number float64
}

// openQuestions says what waiting rows need to know.
type openQuestions struct{ dateOrder, decimal bool }

func (r *reader) addRow(row row) error {
	if r.isHeader(row.cells) {
		return nil
	}
	if r.clock.order == "" {
		r.needs.dateOrder = r.clock.learnOrder(r.timeText(row)) || r.needs.dateOrder
	}
	for i := 0; i < len(r.values) && r.numbers.decimal == ""; i++ {
		r.needs.decimal = r.numbers.learn(row.cell(r.values[i].index)) || r.needs.decimal
	}
	r.pending = append(r.pending, row)
	r.pendingBytes += row.size()
	isOpen := r.needs.dateOrder && r.clock.order == "" || r.needs.decimal && r.numbers.decimal == ""
	if isOpen && r.pendingBytes < maxPending {
		return nil
	}
	return r.flush()
}

func (r *reader) flush() error {
	for _, row := range r.pending {
		if err := r.readRow(row); err != nil {
			return fmt.Errorf("%s %d: %w", r.place, row.line, err)
		}
	}
	clear(r.pending)
	r.pending, r.pendingBytes, r.needs = r.pending[:0], 0, openQuestions{}
	return nil
}

var summaryWords = []string{"total", "sum", "summe", "average", "mean", "avg", "min", "max", "mittelwert", "gesamt", "gesamtergebnis", "grand"}

// isSummary reports whether a row is one that spreadsheets and databases put below the data.
func isSummary(cells []string) bool {
	first := strings.ToLower(cells[slices.IndexFunc(cells, func(c string) bool { return c != "" })])
	word, _, _ := strings.Cut(first, " ")
	return slices.Contains(summaryWords, strings.TrimSuffix(word, ":")) ||
		strings.HasPrefix(first, "(") && (strings.HasSuffix(first, " rows)") || strings.HasSuffix(first, " row)"))
}

func (r *reader) readRow(row row) error {
	at, err := r.clock.readTime(r.timeText(row))
	if err != nil && isSummary(row.cells) {
		r.summary++
		return nil
	}
	if err != nil {
		return err
	}
	if r.groups != nil {
		return r.readGroups(row, at)
	}
	if err := r.checkWidth(row); err != nil {
		return err
	}
	if wanted, err := r.isWanted(row); !wanted {
		return err
	}
	v := Value{At: at, Line: row.line, Host: row.cell(r.host), VCPUs: r.readFact(row, r.vcpus, Unit{})}
	v.MemoryMiB = r.readFact(row, r.memory, r.memoryUnit) / (1 << 20)
	for _, c := range r.values {
		if v.Name = c.series; r.vm != none {
			v.Name = row.cell(r.vm)
		}
		if v.Number, v.Unit, err = r.readValue(row, c); err != nil {
			return fmt.Errorf("%w, in %s", err, r.columnName(c.index))
		}
		if r.vm != none && v.Name == "" {
			if math.IsNaN(v.Number) {
				continue
			}
			return fmt.Errorf("%s names no VM", r.columnName(r.vm))
		}
		if err := r.emitValue(v); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) checkWidth(row row) error {
	n := len(row.cells)
	if n > r.width && countFilled(row.cells[r.width:]) > 0 {
		return fmt.Errorf("it has %d cells, and the table %d columns: put quotes around cells with the separator in them", n, r.width)
	}
	if r.vm != none && (n <= r.vm || n <= r.values[0].index) {
		return fmt.Errorf("it has %d cells, and the table %d columns", n, r.width)
	}
	return nil
}

// isWanted leaves out the rows about other metrics, and about single CPUs.
func (r *reader) isWanted(row row) (bool, error) {
	if r.part != none && !slices.Contains([]string{"", "-1", "all"}, row.cell(r.part)) {
		return false, nil
	}
	if r.metric == none {
		return true, nil
	}
	metric := row.cell(r.metric)
	if len(r.metrics) < 8 && !slices.Contains(r.metrics, metric) {
		r.metrics = append(r.metrics, strings.Clone(metric))
	}
	if r.wantedMetric != "" {
		return strings.EqualFold(metric, r.wantedMetric), nil
	}
	if len(r.metrics) > 1 {
		return false, fmt.Errorf("there are several metrics, such as %.60q and %.60q: choose one with --column", r.metrics[0], r.metrics[1])
	}
	return true, nil
}

func (r *reader) readValue(row row, c valueColumn) (float64, Unit, error) {
	number, unit, err := r.numbers.read(row.cell(c.index))
	given := r.options.Unit
	switch {
	case err != nil || math.IsNaN(number):
		return number, Unit{}, err
	case unit == Percent && given == percentOfCore, unit.Kind == Plain && given.Kind != Plain:
		return number, given, nil
	case unit.Kind != Plain:
		return number, unit, nil
	case row.cell(r.unitColumn) != "":
		if unit, err = ParseUnit(row.cell(r.unitColumn)); err != nil {
			return 0, unit, fmt.Errorf("%w; --unit decides", err)
		}
		return number, unit, nil
	}
	return number, c.unit, nil
}

// readFact returns a number about the VM in the base of its unit, or 0.
func (r *reader) readFact(row row, column int, unit Unit) float64 {
	number, own, err := r.numbers.read(row.cell(column))
	if err != nil || !(number > 0) {
		return 0
	}
	if own.Kind != Plain {
		unit = own
	}
	return unit.toBase(number)
}

func (r *reader) emitValue(v Value) error {
	last, ok := r.last[v.Name]
	switch {
	case len(v.Name) > maxName:
		return fmt.Errorf("the name %.40q... has more than %d bytes", v.Name, maxName)
	case !ok && len(r.last) == maxSeries:
		return fmt.Errorf("there are more than %d series: is the column of VMs right? --vm-column decides", maxSeries)
	case !ok:
		last.name = strings.Clone(v.Name)
	case last.at.Equal(v.At) && math.Abs(last.number-v.Number) > 0:
		r.repeated++
	}
	v.Name = last.name
	r.last[v.Name] = lastValue{v.Name, v.At, v.Number}
	if r.unit.Kind == Plain {
		r.unit = v.Unit
	}
	return r.use(v)
}

func (r *reader) errNoValues() error {
	if r.wantedMetric != "" {
		return fmt.Errorf("there is no column or metric %.60q; the metrics are %s", r.wantedMetric, listSome(r.metrics))
	}
	return errors.New("no row has a value of a whole VM")
}

func (r *reader) describe(h *head) []string {
	notes := []string{"Read " + h.format + ": " + r.describeColumns(r.unit) + "."}
	if r.numbers.decimal == DecimalComma {
		notes = append(notes, "Numbers have a decimal comma.")
	}
	notes = append(notes, r.clock.describe()...)
	if h.skipped > 0 {
		notes = append(notes, fmt.Sprintf("Lines above the table that were left out: %d.", h.skipped))
	}
	if r.summary > 0 {
		notes = append(notes, fmt.Sprintf("Rows with totals that were left out: %d.", r.summary))
	}
	if r.repeated > 0 {
		notes = append(notes, fmt.Sprintf("Warning: values that repeat the VM and time of another value: %d.", r.repeated))
	}
	return notes
}

// listSome quotes the first few words of a list.
func listSome(words []string) string {
	const most = 8
	var quoted []string
	for _, w := range words[:min(len(words), most)] {
		quoted = append(quoted, fmt.Sprintf("%.60q", w))
	}
	if len(words) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(quoted, ", "), len(words)-most)
	}
	return strings.Join(quoted, ", ")
}
