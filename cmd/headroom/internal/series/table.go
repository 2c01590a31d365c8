package series

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// row is a row of a table, or an object of a JSON list.
type row struct {
	line  int
	cells []string
}

// none is the index of a column that a table does not have.
const none = -1

func (r row) cell(i int) string {
	if i < 0 || i >= len(r.cells) {
		return ""
	}
	return r.cells[i]
}

// size is about how many bytes the row takes.
func (r row) size() int {
	n := 64
	for _, c := range r.cells {
		n += 17 + len(c)
	}
	return n
}

// head is the beginning of the input, from which its layout is learned.
type head struct {
	format  string   // for people
	place   string   // what a row is called in messages
	title   string   // the first line, if it is above the table
	skipped int      // lines above the table
	header  []string // nil: there is none
	units   []string // a row below the header; nil: there is none
	rows    []row    // at least one
}

// rowSource gives the rows after the head, and then io.EOF.
type rowSource interface{ next() (row, error) }

// The head has at most so many lines, and ends with the line that passes so many bytes.
const (
	headLines = 500
	headBytes = 2 * maxLine
)

func openSource(in io.Reader) (rowSource, *head, error) {
	text, err := decodeText(in)
	if err != nil {
		return nil, nil, err
	}
	if isJSON(text) {
		return openJSON(text)
	}
	return openTable(text)
}

// table reads rows from lines of text.
type table struct {
	lines     *lineReader
	separator byte
}

func (t *table) next() (row, error) {
	for {
		l, err := t.lines.next()
		if err != nil {
			return row{}, err
		}
		if cells := splitCells(l.text, t.separator); !isComment(l.text) && countFilled(cells) > 0 {
			return row{l.number, cells}, nil
		}
	}
}

func isComment(text string) bool {
	return strings.HasPrefix(text, "#") && !strings.HasPrefix(text, "#N/A") || strings.HasPrefix(text, `"#`)
}

// separators are tried in this order: a comma may also be part of numbers, and a space of dates.
var separators = []struct {
	char byte
	name string
}{{';', "semicolons"}, {'\t', "tabs"}, {'|', "bars"}, {',', "commas"}, {' ', "spaces"}}

func openTable(text *bufio.Reader) (rowSource, *head, error) {
	t := &table{lines: newLineReader(text), separator: ','}
	var lines []line
	for size := 0; len(lines) < headLines && size < headBytes; {
		l, err := t.lines.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, nil, err
		}
		if !strings.HasPrefix(strings.ToLower(strings.Trim(l.text, `"`)), "sep=") { // for Excel; the rows show it too
			lines, size = append(lines, l), size+len(l.text)
		}
	}
	if len(lines) == 0 {
		return nil, nil, errors.New("it is empty")
	}
	h, best := &head{place: "line"}, 0
	for _, s := range separators {
		n := 0
		for _, l := range lines {
			if cells := splitCells(l.text, s.char); hasTime(cells) && (s.char != ' ' || slices.ContainsFunc(cells[1:], isNumber)) {
				n++
			}
		}
		if n > best {
			best, t.separator, h.format = n, s.char, "a table with "+s.name
		}
	}
	return t, h, h.findHeader(lines, t.separator)
}

// hasTime reports whether one of several cells is a time. Any number is one in the first cell.
func hasTime(cells []string) bool {
	return len(cells) > 1 && (isPlainNumber(cells[0]) || slices.ContainsFunc(cells, func(c string) bool { return isDate(c) || isRecentNumber(c) }))
}

// findHeader divides the first lines into title, header and rows.
func (h *head) findHeader(lines []line, separator byte) error {
	rows := make([]row, len(lines))
	for i, l := range lines {
		rows[i] = row{l.number, splitCells(strings.TrimPrefix(l.text, "# "), separator)}
	}
	isData := func(i int) bool { return i < len(rows) && !isComment(lines[i].text) && hasTime(rows[i].cells) }
	at, first := none, none
	for i := 0; i < len(rows) && at == none; i++ {
		switch cells := rows[i].cells; {
		case namesTime(cells) && (isData(i+1) || isData(i+2) && isUnitRow(rows[i+1].cells) || i+1 < len(rows) && h.format == ""):
			at, first = i, i+1
		case first == none && isData(i) && countNumbersAndDates(cells) > 1:
			first = i
		case first != none && i > first+maxTitleLines:
			i = len(rows)
		}
	}
	if first == none {
		first = slices.IndexFunc(rows, func(r row) bool { return hasTime(r.cells) })
	}
	if first == none {
		l := lines[min(1, len(lines)-1)]
		return fmt.Errorf("no row has a time and a number, as in 2026-12-01 03:00:00,1.75; line %d is %.80q", l.number, l.text)
	}
	if at == none && first > 0 && canBeHeader(rows[first-1].cells, rows[first].cells) {
		at = first - 1
		if c := rows[at].cells; !isComment(lines[at].text) && isDamagedRow(c, rows[first].cells) {
			at, first = none, at // so that it is refused with its line
		}
	}
	above := first
	if at != none {
		h.header, above = rows[at].cells, at
		if isUnitRow(rows[first].cells) {
			h.units, first = rows[first].cells, first+1
		}
	}
	if h.skipped = above; above > 0 {
		h.title = lines[0].text
	}
	for i := first; i < len(rows); i++ {
		if !isComment(lines[i].text) && countFilled(rows[i].cells) > 0 {
			h.rows = append(h.rows, rows[i])
		}
	}
	if len(h.rows) == 0 {
		return errors.New("there is no row below the header")
	}
	return nil
}

// maxTitleLines is how many lines above a header may look like rows, such as "From,2026-12-01,To,2026-12-02".
const maxTitleLines = 5

// namesTime reports whether cells are a header with a column of times.
func namesTime(cells []string) bool {
	return countFilled(cells) > 1 && !slices.ContainsFunc(cells, func(c string) bool { return isDate(c) || isRecentNumber(c) }) &&
		slices.ContainsFunc(cells, func(c string) bool { return rankTimeName(c) != none })
}

// canBeHeader tells a header from a title. That of an index may be empty.
func canBeHeader(cells, below []string) bool {
	width := len(below)
	for width > 0 && below[width-1] == "" {
		width--
	}
	return len(cells) >= width && (countFilled(cells) > 1 || cells[0] == "") &&
		!slices.ContainsFunc(cells, func(c string) bool { return isDate(c) || strings.HasSuffix(c, ":") })
}

// isDamagedRow reports whether cells have a value where the row below has one, and so are no header.
func isDamagedRow(cells, below []string) bool {
	for i, c := range cells[:min(len(cells), len(below))] {
		if isNumber(c) && isNumber(below[i]) && cells[0] != "" {
			return true
		}
	}
	return false
}

func isUnitRow(cells []string) bool {
	n := 0
	for _, c := range cells {
		if _, ok := findUnit(strings.Trim(c, "[]()")); ok {
			n++
		}
	}
	return n > 0 && countNumbersAndDates(cells) == 0
}

func countFilled(cells []string) (n int) {
	for _, c := range cells {
		if c != "" {
			n++
		}
	}
	return n
}

func countNumbersAndDates(cells []string) (n int) {
	for _, c := range cells {
		if isNumber(c) || isDate(c) {
			n++
		}
	}
	return n
}
