package lifecycle

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// problem has no host if it is one of the cluster.
type problem struct{ code, host string }

var (
	panicLine   = regexp.MustCompile(`(?m)^(?:panic: |fatal error: |.*panicked).*`)
	problemLine = regexp.MustCompile(`a problem has begun" code=(\w+) problem="(?:(\w+): )?.*`)
)

// findFaults returns the panics of a log, and its false alarms: the problems that are not among the truths.
func findFaults(log string, truths map[problem]bool) []string {
	faults := panicLine.FindAllString(log, -1)

	for _, match := range problemLine.FindAllStringSubmatch(log, -1) {
		if !truths[problem{match[1], match[2]}] {
			faults = append(faults, match[0])
		}
	}

	return faults
}

// isLogged reports whether a log has the beginning of a problem. If so, findFaults can also see a false alarm.
func isLogged(log string, p problem) bool {
	return slices.ContainsFunc(problemLine.FindAllStringSubmatch(log, -1), func(match []string) bool {
		return p == problem{match[1], match[2]}
	})
}

const unreachableLine = `level=WARN msg="a problem has begun" code=host_unreachable problem="hv1: it does not answer"`

func TestPanicsAndFalseAlarmsAreFaults(t *testing.T) {
	truths := map[problem]bool{{"host_unreachable", "hv1"}: true}

	for log, want := range map[string]int{
		unreachableLine: 0,
		unreachableLine + "\npanic: runtime error\n":      1,
		`level=ERROR msg="a handler has panicked"`:        1,
		strings.ReplaceAll(unreachableLine, "hv1", "hv2"): 1,
	} {
		if got := findFaults(log, truths); len(got) != want {
			t.Errorf("%q has the faults %q, want %d", log, got, want)
		}
	}
}

func TestProblemIsLoggedOnlyByItsOwnLine(t *testing.T) {
	for p, want := range map[problem]bool{
		{"host_unreachable", "hv1"}: true,
		{"host_unreachable", "hv2"}: false,
		{"host_replaced", "hv1"}:    false,
	} {
		if isLogged(unreachableLine, p) != want {
			t.Errorf("%v: want %t", p, want)
		}
	}
}
