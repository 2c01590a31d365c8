package api

import (
	"encoding/json"
	"math"
	"strconv"
	"time"
)

// KnownOrNil returns v for a field that is null when its value is not known, which v
// says by NaN or an infinity.
func KnownOrNil(v float64) *float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return nil
	}
	return &v
}

// Seconds returns d for a field that may be null.
func Seconds(d time.Duration) *float64 { return KnownOrNil(d.Seconds()) }

// Milliseconds returns d for a field that may be null.
func Milliseconds(d time.Duration) *float64 {
	return KnownOrNil(float64(d) / float64(time.Millisecond))
}

// Values is a time series. An unknown value is NaN, and null in JSON. JSON has six significant digits.
type Values []float64

// At returns a value, or NaN if the index is out of range.
func (v Values) At(i int) float64 {
	if i < 0 || i >= len(v) {
		return math.NaN()
	}
	return v[i]
}

// MarshalJSON implements json.Marshaler.
func (v Values) MarshalJSON() ([]byte, error) {
	text := []byte{'['}
	for i, value := range v {
		if i > 0 {
			text = append(text, ',')
		}
		if math.IsNaN(value) || math.IsInf(value, 0) {
			text = append(text, "null"...)
		} else {
			text = strconv.AppendFloat(text, value, 'g', 6, 64)
		}
	}
	return append(text, ']'), nil
}

// UnmarshalJSON implements json.Unmarshaler. It reads a value so large that sums could overflow as unknown.
func (v *Values) UnmarshalJSON(text []byte) error {
	var known []*float64
	if err := json.Unmarshal(text, &known); err != nil {
		return err
	}
	*v = make(Values, len(known))
	for i, value := range known {
		(*v)[i] = math.NaN()
		if value != nil && math.Abs(*value) < math.MaxFloat32 {
			(*v)[i] = *value
		}
	}
	return nil
}
