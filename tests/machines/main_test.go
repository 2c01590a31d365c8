package machines_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"headroom/tests/machines"
)

// outcome is how a test on whole machines has ended.
type outcome int

const (
	passed outcome = iota
	failed
	// crashed is a failure on machines whose hypervisor has crashed; see FindUnrelatedCrash.
	crashed
)

// outcomeLog has the outcomes of tests by name.
type outcomeLog struct {
	mu     sync.Mutex
	byTest map[string]outcome
}

var outcomes = outcomeLog{byTest: map[string]outcome{}}

// add keeps the highest outcome of a test.
func (l *outcomeLog) add(test string, o outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byTest[test] = max(l.byTest[test], o)
}

// planSecondRun reports whether all failures are crashes. If so, skip is a pattern for the tests that have passed.
func (l *outcomeLog) planSecondRun() (skip string, ok bool) {
	all := slices.Collect(maps.Values(l.byTest))
	if !slices.Contains(all, crashed) || slices.Contains(all, failed) {
		return "", false
	}
	var done []string
	for _, test := range slices.Sorted(maps.Keys(l.byTest)) {
		if l.byTest[test] == passed {
			done = append(done, test)
		}
	}
	return "^(" + strings.Join(done, "|") + ")$", true
}

// TestMain repeats, once and on new machines, the tests whose emulated hypervisor has crashed. They must then pass.
func TestMain(m *testing.M) {
	code := m.Run()
	if skip, ok := outcomes.planSecondRun(); ok {
		fmt.Println("an emulated hypervisor has crashed: running all tests again except", skip)
		if chosen := flag.Lookup("test.skip").Value.String(); chosen != "" {
			skip += "|" + chosen
		}
		if err := flag.Set("test.skip", skip); err != nil {
			panic(err)
		}
		code = m.Run()
	}
	os.Exit(code)
}

// recordOutcome adds the test to outcomes when it ends.
func recordOutcome(t *testing.T) {
	t.Cleanup(func() {
		if t.Failed() {
			outcomes.add(t.Name(), failed)
			return
		}
		outcomes.add(t.Name(), passed)
	})
}

// bootMachines starts machines without the package, and ends them with the test.
func bootMachines(ctx context.Context, t *testing.T, releases ...machines.Release) *machines.Group {
	t.Helper()
	g, err := machines.Up(ctx, releases...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			recordCrash(t, g)
		}
		if err := g.Down(); err != nil {
			t.Error(err)
		}
	})
	return g
}

func recordCrash(t *testing.T, g *machines.Group) {
	if evidence := g.FindUnrelatedCrash(); evidence != "" {
		t.Log("the hypervisor has crashed on", evidence)
		outcomes.add(t.Name(), crashed)
	}
}

func TestOnlyCrashesAreRepeated(t *testing.T) {
	for _, c := range []struct {
		byTest map[string]outcome
		skip   string
	}{
		{map[string]outcome{"TestA": passed}, ""},
		{map[string]outcome{"TestA": passed, "TestB": failed}, ""},
		{map[string]outcome{"TestA": crashed, "TestB": failed}, ""},
		{map[string]outcome{"TestA": crashed}, "^()$"},
		{map[string]outcome{"TestA": passed, "TestB": crashed, "TestC": passed}, "^(TestA|TestC)$"},
	} {
		log := outcomeLog{byTest: c.byTest}
		if skip, ok := log.planSecondRun(); skip != c.skip || ok != (c.skip != "") {
			t.Errorf("%v: skip %q and repeat %v, want %q", c.byTest, skip, ok, c.skip)
		}
	}
}
