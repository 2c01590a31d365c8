package display

import (
	"fmt"
	"math"
	"strings"

	"headroom/internal/units"
)

// OptionalCores is units.FormatCores for a number that may not be known.
func OptionalCores(v *float64) string {
	if v == nil {
		return Absent
	}
	return units.FormatCores(*v)
}

// CoreTime returns a number of core-seconds in the unit that suits it.
func CoreTime(seconds float64) string {
	switch {
	case seconds >= 2*3600:
		return fmt.Sprintf("%.1f core-hours", seconds/3600)
	case seconds >= 2*60:
		return fmt.Sprintf("%.0f core-minutes", seconds/60)
	}
	return Count(int(math.Round(seconds)), "core-second")
}

// Share returns a share of 1 in percent, with two digits that count: "12 %", "0.034 %".
func Share(share float64) string {
	switch percent := 100 * share; {
	case percent <= 0:
		return "0 %"
	case percent < 0.001:
		return "< 0.001 %"
	case percent < 10:
		return fmt.Sprintf("%.2g %%", percent)
	default:
		return fmt.Sprintf("%.0f %%", percent)
	}
}

// MiB returns an amount of memory for a column whose head names the unit.
func MiB(mib float64) string { return fmt.Sprintf("%.0f", mib) }

// Optional formats a number that may not be known, by a format of package fmt.
func Optional(v *float64, format string) string {
	if v == nil {
		return Absent
	}
	return fmt.Sprintf(format, *v)
}

// Count returns a number with its noun, such as "1 VM" or "3 VMs".
func Count(n int, noun string) string { return units.Count(n, noun) }

// formatTenths leaves out a decimal that is 0.
func formatTenths(v float64) string { return strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0") }

// IfKnown formats a number that may not be known.
func IfKnown[T any](v *T, format func(T) string) string {
	if v == nil {
		return Absent
	}
	return format(*v)
}
