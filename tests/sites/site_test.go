package sites

import (
	"testing"
	"time"

	"headroom/agent/api"
)

// A copy that remained would make synctest report a deadlock.
func TestSiteEndsDuringALongCopy(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		s.World.BytesPerSecond = 1e7
		s.AddHost(newHost("hv1", newVM("web", 16, 0.3)))
		s.AddHost(newHost("hv2"))
		time.Sleep(2 * time.Minute)
		Ask[api.Drain](s.Hosts[0], "PUT /drain", api.DrainRequest{})
		time.Sleep(20 * time.Second)
		if all := s.ListMigrations(); len(all) != 1 || all[0].Ended != nil {
			s.T.Errorf("want one running migration, got %+v", all)
		}
	})
}
