package main

import (
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"headroom/planner/simulate"
)

func TestDailyJobStartsAtItsTime(t *testing.T) {
	j := dailyJob{cores: 6, start: 23*hour + 45*minute, varies: 10 * minute, lasts: hour, seed: 3}
	starts := map[int64]bool{}
	for date := int64(100); date < 120; date++ {
		w := j.on(date)
		if late := w.from - date*day - j.start; late < -j.varies || late > j.varies {
			t.Errorf("day %d: starts %d s late, at most %d are allowed", date, late, j.varies)
		}
		starts[w.from%day] = true
		if a, b := j.demand(w.from), j.demand(w.to-1); a != 6 || b != 6 { // the end is on the next day
			t.Errorf("day %d: needs %v and %v cores at its ends, want 6", date, a, b)
		}
		if a, b := j.demand(w.from-1), j.demand(w.to); a != 0 || b != 0 {
			t.Errorf("day %d: needs %v and %v cores before and after, want 0", date, a, b)
		}
	}
	if len(starts) < 10 {
		t.Errorf("only %d different starts in 20 days", len(starts))
	}
}

func TestDemandStaysAroundItsLevel(t *testing.T) {
	d := steady(2, 7)
	for at := int64(today); at < today+hour; at++ {
		if x := d(at); math.Abs(x-2) > 0.4 || x != steady(2, 7)(at) {
			t.Fatalf("second %d: %v cores", at, x)
		}
	}
	if m := d.mean(window{today, today + day}); math.Abs(m-2) > 0.05 {
		t.Errorf("mean of a day: %v cores, want about 2", m)
	}
}

// VMs with the same seed burst together, and once in every period.
func TestBurstsTogether(t *testing.T) {
	a, b := bursts(3, hour, 5), bursts(2, hour, 5)
	for n := int64(0); n < 10; n++ {
		long := 0
		for at := today + n*hour; at < today+(n+1)*hour; at++ {
			if (a(at) > 0) != (b(at) > 0) {
				t.Fatalf("second %d: %v and %v cores", at, a(at), b(at))
			}
			if a(at) > 0 {
				long++
			}
		}
		if long != burstLength {
			t.Errorf("hour %d has %d s of burst, want %d", n, long, burstLength)
		}
	}
}

// One VM of 16 GiB leaves over a link of 1 Gbit/s, at 112 MiB/s. It changes 15 MiB/s, so the copy
// sends 1.15 times its memory.
func TestCopyTakesAsLongAsTheLink(t *testing.T) {
	s := crowdedCluster(1, steadyVMs())
	s.link, s.end = 1, begins+5*minute
	s.setMemory(16)
	s.addDemand(0, during(6, window{begins, begins + day}))
	c, err := s.play(s.buildSetup(), simulate.Options{Policy: "reactive-85"})
	if err != nil || len(c.migrations) != 1 {
		t.Fatalf("%v, want one move:\n%s", err, c.describeEvents())
	}
	m := c.migrations[0]
	if took := float64(m.to - m.from); math.Abs(took-146.2*1.15) > 3 {
		t.Errorf("copied for %v s", took)
	}
	if before, after := c.sumContention(m.window), c.sumContention(window{m.to + 1, s.end}); before < 100 || after != 0 || c.lastContention() != m.to {
		t.Errorf("%v core-seconds of contention during the copy and %v after it, want some and none", before, after)
	}
}

// The real planner meets an overload before it begins. The first VM leaves early in the rise, and
// may not be enough.
func TestAgentsEndOverload(t *testing.T) {
	vms := steadyVMs()
	if err := learnHistory(vms[:2], begins-warmUp); err != nil {
		t.Fatal(err)
	}
	for i := range vms {
		vms[i].history = vms[min(i, 1)].history // nearly the same, and learning takes most of the time
	}
	s := crowdedCluster(2, vms)
	s.end = overloadAt + 5*minute
	s.setMemory(4)
	s.addOverload()
	c, err := s.play(s.buildSetup(), simulate.Options{Policy: "headroom"})
	if err != nil {
		t.Fatal(err)
	}
	if len(c.migrations) < 1 || len(c.migrations) > 2 || c.migrations[0].home != 0 || c.sumContention(c.span) > 5 || c.lastContention() > c.lastMigration() {
		t.Errorf("%.0f core-seconds of contention, want hardly any, and one or two moves:\n%s", c.sumContention(c.span), c.describeEvents())
	}
}

// The page has also what an earlier run measured.
func TestPage(t *testing.T) {
	file := filepath.Join(t.TempDir(), "results")
	earlier := measured{figures: figures{MigrationsPerVMDay: new(3.0)}, Overloads: strings.Fields("a b c d e f g h i"),
		Scenarios: []scenarioResult{{"a burst", 20, policyResult{12.4, 3}, policyResult{14, 4}, policyResult{13, 2}, policyResult{5, 21}}}}
	var r results
	if err := errors.Join(r.load(file), earlier.save(file), r.load(file)); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for _, s := range r.sections() {
		if !strings.HasSuffix(s.howToRead, ".") {
			t.Errorf("%s: %q is no sentence", s.title, s.howToRead)
		}
		text.WriteString(s.table + "\n")
	}
	for _, line := range []string{"| most migrations of one VM in a day | 3 |\n",
		"| a burst | 20 | 12 / 3, a loss | 14 / 4, a loss | 13 / 2, a loss | 5 / 21 |\n", "| 16 GiB | d | e | f |\n"} {
		if !strings.Contains(text.String(), line) {
			t.Errorf("%q is missing in\n%s", line, text.String())
		}
	}
}
