package simulation

import (
	"flag"
	"testing"

	"headroom/tests/testutil/require"
)

var herdsFlag = flag.Uint64("herds", 20, "how many seeds TestHerdBound runs for each kind of cluster")

// herd is a kind of cluster, with its limits.
type herd struct {
	HerdConfig
	// maxRefused is a share of the first choices, and maxArrivals counts the VMs of one destination.
	maxRefused  float64
	maxArrivals int
	require     func(testing.TB)
}

// TestHerdBound overloads 20 of 100 hosts at once. All must be relieved, and spread over the destinations.
func TestHerdBound(t *testing.T) {
	for name, h := range map[string]herd{
		"capacity for one VM":    {HerdConfig{Scale: 1}, 0.05, 3, require.Time},
		"capacity for three VMs": {HerdConfig{Scale: 2}, 0.05, 3, require.Time},
		"three incoming":         {HerdConfig{Scale: 2, MaxIncoming: 3}, 0.05, 3, require.Release},

		"at once":                {HerdConfig{Scale: 1, AtOnce: true}, 0.6, 3, require.Release},
		"three incoming at once": {HerdConfig{Scale: 2, MaxIncoming: 3, AtOnce: true}, 0.15, 3, require.Release},
	} {
		t.Run(name, func(t *testing.T) {
			h.require(t)
			t.Parallel()
			h.playSeeds(t)
		})
	}
}

func (h herd) playSeeds(t *testing.T) {
	var asked, refused, mostArrivals int

	h.Agents = 100
	h.Hot = 20

	for i := range *herdsFlag {
		h.Seed = *firstFlag + i

		r := Herd(h.HerdConfig)
		if r.Violation != "" || r.Moved < h.Hot || r.StillHot > 0 || r.Busiest > h.maxArrivals {
			t.Errorf("seed %d: %+v", h.Seed, r)
		}

		asked += r.Asked
		refused += r.FirstRefusals
		mostArrivals = max(mostArrivals, r.Busiest)
	}

	t.Logf("%d of %d first choices were refused; at most %d VMs went to one host", refused, asked, mostArrivals)

	if float64(refused) >= h.maxRefused*float64(asked) {
		t.Errorf("want under %g %% of refusals", 100*h.maxRefused)
	}
}
