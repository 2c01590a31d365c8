package planner

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestNewOverloadGivesAwayAQuarterOfTheGuests(t *testing.T) {
	for name, c := range map[string]struct {
		gone             int
		after            time.Duration
		isDrained, waits bool
	}{
		"less than a quarter": {gone: 9, after: 30 * time.Second},
		"a quarter":           {gone: 10, after: 30 * time.Second, waits: true},
		"it has lasted":       {gone: 10, after: time.Minute},
		"the clock went back": {gone: 10, after: -time.Hour},
		"a drain":             {gone: 10, after: 30 * time.Second, isDrained: true},
	} {
		w := site("a", "free")
		for i := range 40 {
			w.put("a", VMID(fmt.Sprint("vm", i)), 0.8, 1)
		}
		w.round("a")

		source := w.hosts["a"]
		source.VMs = source.VMs[:40-c.gone]
		source.Draining = c.isDrained
		w.now = w.now.Add(c.after)

		d := w.round("a")
		if strings.Contains(d.Reason, "more follow if it lasts") != c.waits || (d.Action == ActionMove) == c.waits {
			t.Errorf("%s:\n%s", name, explain(d))
		}
	}
}

func TestStartingHostRefusesOnlyOptionalMigrations(t *testing.T) {
	w := newOverloadedSite()
	w.hosts["free"].IsStartingGuests = true

	for _, c := range []struct{ isDrain, isRequested, isRefused bool }{{isRefused: true}, {isDrain: true}, {isRequested: true}} {
		need := NeedOf(w.hosts["a"].VMs[0], *w.hosts["a"])
		need.Drain = c.isDrain
		need.Operator = c.isRequested

		if offer := MakeOffer(w.now, *w.hosts["free"], need, w.policy); (len(offer.Refusals) > 0) != c.isRefused {
			t.Errorf("%+v: %v", c, offer.Refusals)
		}
	}
}
