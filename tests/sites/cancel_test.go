package sites

import (
	"encoding/json"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/bpf"
)

// stallingSampler holds up the agent's loop for one sample.
type stallingSampler struct {
	agent.Sampler
	stall atomic.Int64 // a time.Duration
}

func (s *stallingSampler) Sample(dst []bpf.Sample) ([]bpf.Sample, error) {
	time.Sleep(time.Duration(s.stall.Swap(0)))
	return s.Sampler.Sample(dst)
}

// TestCancellationPrecedesADueRound ends a migration while the loop is stalled, so that its result and the next
// planning round are both pending afterwards. The loop takes either first, hence the repetitions.
func TestCancellationPrecedesADueRound(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		sampler := &stallingSampler{}
		source := s.AddHostWithoutAgent(newHost("hv1", newVM("db", 48, 0.5)))
		source.EditOptions = func(o *agent.Options) {
			sampler.Sampler = o.Sampler
			o.Sampler = sampler
		}
		source.StartAgent()
		s.AddHost(newHost("hv2"))
		s.WarmUp()
		for attempt := range 3 {
			Ask[api.Drain](source, "PUT /drain", api.DrainRequest{})
			time.Sleep(time.Second)
			sampler.stall.Store(int64(2 * s.Config.Planner.Round.Duration))
			time.Sleep(s.Config.Sampling.Interval.Duration)
			Ask[json.RawMessage](source, "DELETE /vms/db/migrate", nil)
			time.Sleep(time.Minute)
			if started := len(s.ListMigrations()); started != attempt+1 {
				s.T.Fatalf("%d commands have started %d migrations", attempt+1, started)
			}
		}
	})
}
