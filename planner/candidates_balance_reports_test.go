package planner

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// The situations in this file are those of public reports about other balancers. Sizes that a report
// does not give are made up.

// gyptazy/ProxLB 128 and 390: at 74 % beside 70 %, or 70 % beside 63 %, VMs went round for ever.
func TestNearlyBalancedHostsStayAsTheyAre(t *testing.T) {
	for _, counts := range [][3]int{{24, 23, 22}, {22, 20, 20}} {
		w := site("a", "b", "c")
		for i, id := range w.ids() {
			w.fill(id, counts[i], 2)
		}
		if migrations := w.playAll(45*time.Minute, nil); len(migrations) > 0 {
			t.Errorf("%v VMs: %s", counts, explain(migrations[0]))
		}
	}
}

// gyptazy/ProxLB 378: beside anti-affinity groups, one host was emptied and another got more than it has.
func TestBalanceOverfillsNoHostAndPartsNoAntiAffineVMs(t *testing.T) {
	w := site("a", "b", "c", "d", "e")
	for i, sizes := range [][]MiB{{24, 8, 4}, {24, 16}, {8}, {24, 16, 8, 8}, {24, 16, 8, 4, 4}} {
		id := w.ids()[i]
		w.hosts[id].Capacity.Memory = 60160
		for k, gib := range sizes {
			if vm := w.put(id, VMID(fmt.Sprint(id, k)), 0.2, gib); gib == 24 {
				vm.Policy.AntiAffinity = []string{"a0", "b0", "d0", "e0"}
			}
		}
	}
	for range 60 {
		w.playAll(time.Minute, nil)
		for id, h := range w.hosts {
			large := slices.DeleteFunc(slices.Clone(h.VMs), func(vm VM) bool { return vm.Memory < 24<<10 })
			if len(h.VMs) == 0 || len(large) > 1 || w.memoryShare(id) > 1 {
				t.Fatalf("%s has %d VMs, %d rivals and %.2f of its memory in use", id, len(h.VMs), len(large), w.memoryShare(id))
			}
		}
	}
	// The gap was 0.82. What stays of it keeps the last place for a VM of 24 GiB.
	hasPlace := slices.ContainsFunc(w.ids(), func(id HostID) bool { return w.hosts[id].sumMemory(0).FindFree() >= 24<<10 })
	if gap := w.memoryGap(); gap > 0.21 || !hasPlace {
		t.Errorf("a gap of %.2f stays; a place for 24 GiB: %v", gap, hasPlace)
	}
}

// credativ/ProxLB 44: of 140 desktops so many left the busy host that it was idle, and the next one busy.
func TestManySmallVMsDoNotOvershoot(t *testing.T) {
	w := site("a", "b", "c")
	for i := range 60 {
		host, cores := w.ids()[i%3], []float32{0.6, 0.05, 0.05}[i%3]
		w.put(host, VMID(fmt.Sprint("vm", i)), float64(cores), 1).Observed.CPU = Observed{Past: slices.Repeat([]float32{cores}, 24), PastUntil: w.now}
	}
	migrations := w.playAll(45*time.Minute, nil)
	if share := func(id HostID) float64 { return w.hosts[id].Use().CPUShare }; len(migrations) == 0 || share("a") < max(share("b"), share("c")) {
		t.Errorf("%d moves leave %.2f, %.2f and %.2f of the cores in use", len(migrations), share("a"), share("b"), share("c"))
	}
}

// kubernetes-sigs/descheduler 1695: a pod that makes any node too full was evicted every five minutes.
func TestVMThatFillsAnyHostStays(t *testing.T) {
	w := site("a", "b", "c")
	w.put("a", "large", 2, 48)
	w.fill("b", 1, 4)
	if migrations := w.playAll(time.Hour, nil); len(migrations) > 0 {
		t.Error(explain(migrations[0]))
	}
}

// lxc/incus 3237: the balancer left out servers that were candidates. Here the fullest can give nothing
// away while its VMs start and stop, and the emptiest can take nothing.
func TestOtherHostsBalanceBesideTwoThatCannot(t *testing.T) {
	w := site("builds", "full", "older", "spacious")
	w.hosts["older"].CPUModel = "older"
	w.fill("builds", 15, 4)
	w.fill("full", 12, 4)
	w.fill("spacious", 2, 4)
	builds := w.hosts["builds"].VMs
	for i := range builds {
		builds[i].Policy.Pin = PinHere
	}
	for i := range 6 {
		w.hosts["builds"].VMs = builds[:15-i%2]
		w.playAll(10*time.Minute, nil)
	}
	if full, spacious := w.memoryShare("full"), w.memoryShare("spacious"); full-spacious > 0.13 {
		t.Errorf("%.2f beside %.2f after an hour", full, spacious)
	}
}

// A probe that is lost, or that shows the gossip to be old, must not put the VMs off for an hour.
func TestBalanceGoesOnAfterAMisleadingRound(t *testing.T) {
	for name, spoil := range map[string]func(*Offer){
		"old gossip":  func(o *Offer) { o.Use.Allocated = 48 << 10 },
		"late answer": func(o *Offer) { o.Age = time.Hour },
	} {
		w := site("a", "b")
		w.fill("a", 3, 16)
		w.playAll(10*time.Minute, nil)
		r := BeginRound(w.now, *w.hosts["a"], w.peers("a"), w.states["a"], w.policy, w.rng)
		c := r.Finish(func(need Need, hosts []HostID) []Offer {
			offers := w.probe(need, hosts)
			spoil(&offers[0])
			return offers
		})
		w.states["a"] = r.State.NoteConclusion(w.now, c, w.policy)
		if migrations := w.playAll(15*time.Minute, nil); c.Decision.Action == ActionMove || len(migrations) != 1 {
			t.Errorf("%s: %s, and then %d moves", name, c.Decision.Action, len(migrations))
		}
	}
}
