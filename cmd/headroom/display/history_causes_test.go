package display

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

func TestEvidenceNamesTheCauseOfItsIncident(t *testing.T) {
	from, to := time.Now().Add(-time.Hour), time.Now()
	finding := api.Incident{Cause: api.IncidentOverload, Resource: api.ResourceNetwork, Host: "hv1", From: from, To: to}
	incident := api.ClusterIncident{Resource: finding.Resource, Hosts: []string{"hv1"}, From: from, To: to}
	incident.Diagnosis = &api.Incident{
		Cause:     api.IncidentNeighbour,
		Consumers: []api.Neighbour{{Name: "backup", Resource: finding.Resource, Used: 1e9, IsCause: true}},
	}

	for vm, want := range map[string]string{"backup": "its own load: backup", "web": "a noisy neighbour: backup"} {
		d := api.Diagnosis{Name: vm, From: from, To: to, Incidents: []api.Incident{finding}}
		if got := DescribeDiagnosis(&d, incident).Findings[0]; !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestFailureIsUnknownBesideAHostThatMayHaveCapacity(t *testing.T) {
	c := api.Capacity{Silent: []api.SilentHost{{Host: "pve2"}}}
	loss := api.Loss{Name: "pve1", Homeless: make([]api.HomelessVM, 11)}

	if got := JudgeFailure(&c, &loss); got.State != api.VerdictUnknown {
		t.Errorf("beside an unreachable host: %v", got)
	}

	c.Failures = []api.HostFailure{{Host: "pve2", Cause: api.FailureFenced}}
	if got := JudgeFailure(&c, &loss); got.State != api.VerdictNotOK {
		t.Errorf("beside a fenced host: %v", got)
	}
}

func TestHeadlineFollowsTheBandAndNamesTheResource(t *testing.T) {
	v := &api.Overview{Loads: []api.PresentLoad{{Resource: api.ResourceCPU, Limit: 32, MayExceed: true}}}
	host := Host{ClusterHost: api.ClusterHost{Name: "hv1", Overview: v}}

	if got := describeCalm([]Host{host}, time.Now()); !strings.Contains(got, "hv1 may run short of CPU") {
		t.Errorf("below a band that exceeds the limit: %q", got)
	}

	v.Migrations = []api.Migration{{VMName: "db", From: "hv1", To: "hv2", Relieves: api.ResourceMemory}}
	if got := tellHost(&api.Cluster{}, &host, time.Now()); !strings.Contains(got.Evidence, "short of memory") {
		t.Errorf("during the migration: %q", got.Evidence)
	}
}
