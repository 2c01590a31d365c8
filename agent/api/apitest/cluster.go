// Package apitest has the cluster from which the tests of package display, of the web UI and of `headroom top`
// start. Only tests may import it.
package apitest

import (
	"fmt"
	"time"

	"headroom/agent/api"
)

// Noon is the time of a NewCluster.
var Noon = time.Date(2026, 3, 4, 12, 0, 0, 0, time.Local)

// The states of a host that is open for VMs.
var (
	Alive       = api.HostState{Presence: api.PresenceAlive, Admission: api.AdmissionOpen}
	Asleep      = api.HostState{Presence: api.PresenceAsleep, Admission: api.AdmissionOpen}
	Unreachable = api.HostState{Presence: api.PresenceUnreachable, Admission: api.AdmissionOpen}
)

// NewCluster returns a calm cluster of n hosts with ten VMs each.
func NewCluster(n int) *api.Cluster {
	c := &api.Cluster{Name: "prod", AskedBy: "hv1", At: Noon, Health: api.NewVerdict()}
	value, high := 12.0, 14.0
	curve := func(from time.Time, step time.Duration, n int) api.Curve {
		out := api.Curve{From: from, StepS: step.Seconds()}
		for range n {
			out.Cores, out.P90 = append(out.Cores, &value), append(out.P90, &high)
		}
		return out
	}
	for i := range n {
		o := &api.Overview{At: Noon, Mode: "auto", CPUCores: 32, UsableCores: 32, HighCores: 27, DemandCores: 12, VMCount: 10,
			Past: curve(Noon.Add(-8*time.Hour), 5*time.Minute, 96), Soon: curve(Noon, 10*time.Second, 12), Day: curve(Noon, 15*time.Minute, 96)}
		c.Hosts = append(c.Hosts, api.ClusterHost{ID: fmt.Sprint(i), Name: fmt.Sprintf("hv%d", i+1), Status: "alive", Self: i == 0, Overview: o,
			State: Alive})
	}
	return c
}

// PutToSleep lets a host sleep since two hours before Noon, and returns what the others know of that.
func PutToSleep(h *api.ClusterHost) *api.Sleeper {
	h.Status, h.Problem, h.Overview = api.StatusAsleep, "it is asleep", nil
	h.State = Asleep
	h.Sleep = &api.Sleeper{ID: h.ID, Name: h.Name, Since: Noon.Add(-2 * time.Hour), WakesItselfAt: Noon.AddDate(0, 0, 6)}
	return h.Sleep
}

// WithContention gives an overview a contention, and the shortage that an agent reports with it.
func WithContention(o *api.Overview, c *api.Contention) *api.Overview {
	o.Contention = c
	o.Shortages = []api.Shortage{c.AsShortage()}

	return o
}
