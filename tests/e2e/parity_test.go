package e2e

import (
	"context"
	"slices"
	"testing"

	"headroom/tests/e2e/parity"
	"headroom/tests/lab"
	"headroom/tests/testutil/require"
)

// TestParityWithVirsh plays a few cases. tests/safety/drain plays all.
//
//ci:hosts
func TestParityWithVirsh(t *testing.T) {
	wanted := []string{"cpu-host-model-2-cores", "firmware-ignition-argument", "channel-guest-agent-path", "control-missing-bridge"}

	c := prepareStorageSite(t).c
	require.Available(t, require.Lab, lab.StorageAvailable())
	site, err := parity.NewSite(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := site.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})

	cases := slices.DeleteFunc(parity.ListCases(), func(c parity.Case) bool { return !slices.Contains(wanted, c.Name) })
	outcomes, err := site.Play(t.Context(), cases)
	if err != nil || len(outcomes) != len(wanted) {
		t.Fatalf("%d of %d cases were played: %v", len(outcomes), len(wanted), err)
	}
	for _, played := range cases {
		if err := played.CheckOutcome(outcomes[played.Name]); err != nil {
			t.Errorf("%s: %v", played.Name, err)
		}
	}
}
