package sites

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

// A rule about hosts shares its kind of refusal with a rule about VMs, but not its remedy.
func TestRemedyFitsAHostRule(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		hv1 := s.AddHost(newHost("hv1", newVM("db", 2, 1)))
		s.AddHost(newHost("hv2"))
		s.WarmUp()
		Ask[api.VMRules](hv1, "POST /vms/db/rules", api.RuleChange{Add: []api.Rule{{Kind: "host", Level: "must-not", Value: "hv2"}}})
		time.Sleep(time.Minute)

		obstacles := Ask[api.Destinations](hv1, "GET /vms/db/destinations", nil).Hosts[0].Obstacles
		if len(obstacles) != 1 {
			s.T.Fatalf("obstacles: %+v", obstacles)
		}
		if o := obstacles[0]; o.Fix == "" || strings.Contains(o.Fix, "other VM") {
			s.T.Errorf("the cluster has one VM, but the remedy for %q is %q", o.Text, o.Fix)
		}
	})
}

// The two destinations differ only in the name of their VM.
func TestDrainPrefersTheHostOfAPartner(t *testing.T) {
	for _, rule := range []api.Rule{{Kind: "affinity", Level: "should"}, {Kind: "partner"}} {
		for peer, wanted := range map[string]string{"db2": "hv2", "db3": "hv3"} {
			t.Run(rule.Kind+" "+peer, func(t *testing.T) {
				Run(t, "advise", func(s *Site) {
					hv1 := s.AddHost(newHost("hv1", newVM("app", 1, 0.1)))
					s.AddHost(newHost("hv2", newVM("db2", 1, 0.1)))
					s.AddHost(newHost("hv3", newVM("db3", 1, 0.1)))
					s.WarmUp()
					rule.Value = peer
					Ask[api.VMRules](hv1, "POST /vms/app/rules", api.RuleChange{Add: []api.Rule{rule}})
					time.Sleep(time.Minute)

					hv1.Drain(api.DrainRequest{})
					if s.Where("app") != wanted {
						s.T.Errorf("app has the rule %v, but the drain has sent it to %s", rule, s.Where("app"))
					}
				})
			})
		}
	}
}
