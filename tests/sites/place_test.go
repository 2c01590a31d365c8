package sites

import (
	"fmt"
	"strings"
	"testing"

	"headroom/agent/api"
)

// askPlace returns the host for a new VM; empty: it gets none.
func (h *Host) askPlace(r api.PlaceRequest) string {
	p, err := Try[api.Placements](h, "POST /place", r)
	if err != nil {
		h.site.T.Logf("place %s: %v", r.Name, err)
		return ""
	}
	return p.VMs[0].Best.Host
}

// askAtOnce puts two requests at the same time, each to another host.
func askAtOnce(hv []*Host, first, second api.PlaceRequest) (a, b string) {
	answer := make(chan string)
	go func() { answer <- hv[0].askPlace(first) }()
	b = hv[1].askPlace(second)
	return <-answer, b
}

func newSlotRequest(name string, rules ...api.Rule) api.PlaceRequest {
	return api.PlaceRequest{Name: name, VCPUs: 1, MemoryMiB: gib, ReserveS: 900, Rules: rules}
}

func must(kind, value string) api.Rule { return api.Rule{Kind: kind, Value: value, Level: "must"} }

func TestTwoCallersGetOneHostForOneName(t *testing.T) {
	runHosts(t, "advise", []HostSpec{newHost("hv1", newVM("a", 8, 1)), newHost("hv2", newVM("b", 8, 2)), newHost("hv3")}, func(s *Site, hv []*Host) {
		for i := range 8 {
			r := newSlotRequest(fmt.Sprint("db", i))
			if a, b := askAtOnce(hv, r, r); a != b || a == "" {
				s.T.Errorf("%s is to be started on %q and on %q", r.Name, a, b)
			}
		}
	})
}

func TestTwoCallersGetTwoZonesForAntiAffineVMs(t *testing.T) {
	hosts := []HostSpec{newHost("a1").inZone("a"), newHost("a2").inZone("A"), newHost("b1", newVM("busy", 32, 6)).inZone("b")}
	runHosts(t, "advise", hosts, func(s *Site, hv []*Host) {
		for i := range 8 {
			rule := must("anti-affinity", fmt.Sprint("zones:g", i))
			a, b := askAtOnce(hv, newSlotRequest(fmt.Sprint("x", i), rule), newSlotRequest(fmt.Sprint("y", i), rule))
			if a == "" || b == "" || a[0] == b[0] {
				s.T.Errorf("two rivals are to be started on %q and %q", a, b)
			}
		}
	})
}

func TestKnownNameGetsNoOtherHost(t *testing.T) {
	old := VMSpec{Name: "old", VCPUs: 2, GiB: 4, IsOff: true}
	hosts := []HostSpec{newHost("hv1", newVM("a", 8, 3), old), newHost("hv2", newVM("b", 8, 3), old), newHost("hv3"), newHost("hv4")}
	runHosts(t, "advise", hosts, func(s *Site, hv []*Host) {
		for _, r := range []api.PlaceRequest{newSlotRequest("app", must("affinity", "old")), newSlotRequest("old")} {
			if h := hv[0].askPlace(r); h != "hv1" && h != "hv2" {
				s.T.Errorf("old is defined on hv1 and hv2, and %s is sent to %q", r.Name, h)
			}
		}
		if h := hv[0].askPlace(newSlotRequest("a", must("host", "hv2"))); h != "" {
			s.T.Errorf("a runs on hv1, and is sent to %s", h)
		}
		r := newSlotRequest("db3")
		first := hv[0].askPlace(r)
		r.MemoryMiB *= 2
		if h := hv[0].askPlace(r); h != first {
			s.T.Errorf("db3 has a slot on %s, and with more memory gets %q", first, h)
		}
	})
}

func TestZoneOfAnUnreachableHostIsAvoided(t *testing.T) {
	hosts := []HostSpec{newHost("a1", newVM("etcd1", 4, 0.2).apart("zones:etcd")).inZone("a"), newHost("b1").inZone("b"),
		newHost("b2", newVM("etcd2", 4, 0.2).apart("zones:etcd")).inZone("b"), newHost("c1", newVM("busy", 32, 6)).inZone("c")}
	runHosts(t, "advise", hosts, func(s *Site, hv []*Host) {
		hv[2].StopAgent()
		s.WarmUp()
		r := newSlotRequest("etcd3", must("anti-affinity", "zones:etcd"))
		if r.ReserveS = 0; hv[0].askPlace(r) != "c1" {
			s.T.Error("place does not name the only zone that is known to be free")
		}
		if hv[0].Drain(api.DrainRequest{Force: true}); s.Where("etcd1") != "c1" {
			s.T.Errorf("a forced drain has given up a rule without need: %s", s.DescribeLayout())
		}
	})
}

// TestPlaceSaysThatNoSlotIsHeld has a host that may start a VM and cannot promise it the cores.
func TestPlaceSaysThatNoSlotIsHeld(t *testing.T) {
	runHosts(t, "advise", []HostSpec{newHost("hv1", newVM("a", 4, 7), newVM("b", 4, 7))}, func(s *Site, hv []*Host) {
		r := api.PlaceRequest{Name: "new", VCPUs: 8, MemoryMiB: 4 * gib}
		const why = "needs 7.00 cores, 2.00 are left"
		if reason := Ask[api.Placements](hv[0], "POST /place", r).VMs[0].Best.Reason; !strings.Contains(reason, "no slot for the VM, which "+why) {
			s.T.Errorf("place says %q", reason)
		}
		r.ReserveS = 900
		if _, err := Try[api.Placements](hv[0], "POST /place", r); err == nil || !strings.Contains(err.Error(), why) {
			s.T.Errorf("with --reserve it says %v", err)
		}
	})
}
