package safety

import (
	"testing"

	"headroom/planner"
)

func TestOlderDestinationIsNamedOnlyForNetworkDisks(t *testing.T) {
	var need planner.Need
	if got := ReadUnchecked(&need, false, nil); got != nil {
		t.Errorf("without network disks: %q", got)
	}
	need.Hardware.Claims = []planner.Claim{{Kind: KindNetworkDisk}}
	if older, current := ReadUnchecked(&need, false, nil), ReadUnchecked(&need, true, nil); len(older) != 1 || current != nil {
		t.Errorf("got %q and %q", older, current)
	}
}
