package capacity_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"headroom/agent/internal/rooms/roomstest"
	"headroom/planner"
)

func TestUnreachableHostIsNoCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hv := roomstest.Start(t, []planner.VM{roomstest.NewVM("db", 40)}, []planner.VM{roomstest.NewVM("mail", 40)}, nil)
		for _, isDown := range []bool{false, true} {
			hv[2].Mesh.SetCutOff(isDown)
			answer, err := hv[0].Capacity(t.Context())
			if err != nil || answer.Hosts[0].Fits == isDown {
				t.Errorf("hv3 is down: %t; answer %+v, error %v", isDown, answer, err)
			}
		}
	})
}

func TestFailoverCheckRefusesOnlyWhatCostsNPlus1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hv := roomstest.Start(t, []planner.VM{roomstest.NewVM("small", 4), roomstest.NewVM("db", 24), roomstest.NewVM("mail", 24)},
			[]planner.VM{roomstest.NewVM("large", 48)}, nil)
		check := hv[0].NewFailoverCheck(t.Context(), []planner.HostID{"hv3"})
		if refusals := check([]planner.VMID{"small"}, "hv3"); len(refusals) > 0 {
			t.Errorf("small is refused: %v", refusals)
		}
		refusals := check([]planner.VMID{"db"}, "hv3")
		if len(refusals) != 1 || refusals[0].Kind != planner.RefuseFailover || !strings.Contains(refusals[0].Text, "hv2") {
			t.Errorf("db takes the only place of large, and gets the refusals %v", refusals)
		}
	})
}
