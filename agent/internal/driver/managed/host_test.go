package managed

import (
	"context"
	"testing"

	"headroom/agent/platform"
	"headroom/planner"
)

func needOf(dom *platform.Domain) (need planner.Need) {
	for _, claim := range dom.Hardware.Claims {
		need.Hardware.Claims = append(need.Hardware.Claims, planner.Claim(claim))
	}
	return need
}

func TestVMStaysWithItsVendorOfProcessors(t *testing.T) {
	var dom platform.Domain
	claimVendor(&dom, "GenuineIntel-6-85")
	need := needOf(&dom)
	for processor, want := range map[string]int{"GenuineIntel-6-143": 0, "AuthenticAMD-25-1": 1} {
		if problems := compareVendor(&need, processor); len(problems) != want {
			t.Errorf("%s: %q", processor, problems)
		}
	}
}

// poolsOfManager is a manager that knows the free bytes of some pools.
type poolsOfManager struct {
	Manager
	free map[string]float64
}

func (m poolsOfManager) FreeSpace(_ context.Context, pool string) (float64, bool) {
	free, isKnown := m.free[pool]
	return free, isKnown
}

func TestDisksThatMoveNeedRoomTogether(t *testing.T) {
	var dom platform.Domain
	for _, pool := range []string{"fast", "fast", "unknown"} {
		AddCopiedDisk(&dom, platform.Disk{}, pool, 10<<30)
	}
	for free, want := range map[float64]int{20 << 30: 0, 15 << 30: 1} {
		d := Driver{manager: poolsOfManager{free: map[string]float64{"fast": free}}}
		if problems := d.CompareDisks(t.Context(), needOf(&dom)); len(problems) != want {
			t.Errorf("%v bytes free: %q", free, problems)
		}
	}
}
