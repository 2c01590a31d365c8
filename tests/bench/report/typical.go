package report

import (
	"fmt"
	"slices"
)

// Typical is the median of some ratios, with their range.
type Typical struct{ Median, Least, Most float64 }

// NewTypical needs at least one ratio.
func NewTypical(ratios []float64) Typical {
	sorted, n := slices.Sorted(slices.Values(ratios)), len(ratios)
	return Typical{(sorted[(n-1)/2] + sorted[n/2]) / 2, sorted[0], sorted[n-1]}
}

// String gives the median, and the range in brackets.
func (t Typical) String() string {
	return fmt.Sprintf("%s (%s to %s)", FormatRatio(t.Median), FormatRatio(t.Least), FormatRatio(t.Most))
}

// FormatRatio keeps two digits of a small ratio, and never rounds a loss down to 1.
func FormatRatio(ratio float64) string {
	switch {
	case ratio < 0.1:
		return fmt.Sprintf("%.2g", ratio)
	case ratio > 1:
		return fmt.Sprintf("%.2f", max(ratio, 1.01))
	}
	return fmt.Sprintf("%.2f", ratio)
}
