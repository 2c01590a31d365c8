package series

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

// headObjects is how many objects show which keys there are. Proxmox begins with up to 1440 that have
// only a time.
const headObjects = 5000

var errNoList = errors.New(`it is JSON, but no list of objects such as [{"time":1796094000,"cpu":0.45}]`)

func isJSON(text *bufio.Reader) bool {
	start, _ := text.Peek(512)
	start = bytes.TrimSpace(start)
	return len(start) > 1 && (start[0] == '[' || start[0] == '{') && bytes.IndexAny(bytes.TrimSpace(start[1:]), `{["]}`) == 0
}

// jsonList reads a list of objects as rows. The list may be the member "data" of an object.
type jsonList struct {
	decoder *json.Decoder
	limit   *limitedReader
	keys    []string
	count   int
	ended   bool
}

func openJSON(text io.Reader) (rowSource, *head, error) {
	limit := &limitedReader{text, maxLine, fmt.Errorf("it is longer than %d MiB", maxLine>>20)}
	l := &jsonList{decoder: json.NewDecoder(limit), limit: limit}
	if err := l.findList(); err != nil {
		return nil, nil, err
	}
	var objects []map[string]json.RawMessage
	keys := map[string]json.RawMessage{}
	for len(objects) < headObjects && l.decoder.InputOffset() < headBytes {
		object, err := l.readObject()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, nil, err
		}
		objects = append(objects, object)
		maps.Copy(keys, object)
	}
	if len(keys) == 0 || len(keys) > maxKeys {
		return nil, nil, errNoList
	}
	l.keys = slices.Sorted(maps.Keys(keys))
	h := &head{format: "a JSON list", place: "object", header: l.keys}
	for i, object := range objects {
		if r := l.newRow(i+1, object); countFilled(r.cells) > 0 {
			h.rows = append(h.rows, r)
		}
	}
	if len(h.rows) == 0 {
		return nil, nil, errNoList
	}
	return l, h, nil
}

// maxKeys bounds the keys of all objects, as each becomes a cell of every row.
const maxKeys = 1000

func (l *jsonList) findList() error {
	token, err := l.decoder.Token()
	for inObject := token == json.Delim('{'); inObject && err == nil; {
		if token, err = l.decoder.Token(); token == "data" {
			token, err = l.decoder.Token()
			break
		}
		if err == nil {
			err = l.decoder.Decode(new(json.RawMessage))
		}
	}
	if err != nil || token != json.Delim('[') {
		return errNoList
	}
	return nil
}

func (l *jsonList) readObject() (object map[string]json.RawMessage, err error) {
	if l.ended {
		return nil, io.EOF
	}
	l.limit.left = maxLine
	l.count++
	if l.decoder.More() {
		err = l.decoder.Decode(&object)
	} else if _, err = l.decoder.Token(); err == nil {
		l.ended = true
		if token, _ := l.decoder.Token(); token == json.Delim('[') || token == json.Delim('{') {
			return nil, errors.New("more follows the JSON list: give one list in a file")
		}
		return nil, io.EOF
	}
	var wrongType *json.UnmarshalTypeError
	switch {
	case errors.As(err, &wrongType):
		return nil, errNoList
	case errors.Is(err, io.EOF):
		return nil, fmt.Errorf("object %d: the list has no end", l.count)
	case err != nil:
		return nil, fmt.Errorf("object %d: %w", l.count, err)
	}
	return object, nil
}

func (l *jsonList) newRow(number int, object map[string]json.RawMessage) row {
	r := row{number, make([]string, len(l.keys))}
	for i, key := range l.keys {
		if raw := object[key]; json.Unmarshal(raw, &r.cells[i]) != nil {
			r.cells[i] = string(raw)
		}
	}
	return r
}

func (l *jsonList) next() (row, error) {
	for {
		object, err := l.readObject()
		if err != nil {
			return row{}, err
		}
		if r := l.newRow(l.count, object); countFilled(r.cells) > 0 {
			return r, nil
		}
	}
}
