package compat

import (
	"encoding/json"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/compat/promised"
	"headroom/tests/sites"
)

// savedHosts is the journal of hv1 in a cluster in which hv2 was drained onto it and then stopped,
// hv3 has left for good, and hv4 sleeps.
type savedHosts struct {
	At      time.Time            `json:"at"`
	Journal sites.JournalEntries `json:"journal"`
}

var awayVM = sites.VMSpec{Name: "web", VCPUs: 2, GiB: 4, Cores: 0.2, OnHosts: []string{"hv1", "hv2"}}

func newSiteHost(name string, vms ...sites.VMSpec) sites.HostSpec {
	return sites.HostSpec{Name: name, Cores: 16, GiB: 64, VMs: vms}
}

// TestRememberedHosts starts an agent on that journal, in a cluster whose gossip knows none of the other hosts.
func TestRememberedHosts(t *testing.T) {
	const file = "hosts.json"
	promised.Keep(t, file, func() []byte { return recordHosts(t) })
	promised.ForEach(t, file, func(t *testing.T, _ string, content []byte) {
		var saved savedHosts
		must(t, json.Unmarshal(content, &saved))
		sites.Run(t, "auto", func(s *sites.Site) {
			time.Sleep(time.Until(saved.At))
			hv1 := s.AddHost(newSiteHost("hv1", awayVM))
			hv1.RestartWithJournal(saved.Journal)
			for range 2 { // the second start reads what the first one has converted
				time.Sleep(15 * time.Second)
				checkRememberedHosts(s.T, hv1)
				hv1.StopAgent()
				hv1.StartAgent()
			}
			hv2 := s.AddHost(newSiteHost("hv2"))
			s.WarmUp()
			hv2.BringBack()
			if s.Where(awayVM.Name) != "hv2" {
				promised.ReportBroken(s.T, "the host that a VM returns to after a drain")
			}
		})
	})
}

func checkRememberedHosts(t *testing.T, hv1 *sites.Host) {
	unreachable := sites.Ask[api.Capacity](hv1, "GET /capacity", nil).Silent
	if len(unreachable) != 1 || unreachable[0].Host != "hv2" {
		t.Errorf("unreachable hosts: %+v, want hv2", unreachable)
	}
	power := sites.Ask[api.Power](hv1, "GET /power", nil)
	if len(power.Sleepers) != 1 || power.Sleepers[0].Name != "hv4" || len(power.Sleepers[0].ShutOff) != 1 {
		t.Errorf("sleeping hosts: %+v, want hv4 with one shut-off VM", power.Sleepers)
	}
	if power.Trial == nil {
		promised.ReportBroken(t, "the result of a host's wake test")
	}
}

func recordHosts(t *testing.T) []byte {
	var saved savedHosts
	sites.Run(t, "advise", func(s *sites.Site) {
		shutOff := sites.VMSpec{Name: "db", VCPUs: 2, GiB: 8, IsOff: true}
		s.BeginPacking([]sites.HostSpec{newSiteHost("hv1"), newSiteHost("hv2", awayVM), newSiteHost("hv3"), newSiteHost("hv4", shutOff)})
		hv1, hv2, hv3, hv4 := s.Hosts[0], s.Hosts[1], s.Hosts[2], s.Hosts[3]
		s.WarmUp()
		sites.Ask[api.Power](hv4, "POST /power/sleep", api.SleepRequest{})
		if !s.Await(10*time.Minute, hv4.IsOff) || !hv2.Drain(api.DrainRequest{}).Done() {
			s.T.Fatal("hv4 does not sleep, or hv2 is not empty")
		}
		sites.Ask[api.Farewell](hv3, "POST /farewell", nil)
		hv1.StopAgent()
		saved = savedHosts{At: time.Now(), Journal: hv1.ReadJournal()}
	})
	return encodeJSON(t, saved)
}
