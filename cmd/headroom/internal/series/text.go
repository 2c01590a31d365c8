package series

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// decodeText unpacks gzip, and turns UTF-16 into UTF-8 without a byte order mark.
func decodeText(in io.Reader) (*bufio.Reader, error) {
	r := bufio.NewReader(in)
	if start, _ := r.Peek(2); string(start) == "\x1f\x8b" {
		unpacked, err := gzip.NewReader(r)
		if err != nil {
			return nil, fmt.Errorf("decompress: %w", err)
		}
		r = bufio.NewReader(unpacked)
	}
	start, _ := r.Peek(4) // an error comes again with the first line
	fallback := encoding.Nop
	switch s := string(start); {
	case s == "PK\x03\x04", s == "\xd0\xcf\x11\xe0":
		return nil, errors.New("workbooks and archives are not supported: save the sheet as CSV")
	case len(s) == 4 && s[0] != 0 && s[1] == 0 && s[3] == 0:
		fallback = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case len(s) == 4 && s[1] != 0 && s[0] == 0 && s[2] == 0:
		fallback = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}
	limited := &limitedReader{r, maxInput, fmt.Errorf("the input exceeds %d GiB: export a shorter period or a lower resolution", maxInput>>30)}
	return bufio.NewReader(transform.NewReader(limited, unicode.BOMOverride(fallback.NewDecoder()))), nil
}

// limitedReader fails with tooMuch when more than left bytes are read.
type limitedReader struct {
	io.Reader
	left    int64
	tooMuch error
}

func (l *limitedReader) Read(p []byte) (int, error) {
	if l.left < 0 {
		return 0, l.tooMuch
	}
	n, err := l.Reader.Read(p)
	l.left -= int64(n)
	return n, err
}

// line is a line of text, or several if a cell in quotes has line ends in it.
type line struct {
	number int
	text   string
}

// lineReader reads the lines that are not empty.
type lineReader struct {
	scanner  *bufio.Scanner
	number   int
	searched int // bytes of the next line that have no line end
}

func newLineReader(in io.Reader) *lineReader {
	s := bufio.NewScanner(in)
	s.Buffer(make([]byte, 64<<10), maxLine)
	r := &lineReader{scanner: s}
	s.Split(r.splitLines)
	return r
}

// splitLines ends a line at LF, CR LF or CR.
func (r *lineReader) splitLines(data []byte, atEOF bool) (advance int, token []byte, err error) {
	i := bytes.IndexAny(data[r.searched:], "\r\n")
	if i >= 0 {
		i += r.searched
	}
	r.searched = 0
	switch {
	case i < 0 && atEOF && len(data) > 0:
		return len(data), data, nil
	case i < 0, data[i] == '\r' && i+1 == len(data) && !atEOF:
		r.searched = max(0, len(data)-1)
		return 0, nil, nil
	case bytes.HasPrefix(data[i:], []byte("\r\n")):
		return i + 2, data[:i], nil
	}
	return i + 1, data[:i], nil
}

func (r *lineReader) readLine() (string, error) {
	r.number++
	if !r.scanner.Scan() {
		switch err := r.scanner.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return "", fmt.Errorf("line %d is longer than %d MiB: is this a table?", r.number, maxLine>>20)
		case err != nil:
			return "", fmt.Errorf("line %d: %w", r.number, err)
		}
		return "", io.EOF
	}
	b := r.scanner.Bytes()
	if !utf8.Valid(b) {
		b, _ = charmap.Windows1252.NewDecoder().Bytes(b) // each byte is a character in it
	}
	return strings.TrimPrefix(string(b), "\ufeff"), nil // files that were joined have several
}

// maxCellLines is how many lines a cell in quotes may have.
const maxCellLines = 16

func (r *lineReader) next() (line, error) {
	for {
		text, err := r.readLine()
		if err != nil {
			return line{}, err
		}
		l := line{r.number, text}
		for hasOpenQuote(l.text) {
			more, err := r.readLine()
			if err != nil || r.number-l.number > maxCellLines || len(l.text) > maxLine {
				return line{}, fmt.Errorf("line %d: a quote is not closed", l.number)
			}
			l.text += " " + more
		}
		if strings.Trim(l.text, " \t\u00a0,;|\"-+=:\x1a") != "" { // neither empty cells nor a ruler
			return l, nil
		}
	}
}

// hasOpenQuote reports whether a cell begins with a quote that the line does not close.
func hasOpenQuote(text string) bool {
	if strings.Count(text, `"`)%2 == 0 || strings.HasPrefix(text, "#") {
		return false
	}
	isOpen := false
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] != '"':
		case !isOpen:
			before := strings.TrimRight(text[:i], " ")
			isOpen = before == "" || strings.ContainsAny(before[len(before)-1:], ",;\t|")
		case strings.HasPrefix(text[i:], `""`):
			i++
		default:
			isOpen = false
		}
	}
	return isOpen
}

// splitCells splits a line at a separator, and trims the cells. encoding/csv cannot do that: it
// takes neither spaces after a quote nor runs of spaces as one separator.
func splitCells(text string, separator byte) []string {
	if separator == '|' { // as in Markdown
		text = strings.TrimPrefix(text, "|")
	}
	cells := make([]string, 0, min(strings.Count(text, string(separator))+1, maxSeries))
	for more := true; more && len(cells) <= maxSeries; {
		text = strings.TrimLeft(text, " ")
		quoted := ""
		if strings.HasPrefix(text, `"`) || strings.HasPrefix(text, `="`) {
			quoted, text = cutQuoted(strings.TrimPrefix(text, "="))
		}
		var cell string
		cell, text, more = strings.Cut(text, string(separator))
		if cell = strings.TrimSpace(quoted + cell); len(cell) > 1 && cell[0] == '\'' && cell[len(cell)-1] == '\'' {
			cell = cell[1 : len(cell)-1]
		}
		cells = append(cells, cell)
	}
	if separator == ' ' {
		return joinTimeWords(cells)
	}
	return cells
}

// cutQuoted returns what is between the quote at the start of text and its end, and what follows.
func cutQuoted(text string) (quoted, rest string) {
	for i := 1; i < len(text); i++ {
		if strings.HasPrefix(text[i:], `""`) {
			i++
		} else if text[i] == '"' {
			return strings.ReplaceAll(text[1:i], `""`, `"`), text[i+1:]
		}
	}
	return "", text
}

// joinTimeWords makes one cell of a date, its time of day and its zone, and one of a number and its unit.
func joinTimeWords(words []string) (cells []string) {
	for _, w := range words {
		if n := len(cells); n > 0 && w != "" {
			both := cells[n-1] + " " + w
			_, isUnit := findUnit(w)
			isWord := strings.Contains(w, ":") || w[0] == '+' || w[0] >= 'A' && w[0] <= 'Z'
			if isWord && isDate(both) || isUnit && isNumber(cells[n-1]) {
				cells[n-1] = both
				continue
			}
		}
		if w != "" {
			cells = append(cells, w)
		}
	}
	return cells
}
