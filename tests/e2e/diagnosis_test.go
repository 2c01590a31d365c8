package e2e

import (
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab"
)

// TestNoisyNeighbourIsIdentified lets one guest fill its host, and asks another host why the other guest is slow.
//
//ci:measured
func TestNoisyNeighbourIsIdentified(t *testing.T) {
	c := requireLab(t)
	createVMs(t, c, 0, lab.VMOptions{Name: "web", Demand: "constant:0.25"}, lab.VMOptions{Name: "noisy", Demand: "ramp:0.02,1,60s,1s"})
	startAfterBoot(t, c, "advise", nil)
	began := time.Now()
	var d api.Diagnosis
	defer func() { t.Logf("%+v", d) }()
	waitFor(t, 3*time.Minute, "the noisy neighbour is named", func() bool {
		d, _ = c.Nodes[1].Client.Diagnose(t.Context(), "web", api.Period{From: began, To: time.Now()}) // asked again after an error
		return len(d.Incidents) > 0 && d.Incidents[0].Cause == api.IncidentNeighbour
	})
	out, err := c.Nodes[1].Headroom(t.Context(), "explain", "web", "--at", "now", "--within", "4m")
	t.Log("\n" + out)
	if err != nil || d.Incidents[0].Consumers[0].Name != "noisy" {
		t.Errorf("want the VM noisy as the cause: %v", err)
	}
}
