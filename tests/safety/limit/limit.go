// Package limit compares a figure that a safety suite has measured with its limit. It logs the figure, so that
// `go test -v` shows how close it is. A figure that is not a number, such as a share of nothing, meets no limit.
package limit

import "testing"

// AtMost fails the test if a figure is above its limit.
func AtMost(t testing.TB, name string, got, most float64) {
	t.Helper()
	report(t, got <= most, "%s: %.4g, want at most %g", name, got, most)
}

// AtLeast fails the test if a figure is below its limit.
func AtLeast(t testing.TB, name string, got, least float64) {
	t.Helper()
	report(t, got >= least, "%s: %.4g, want at least %g", name, got, least)
}

func report(t testing.TB, isMet bool, format string, args ...any) {
	t.Helper()

	if !isMet {
		t.Errorf(format, args...)
		return
	}

	t.Logf(format, args...)
}
