package sites

import (
	"testing"
	"time"

	"headroom/agent/api"
)

func TestPairReturnsWhoseSecondVMIsStillLeaving(t *testing.T) {
	for _, names := range [][2]string{{"a", "b"}, {"b", "a"}} {
		small, large := newVM(names[0], 2, 0.3).with(names[1]), newVM(names[1], 32, 0.3)
		runHosts(t, "auto", []HostSpec{newHost("hv1", small, large), newHost("hv2")}, func(s *Site, hv []*Host) {
			Ask[api.Drain](hv[0], "PUT /drain", api.DrainRequest{})
			s.Await(time.Minute, func() bool { return len(hv[1].ListVMs()) > 0 })
			time.Sleep(pollTime)
			if r := hv[0].BringBack(); len(hv[0].ListVMs()) != 2 {
				s.T.Errorf("%s; the return said %s", s.DescribeLayout(), formatJSON(r))
			}
		})
	}
}
