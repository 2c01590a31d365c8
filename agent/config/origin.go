package config

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// keyPositions has the place of each key in a document, for messages about its value.
type keyPositions struct {
	file     string
	lines    map[string]int // by dotted key with indices, from 1
	marks    []keyPosition  // the same with columns, in the order of the document
	starts   []int          // first line of each expression, ascending
	total    int            // number of lines
	broken   []string       // keys whose values could not be decoded
	unitless []keyPosition  // durations that are numbers without a unit
	oldKeys  []*Problem
}

// keyPosition is where a key or an element of a list begins; lines and columns count
// from 1.
type keyPosition struct {
	line, column int
	key          string
}

// locateKeys finds all keys of a document. Its error is a *Problem with the line of the
// first syntax error.
func locateKeys(file string, document []byte) (*keyPositions, error) {
	o := &keyPositions{file: file, lines: map[string]int{}, total: bytes.Count(document, []byte{'\n'}) + 1}
	w := newWalker(o, document)
	w.parser.Reset(document)
	prefix := ""
	for w.parser.NextExpression() {
		e := w.parser.Expression()
		switch e.Kind {
		case unstable.Table:
			prefix = w.insertIndex(w.walkHeader(e)) + "."
		case unstable.ArrayTable:
			key := w.insertIndex(w.walkHeader(e))
			prefix = fmt.Sprintf("%s[%d].", key, w.arrays[key])
			w.arrays[key]++
		case unstable.KeyValue:
			_, offset := w.joinKey(e)
			w.starts = append(w.starts, w.lineOf(offset))
			w.walkKeyValue(e, prefix)
		}
	}
	if err := w.parser.Error(); err != nil {
		line := o.total
		if pe, ok := err.(*unstable.ParserError); ok && len(pe.Highlight) > 0 {
			line = w.lineOf(w.parser.Range(pe.Highlight).Offset)
		}
		return nil, &Problem{File: file, Line: line, Message: "not TOML: " + err.Error(), Advice: adviseOnSyntax(document, line)}
	}
	return o, nil
}

// adviseOnSyntax names the characters that come with text from a web page or a word processor, and look right.
func adviseOnSyntax(document []byte, line int) string {
	if lines := bytes.Split(document, []byte("\n")); line >= 1 && line <= len(lines) {
		switch text := lines[line-1]; {
		case bytes.ContainsAny(text, "\u00a0\u202f\u200b"):
			return "the line has a non-breaking or invisible space: type its spaces again"
		case bytes.ContainsAny(text, "“”„‘’"):
			return `the line has typographic quotes: write "`
		}
	}
	return "correct the syntax at this line"
}

type walker struct {
	*keyPositions
	parser   unstable.Parser
	doc      []byte
	newlines []int          // offsets of the line ends
	arrays   map[string]int // number of elements so far, by the key of an array of tables
}

func newWalker(o *keyPositions, document []byte) walker {
	w := walker{keyPositions: o, doc: document, arrays: map[string]int{}}
	for i, c := range document {
		if c == '\n' {
			w.newlines = append(w.newlines, i)
		}
	}
	return w
}

func (w *walker) lineOf(offset uint32) int {
	before, _ := slices.BinarySearch(w.newlines, int(offset))
	return before + 1
}

// joinKey returns the dotted key of a node, and its offset in the document.
func (w *walker) joinKey(n *unstable.Node) (key string, offset uint32) {
	var parts []string
	it := n.Key()
	for it.Next() {
		if len(parts) == 0 {
			offset = it.Node().Raw.Offset
		}
		parts = append(parts, string(it.Node().Data))
	}
	return strings.Join(parts, "."), offset
}

// walkHeader records the header of a table and returns its key.
func (w *walker) walkHeader(n *unstable.Node) string {
	key, offset := w.joinKey(n)
	w.starts = append(w.starts, w.lineOf(offset))
	w.recordKey(key, offset)
	return key
}

