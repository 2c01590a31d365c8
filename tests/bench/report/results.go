package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
)

// AppendResult appends a result to the file for ReadResults, and prints it as progress.
func AppendResult(file string, result any) error {
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(io.MultiWriter(f, os.Stderr)).Encode(result), f.Close())
}

// Median returns the middle value, the greater of two, or nil if there is none.
func Median(values []float64) *float64 {
	if len(values) == 0 {
		return nil
	}
	return &slices.Sorted(slices.Values(values))[len(values)/2]
}

// MedianOrZero is Median, with 0 for what was not measured.
func MedianOrZero(values []float64) float64 {
	if m := Median(values); m != nil {
		return *m
	}
	return 0
}

// ReadResults reads a file to which a benchmark appends its results, one JSON object after the
// other. A file that does not exist has none.
func ReadResults[T any](file string) ([]T, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var out []T
	for d := json.NewDecoder(f); ; {
		var r T
		err := d.Decode(&r)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		out = append(out, r)
	}
}
