package sites

import (
	"math"
	"testing"
	"time"

	"headroom/agent/history"
)

func TestDemandIsStoredWithItsPeaks(t *testing.T) {
	demand := func(age time.Duration) float64 {
		if age%(5*time.Minute) < time.Minute {
			return 3
		}
		return 0.5
	}
	Run(t, "advise", func(s *Site) {
		began := time.Now()
		h := s.AddHost(HostSpec{Name: "hv1", Cores: 8, GiB: 32, VMs: []VMSpec{{Name: "web", VCPUs: 4, GiB: 2, Demand: demand}}})
		time.Sleep(16 * time.Minute)
		key := history.Key{VM: "web", Signal: history.CPUDemand}
		points, err := h.Store.Range(key, began.Add(5*time.Minute), began.Add(15*time.Minute), time.Minute)
		if err != nil || len(points) != 2 {
			s.T.Fatalf("ten minutes have the points %v: %v", points, err)
		}
		if p := points[1]; math.Abs(p.Mean-1) > 0.05 || math.Abs(p.P95-3) > 0.05 {
			s.T.Errorf("got %+v, want a mean of 1 and a peak of 3", p)
		}
	})
}
