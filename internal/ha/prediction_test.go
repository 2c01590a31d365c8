package ha

import (
	"math"
	"strings"
	"testing"
)

const gib = 1024

// The expected scores are results of proxmox-resource-scheduling 2.1.0.
func TestScoresAreThoseOfProxmox(t *testing.T) {
	small := scoredNode{capacity: Load{8, 32 * gib}}
	medium := scoredNode{capacity: Load{16, 64 * gib}}
	large := scoredNode{capacity: Load{48, 128 * gib}}

	for name, c := range map[string]struct {
		nodes []scoredNode
		want  []float64
	}{
		"configured sizes, one without a CPU limit": {
			[]scoredNode{small.withGuest(Load{4, 8 * gib}), medium.withGuest(Load{0, 24 * gib}), large.withGuest(Load{16, 64 * gib})},
			[]float64{0.2194926504922145, 0.7394782096431157, 1},
		},
		"measured use": {
			[]scoredNode{small.withGuest(Load{1, 8 * gib}), medium.withGuest(Load{12, 24 * gib}), large.withGuest(Load{6, 64 * gib})},
			[]float64{0.24247720625056884, 0.7169974902228844, 1},
		},
	} {
		for i, score := range scoreNodes(c.nodes, Load{4, 16 * gib}) {
			if math.Abs(score-c.want[i]) > 1e-12 {
				t.Errorf("%s: node %d scores %v, want %v", name, i, score, c.want[i])
			}
		}
	}
}

// newLoadedCluster has a guest of 20 GiB on a, which only fits on b. Both schedulers choose b, the emptier one.
func newLoadedCluster(scheduler Scheduler) Cluster {
	newNode := func(name string, takenGiB float64) *Node {
		return &Node{
			Manager:   Manager{Node: name, Open: []string{"a", "b", "c"}, Scheduler: scheduler, LoadCountings: []Counting{CountsAll}},
			Host:      name,
			CPUs:      16,
			MemoryMiB: 64 * gib,
			FreeMiB:   (64 - takenGiB) * gib,
			Use:       Load{2, takenGiB * gib},
			Others:    []Load{{2, takenGiB * gib}},
		}
	}

	c := Cluster{newNode("a", 20), newNode("b", 40), newNode("c", 50)}
	c[0].Guests = []Guest{{Resource: Resource{ID: "vm:2"}, SizeMiB: 20 * gib, NeedMiB: 20 * gib, Configured: Load{2, 20 * gib}}}
	return c
}

func addStopped(c Cluster) {
	c[0].Stopped = []StoppedResource{{Resource{ID: "vm:1"}, Load{2, 16 * gib}}}
}

var predictions = map[string]struct {
	scheduler Scheduler
	change    func(Cluster)
	want      string
}{
	"static":                         {Static, func(Cluster) {}, ""},
	"dynamic":                        {Dynamic, func(Cluster) {}, ""},
	"static counts a stopped guest":  {Static, addStopped, "c"},
	"dynamic does not":               {Dynamic, addStopped, ""},
	"either of two equal nodes":      {Static, func(c Cluster) { c[2].Others = c[1].Others }, "c"},
	"a later scheduler":              {"forecast", func(Cluster) {}, `unknown: headroom does not know HA's scheduler "forecast"`},
	"a guest of unknown size":        {Static, func(c Cluster) { c[1].Others = []Load{{}} }, "unknown: b has not reported"},
	"which dynamic does not need":    {Dynamic, func(c Cluster) { c[1].Others = []Load{{}} }, ""},
	"a node without an agent":        {Static, func(c Cluster) { c[0].Open = append(c[0].Open, "d") }, "unknown: no agent has reported on d"},
	"unknown, but every choice fits": {"forecast", func(c Cluster) { c[2].FreeMiB = 20 * gib }, ""},
	"unknown, but a rule leaves one node": {"forecast", func(c Cluster) {
		c[0].Guests[0].Rule.Priorities = map[string]int{"c": 1}
	}, "c"},
	"only at full size": {Static, func(c Cluster) {
		c[0].Guests[0].NeedMiB = gib
		c[1].FreeMiB = 19 * gib
	}, "b at full size"},
	"the version is not known": {Static, func(c Cluster) {
		c[0].LoadCountings = []Counting{CountsAll, CountsResources}
		c[1].Guests = []Guest{{Configured: Load{1, gib}}}
	}, "c"},
}

func TestCrowdingIsPredictedOrUnknown(t *testing.T) {
	for name, test := range predictions {
		c := newLoadedCluster(test.scheduler).with(test.change)

		got := ""
		switch crowding, isFound := c.findCrowding(c[0]); {
		case !isFound:
		case crowding.WhyUnknown != "":
			got = "unknown: " + crowding.WhyUnknown
		case crowding.FitsAtMeasuredUse:
			got = crowding.To.Host + " at full size"
		default:
			got = crowding.To.Host
		}

		isUnknown := strings.HasPrefix(test.want, "unknown")
		if isMatch := got == test.want || isUnknown && strings.HasPrefix(got, test.want); !isMatch {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestCureMustNotHarmAnotherFailure(t *testing.T) {
	for name, test := range map[string]struct {
		guestOfCGiB float64
		want        Cure
	}{
		"c's guest fits anywhere":              {1, Cure{UsesStatic: true}},
		"static would send c's guest to b too": {30, Cure{}},
	} {
		// By count, a's guest goes to c, and c's guest to a. By size, both go to b.
		c := newLoadedCluster(Basic)
		for _, n := range c {
			n.Countings, n.LoadCountings = n.LoadCountings, nil
		}
		size := test.guestOfCGiB * gib
		c[0].Others = []Load{{2, 30 * gib}}
		c[1].Others = []Load{{1, 10 * gib}, {1, 10 * gib}, {1, 20 * gib}}
		c[2].Guests = []Guest{{Resource: Resource{ID: "vm:3"}, SizeMiB: size, NeedMiB: size, Configured: Load{2, size}}}

		recovery := c.CheckRecovery()
		c.AddCures(&recovery)
		if len(recovery.Crowdings) != 1 || recovery.Crowdings[0].Cure != test.want {
			t.Errorf("%s: got %+v, want %+v", name, recovery.Crowdings, test.want)
		}
	}
}
