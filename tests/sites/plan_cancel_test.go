package sites

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent"
	"headroom/mesh"
)

// stallingMesh lets the requests for reports wait until they are cancelled.
type stallingMesh struct {
	agent.Mesh
	isStalled *atomic.Bool
	waiting   *atomic.Int64
}

func (m stallingMesh) Call(ctx context.Context, to mesh.HostID, method string, body []byte) ([]byte, error) {
	if method == "sheet-planning" && m.isStalled.Load() {
		m.waiting.Add(1)
		defer m.waiting.Add(-1)

		<-ctx.Done()
	}

	return m.Mesh.Call(ctx, to, method, body)
}

func TestPlanEndsWhenItsCallerLeaves(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		stalling := stallingMesh{isStalled: new(atomic.Bool), waiting: new(atomic.Int64)}
		asked := s.AddHostWithoutAgent(newQuietHost(1, 2, 4))
		asked.EditOptions = func(o *agent.Options) {
			stalling.Mesh = o.Mesh
			o.Mesh = stalling
		}
		asked.StartAgent()
		s.AddHost(newQuietHost(2, 2, 4))
		s.WarmUp()

		stalling.isStalled.Store(true)

		ctx, leave := context.WithCancel(s.T.Context())
		go func() { _, _ = asked.NewOperatorClient().ClusterPlan(ctx) }()

		synctest.Wait()
		before := stalling.waiting.Load()

		leave()
		synctest.Wait()

		if after := stalling.waiting.Load(); before != 1 || after != 0 {
			t.Errorf("%d requests waited for the other host, and %d after the caller has left", before, after)
		}

		stalling.isStalled.Store(false)

		began := time.Now()
		if plan := asked.AskPlan(); len(plan.Missing) > 0 || time.Since(began) > 0 {
			t.Errorf("the next plan took %s, and lacks %v", time.Since(began), plan.Missing)
		}
	})
}
