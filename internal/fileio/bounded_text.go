package fileio

import (
	"bytes"
	"errors"
	"fmt"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewTextDecoder converts text to UTF-8 without a byte order mark. A byte order mark outranks the given encoding.
// With [encoding.Nop], text that is not UTF-8 fails with [encoding.ErrInvalidUTF8].
func NewTextDecoder(from encoding.Encoding) transform.Transformer {
	return transform.Chain(unicode.BOMOverride(from.NewDecoder()), encoding.UTF8Validator)
}

// DecodeText returns the content of a file in UTF-8, or in UTF-16 with a byte order mark, as plain UTF-8.
// Its error does not quote the content, which may be a secret.
func DecodeText(content []byte) ([]byte, error) {
	text, _, err := transform.Bytes(NewTextDecoder(encoding.Nop), content)
	if err != nil {
		line := 1 + bytes.Count(text, []byte("\n"))
		return nil, fmt.Errorf("line %d has another encoding: save the file as UTF-8", line)
	}
	if bytes.Contains(text, []byte{0}) { // UTF-16 without a byte order mark can be valid UTF-8
		return nil, errors.New("the file has NUL bytes: save it as UTF-8")
	}
	return text, nil
}

// ReadText is [ReadAtMost] and [DecodeText], for a file that a person has written.
func ReadText(path string, limit int64) ([]byte, error) {
	content, err := ReadAtMost(path, limit)
	if err != nil {
		return nil, err
	}

	text, err := DecodeText(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}
