package e2e

import (
	"context"
	"slices"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/parity"
	"headroom/tests/require"
)

// TestParityWithVirsh plays a few cases of `make bench-drain ARGS='-only parity'`.
func TestParityWithVirsh(t *testing.T) {
	wanted := map[string]func(parity.Outcome) bool{
		"cpu-host-model-2-cores":     parity.Outcome.IsMigrated,
		"firmware-ignition-argument": parity.Outcome.IsNeedless, // until the operator accepts its file
		"channel-guest-agent-path":   parity.Outcome.IsMigrated,
		"control-missing-bridge":     func(o parity.Outcome) bool { return o.VirshFailure != "" },
	}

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

	cases := slices.DeleteFunc(parity.ListCases(), func(c parity.Case) bool { return wanted[c.Name] == nil })
	outcomes, err := site.Play(t.Context(), cases)
	if err != nil || len(outcomes) != len(wanted) {
		t.Fatalf("%d of %d cases were played: %v", len(outcomes), len(wanted), err)
	}
	for name, outcome := range outcomes {
		if outcome.IsFaulty() || !wanted[name](outcome) {
			t.Errorf("%s: %v", name, outcome)
		}
	}
}
