// Package promised compares what the code offers today with a list of what the last release offered.
// A list is a file in tests/compat/testdata with one promise a line. With the flag -release the
// tests write their lists instead of reading them.
package promised

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

var release = flag.Bool("release", false, "make what the code offers and writes now the promise to keep")

// IsRelease reports whether the tests are to write their files anew.
func IsRelease() bool { return *release }

// Lines returns the promises in a file. At a release it first replaces them by those of today.
func Lines(t testing.TB, file string, today []string) []string {
	t.Helper()
	if IsRelease() {
		lines := slices.Compact(slices.Sorted(slices.Values(today)))
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if strings.TrimSpace(string(text)) == "" {
		t.Fatalf("%s promises nothing", file)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// Check fails for each promise in a file that is not among those of today.
func Check(t testing.TB, file string, today []string) {
	t.Helper()
	for _, line := range Lines(t, file, today) {
		if !slices.Contains(today, line) {
			ReportBroken(t, line)
		}
	}
}

// ReportBroken fails the test because a promise is not kept.
func ReportBroken(t testing.TB, promise string) {
	t.Helper()
	t.Errorf("released, and now gone or changed: %s (see docs/reference/compatibility.md)", promise)
}