func (w *walker) recordKey(key string, offset uint32) {
	line := w.lineOf(offset)
	if _, ok := w.lines[key]; !ok {
		w.lines[key] = line
	}
	column := int(offset) - bytes.LastIndexByte(w.doc[:offset], '\n')
	w.marks = append(w.marks, keyPosition{line, column, key})
}

// insertIndex adds the index to a key below an array of tables: after [[a]], the header
// [a.b] stands for a[0].b.
func (w *walker) insertIndex(key string) string {
	for k, n := range w.arrays {
		if rest, ok := strings.CutPrefix(key, k+"."); ok && n > 0 {
			return fmt.Sprintf("%s[%d].%s", k, n-1, rest)
		}
	}
	return key
}

func (w *walker) walkKeyValue(n *unstable.Node, prefix string) {
	key, offset := w.joinKey(n)
	w.recordKey(prefix+key, offset)
	w.walkValue(n.Value(), prefix+key, offset)
}

// walkValue records the keys inside arrays and inline tables.
func (w *walker) walkValue(n *unstable.Node, key string, offset uint32) {
	switch n.Kind {
	case unstable.InlineTable:
		it := n.Children()
		for it.Next() {
			w.walkKeyValue(it.Node(), key+".")
		}
	case unstable.Integer, unstable.Float:
		// Find durations without a unit here, because the library's error does not say
		// where they are.
		if t, ok := fieldType(key); ok && t == reflect.TypeFor[Duration]() {
			w.unitless = append(w.unitless, w.marks[len(w.marks)-1])
		}
	case unstable.Array:
		i := 0
		for it := n.Children(); it.Next(); {
			if it.Node().Kind == unstable.Comment {
				continue
			}
			w.walkElement(it.Node(), fmt.Sprintf("%s[%d]", key, i), offset)
			i++
		}
	}
}

func (w *walker) walkElement(n *unstable.Node, key string, offset uint32) {
	if n.Raw.Length > 0 {
		offset = n.Raw.Offset
	} else if c := n.Child(); n.Kind == unstable.InlineTable && c.Valid() {
		_, offset = w.joinKey(c)
	}
	w.recordKey(key, offset)
	w.walkValue(n, key, offset)
}

// lineOfKey returns the line of a key, or of the table or list that contains it. It is 0
// if the document has none of them, because the value is a default.
func (o *keyPositions) lineOfKey(key string) int {
	for key != "" {
		if l, ok := o.lines[key]; ok {
			return l
		}
		key = key[:max(0, strings.LastIndexAny(key, ".["))]
	}
	return 0
}

// expressionAt returns the index of the expression at a line, or -1.
func (o *keyPositions) expressionAt(line int) int {
	at := -1
	for i, start := range o.starts {
		if start <= line {
			at = i
		}
	}
	return at
}

// keyAt returns the last key or element of a list that begins at or before a place.
func (o *keyPositions) keyAt(line, column int) string {
	key := ""
	for _, m := range o.marks {
		if m.line > line || (m.line == line && m.column > column) {
			break
		}
		key = m.key
	}
	return key
}

// failedToDecode reports whether a key, or what contains it, could not be decoded.
func (o *keyPositions) failedToDecode(key string) bool {
	for _, b := range o.broken {
		if rest, ok := strings.CutPrefix(key, b); ok && (rest == "" || rest[0] == '.' || rest[0] == '[') {
			return true
		}
	}
	return false
}

// blankExpression overwrites the expression at a line with spaces. It returns false if
// there is nothing to overwrite.
func (o *keyPositions) blankExpression(doc []byte, line int) bool {
	i := o.expressionAt(line)
	if i < 0 {
		return false
	}
	end := o.total + 1
	if i+1 < len(o.starts) {
		end = o.starts[i+1]
	}
	changed, at := false, 1
	for p := range doc {
		if doc[p] == '\n' {
			at++
			continue
		}
		if at >= o.starts[i] && at < end && doc[p] != ' ' {
			doc[p], changed = ' ', true
		}
	}
	return changed
}
