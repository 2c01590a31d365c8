// Package cost measures what requests cost in a cluster of whole agents. Begin at Measure.
//
// The benchmark also builds it in the tree of its reference commit, so it may only use what exists there.
package cost

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/mesh"
	"headroom/tests/bench/runner"
	"headroom/tests/sites"
)

// warmUp lets the agents measure all VMs. It ends between two samples.
const warmUp = 91*time.Second + time.Second/3

// Cost is what all agents together spend on one request.
type Cost struct {
	CPUSeconds  float64 `json:"cpu_s"`
	AllocatedMB float64 `json:"allocated_mb"`
	Calls       int64   `json:"calls"`
	WireMB      float64 `json:"wire_mb"`
}

// Result has the answers of one cluster, and their costs.
type Result struct {
	Capacity               api.Capacity
	Plan                   api.ClusterPlan
	CapacityCost, PlanCost Cost
}

// Options describe a measurement.
type Options struct {
	Size
	// Grows gives the hosts a history of growth. Without it they compute no runway.
	Grows bool
	// Observe wraps each request, for example in a profile; nil: nothing does.
	Observe func(name string, request func())
}

// Measure starts a cluster, and asks its first host for the capacity and the plan.
func Measure(t *testing.T, o Options) (result Result) {
	sites.Run(t, "advise", func(s *sites.Site) {
		ended := make(chan struct{})
		defer close(ended)
		m := &meter{observe: o.Observe}
		for _, spec := range drawHosts(o.Size) {
			h := s.AddHostWithoutAgent(spec)
			h.EditOptions = func(parts *agent.Options) {
				parts.Store = generatedHistory{h.Store, spec.VMs, ended}
				parts.Mesh = meteredMesh{parts.Mesh, m}
			}
			if o.Grows {
				if err := importGrowth(h); err != nil {
					s.T.Fatal(err)
				}
			}
			h.StartAgent()
		}
		time.Sleep(warmUp)
		result.CapacityCost = m.measureRequest("capacity", func() { result.Capacity = sites.Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil) })
		result.PlanCost = m.measureRequest("plan", func() { result.Plan = s.Hosts[0].AskPlan() })
	})
	return result
}

// meter counts the traffic between all hosts.
type meter struct {
	calls, bytes atomic.Int64
	observe      func(name string, request func())
}

func (m *meter) measureRequest(name string, request func()) Cost {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	m.calls.Store(0)
	m.bytes.Store(0)
	began := runner.CPUTime()
	if m.observe != nil {
		m.observe(name, request)
	} else {
		request()
	}
	used := runner.CPUTime() - began
	runtime.ReadMemStats(&after)
	return Cost{CPUSeconds: used.Seconds(), AllocatedMB: float64(after.TotalAlloc-before.TotalAlloc) / 1e6,
		Calls: m.calls.Load(), WireMB: float64(m.bytes.Load()) / 1e6}
}

type meteredMesh struct {
	agent.Mesh
	meter *meter
}

// Call implements agent.Mesh.
func (m meteredMesh) Call(ctx context.Context, to mesh.HostID, method string, body []byte) ([]byte, error) {
	answer, err := m.Mesh.Call(ctx, to, method, body)
	m.meter.calls.Add(1)
	m.meter.bytes.Add(int64(len(body) + len(answer)))
	return answer, err
}
