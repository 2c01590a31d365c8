package sites

import (
	"fmt"
	"testing"

	"headroom/tests/require"
)

func newFilledHost(name string, count int, gib float64) HostSpec {
	h := HostSpec{Name: name, Cores: 16, GiB: 64}
	for i := range count {
		h.VMs = append(h.VMs, VMSpec{Name: fmt.Sprint(name, "-", i), VCPUs: 2, GiB: gib, Cores: 0.3})
	}
	return h
}

// Two hosts have 88 % of their memory in use, and an empty one joins.
func TestEmptyHostJoinsAndFills(t *testing.T) {
	require.Time(t)
	u := Uneven{Hosts: []HostSpec{newFilledHost("hv1", 7, 8), newFilledHost("hv2", 7, 8), newFilledHost("hv3", 0, 0)}, LastJoins: true}
	got := PlayUneven(t, u)
	progress, err := u.Replay(got.Moves)
	if err != nil || len(got.Findings) > 0 || len(got.Moves) != 4 || progress[4].Gap != u.FindForcedGap() {
		t.Errorf("%+v, %v, %v; want four moves to the gap of one VM", got, progress, err)
	}
}

func TestForcedGapKnowsRulesAndSizes(t *testing.T) {
	u := Uneven{Hosts: []HostSpec{newFilledHost("hv1", 4, 16), newFilledHost("hv2", 0, 0)}}
	for pinned, want := range []float64{0, 0, 0, 50, 100} {
		if pinned > 0 {
			u.Hosts[0].VMs[pinned-1].IsPinned = true
		}
		if got := u.FindForcedGap(); got != want {
			t.Errorf("with %d pinned VMs the gap is %v, want %v", pinned, got, want)
		}
	}
}
