package planner

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// newOverloadedSite has host a at 150 %, host b nearly full, and the empty host free.
func newOverloadedSite() *world {
	w := site("a", "b", "free")
	w.policy.MaxDrainOutgoing, w.policy.MaxDrainIncoming = 4, 4
	for i := range 12 {
		w.put("a", VMID(fmt.Sprint("vm", i)), 2, 1)
	}
	w.put("b", "db", 14.2, 1)
	return w
}

func newArrival(concurrency int) []Incoming {
	return []Incoming{{Need: Need{VM: "other", From: "c", Memory: 1024, CPU: ConstantDemand(1), ReliefConcurrency: concurrency}}}
}

func TestBusyDestinationIsWaitedForButNotForEver(t *testing.T) {
	for _, becomesFree := range []bool{true, false} {
		w := newOverloadedSite()
		w.hosts["free"].Incoming = newArrival(0)
		if d := w.round("a"); d.Action != ActionStay || !strings.Contains(d.Reason, "waits until free receives fewer VMs") {
			t.Fatalf("want a wait:\n%s", explain(d))
		}
		want := HostID("free")
		if becomesFree {
			w.hosts["free"].Incoming = nil
		} else {
			w.now = w.now.Add(10 * time.Minute)
			want = "b"
		}
		if d := w.round("a"); d.To != want {
			t.Errorf("want a migration to %s:\n%s", want, explain(d))
		}
	}
}

func TestChoiceOfADestinationForRelief(t *testing.T) {
	for name, c := range map[string]struct {
		change func(w *world, free *Host)
		want   HostID
	}{
		"the other copy tolerates company": {func(*world, *Host) {}, "free"},
		"the other copy needs the link":    {func(_ *world, free *Host) { free.Incoming = newArrival(1) }, ""},
		"max_incoming":                     {func(w *world, _ *Host) { w.policy.MaxDrainIncoming = 1 }, ""},
		"an open host is as good": {func(w *world, free *Host) {
			free.Incoming = newArrival(1)
			w.hosts["b"].VMs = nil
		}, "b"},
		"the busy host lacks memory too": {func(_ *world, free *Host) {
			free.Incoming = newArrival(1)
			free.Capacity.Memory = 1500
		}, "b"},
		"a peak that no forecast shows yet": {func(w *world, _ *Host) { w.put("free", "batch", 4, 1).NowCPU = 16 }, "b"},
	} {
		w := newOverloadedSite()
		w.hosts["free"].Incoming = newArrival(4)
		c.change(w, w.hosts["free"])
		if d := w.round("a"); d.To != c.want {
			t.Errorf("%s: want the destination %q:\n%s", name, c.want, explain(d))
		}
	}
}

func TestSecondMigrationForRelief(t *testing.T) {
	for obstacle, change := range map[string]func(w *world, a *Host){
		"none":                     func(*world, *Host) {},
		"max_outgoing":             func(w *world, _ *Host) { w.policy.MaxDrainOutgoing = 1 },
		"a bandwidth limit":        func(w *world, _ *Host) { w.policy.BandwidthLimit = w.policy.Bandwidth },
		"a slow link":              func(w *world, _ *Host) { w.policy.Bandwidth = 100e6 },
		"the first needs the link": func(w *world, a *Host) { a.VMs[0].DirtyRate = 0.4 * w.policy.Bandwidth },
		"the first is enough":      func(_ *world, a *Host) { a.VMs = a.VMs[:9] },
		"only a full destination":  func(w *world, _ *Host) { delete(w.hosts, "free") },
	} {
		t.Run(obstacle, func(t *testing.T) {
			w := newOverloadedSite()
			w.hosts["a"].Outgoing = []VMID{"vm0"}
			change(w, w.hosts["a"])
			checkMigration(t, w.round("a"), CauseContention, obstacle == "none")
		})
	}
}

func TestOnlyFreeHostOfManyIsProbed(t *testing.T) {
	w := newOverloadedSite()
	delete(w.hosts, "b")
	for i := range 30 {
		id := HostID(fmt.Sprint("full", i))
		w.hosts[id] = testHost(id, 16, 64<<10)
		w.put(id, VMID(id), 17, 1)
	}
	for range 10 {
		if d := w.round("a"); d.To != "free" {
			t.Fatal(explain(d))
		}
	}
}
