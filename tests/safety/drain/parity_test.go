package drain

import (
	"maps"
	"slices"
	"testing"

	"headroom/tests/e2e/parity"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil"
)

// parityBatch is how many VMs share one start of the agents.
const parityBatch = 12

// TestParity plays the cases in batches. Each subtest that -run selects enters its case, and judges the outcome once
// this function has returned.
func TestParity(t *testing.T) {
	requireSharedStorage(t)

	var selected []parity.Case

	outcomes := map[string]parity.Outcome{}

	for _, c := range parity.ListCases() {
		t.Run(c.Name, func(t *testing.T) {
			selected = append(selected, c)

			t.Parallel()

			outcome, isPlayed := outcomes[c.Name]
			if !isPlayed {
				t.Fatal("the case could not be played")
			}

			t.Log(outcome)
			testutil.Must(t, c.CheckOutcome(outcome))
		})
	}

	hosts := startParitySite(t)

	for batch := range slices.Chunk(selected, parityBatch) {
		played, err := hosts.Play(t.Context(), batch)
		if err != nil {
			t.Error(err)
		}

		maps.Copy(outcomes, played)
	}
}

// startParitySite returns two hosts that lack libvirt's hook, as new installations do.
func startParitySite(t *testing.T) *parity.Site {
	ctx := t.Context()
	c := labtest.Start(t, labtest.Options{Hosts: 2})

	for _, h := range c.Lab.Hosts() {
		_, err := h.Exec(ctx, "find", "/etc/libvirt/hooks", "-type", "f", "-delete")
		testutil.Must(t, err)
	}

	version, err := c.Lab.Host(0).Virsh(ctx, "--version")
	testutil.Must(t, err)
	t.Log("libvirt", version)

	hosts, err := parity.NewSite(ctx, c)
	testutil.Must(t, err)

	return hosts
}
