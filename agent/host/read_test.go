package host

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestStatOfLargeHost: two processors may have 768 threads.
func TestStatOfLargeHost(t *testing.T) {
	var text strings.Builder
	text.WriteString("cpu  1 1 1 1 1 1 1 1 1 0\n")
	for i := range 768 {
		fmt.Fprintf(&text, "cpu%d 412345678 12345 23456789 512345678 123456 1234567 2345678 0 401234567 0\n", i)
	}
	text.WriteString("intr 1" + strings.Repeat(" 0", 40000) + "\nctxt 5\n")
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "stat"), []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	New(Options{ProcRoot: root}).readStat(&Status{}, func(name string, err error) {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	})
}

func TestImpossiblePressureIsAbsent(t *testing.T) {
	for _, values := range []string{
		"avg10=NaN avg60=0 avg300=0 total=1", "avg10=0 avg60=-1 avg300=0 total=1", "avg10=0 avg60=0 avg300=101 total=1",
		"avg10=0 avg60=0 avg300=0 total=18446744073709551615", "avg10=1",
	} {
		for _, text := range []string{"some " + values, "some avg10=0 avg60=0 avg300=0 total=1\nfull " + values} {
			s, err := newFixture().with(fixture{"proc/pressure/cpu": text}).read(t, "")
			if err != nil || s.CPUPressure != nil || s.Absent["cpu_pressure"] == "" {
				t.Errorf("%q: %+v, %v", text, s.CPUPressure, err)
			}
		}
	}
}
