package sites

import (
	"testing"
	"time"

	"headroom/agent/api"
)

// After a drain and its return, both VMs have migrated twice. The hosts are so small that the gain is low.
func TestDampingDoesNotHoldVMsAgainstAReservation(t *testing.T) {
	for name, c := range map[string]struct {
		request  api.ReserveRequest
		wantsVMs int
	}{
		"for a VM":     {api.ReserveRequest{VM: "db", Cores: 0.74}, 1},
		"for the host": {api.ReserveRequest{Cores: 0.69}, 1},
		"that fits":    {api.ReserveRequest{VM: "db", Cores: 0.2}, 2},
	} {
		hosts := []HostSpec{newHost("hv1", newVM("web", 1, 0.15), newVM("db", 1, 0.05)), newHost("hv2")}
		hosts[0].Cores, hosts[1].Cores = 0.8, 0.8
		runHosts(t, "auto", hosts, func(s *Site, hv []*Host) {
			drainInTurn(hv[:1])
			hv[0].BringBack()
			r := c.request
			r.Name = "closing"
			r.From = new(time.Now().Add(10 * time.Minute))
			r.Until = time.Now().Add(12 * time.Hour)
			Ask[api.Reservation](hv[0], "POST /reservations", r)
			time.Sleep(2 * time.Minute)
			if len(hv[0].ListVMs()) != c.wantsVMs {
				s.T.Errorf("reservation %s: %s", name, s.DescribeLayout())
			}
		})
	}
}
