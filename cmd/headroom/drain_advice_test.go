//go:build !race

package main

import (
	"regexp"
	"testing"

	"headroom/tests/sites"
)

func TestAdviceOfADrainWorksForANameWithADash(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	sites.Run(t, "advise", func(s *sites.Site) {
		guests := []sites.VMSpec{{Name: "-old", VCPUs: 2, GiB: 4, IsOff: true}}
		s.AddHost(sites.HostSpec{Name: "hv1", Cores: 16, GiB: 64, VMs: guests})
		s.AddHost(sites.HostSpec{Name: "hv2", Cores: 16, GiB: 64})
		s.WarmUp()

		client := s.Hosts[0].NewOperatorClient()
		out, _ := runAsOperator(client, "drain --on hv1 --dry-run")

		advice := regexp.MustCompile(`headroom (migrate .*)`).FindStringSubmatch(out)
		if advice == nil {
			t.Fatal(out)
		}

		if out, code := runAsOperator(client, advice[1]); code != 0 {
			t.Errorf("%s: %s", advice[0], out)
		}
	})
}
