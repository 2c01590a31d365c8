//go:build !race

package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/tests/sites"
)

// addImportedHost adds a host of 16 cores. Its four VMs have used some cores each for half an hour, two days ago.
func addImportedHost(s *sites.Site, name string, peakCores float64) {
	h := s.AddHostWithoutAgent(sites.HostSpec{Name: name, Cores: 16, GiB: 128})

	for i := range 4 {
		vm := fmt.Sprint(name, "-vm", i)
		h.AddVM(sites.VMSpec{Name: vm, VCPUs: 8, GiB: 8, Cores: 0.5})

		var points []history.Point

		for step := -3 * sites.DaySteps; step < 0; step++ {
			p := history.Point{At: time.Now().Add(time.Duration(step) * api.ImportStep), Mean: 0.5}
			if sincePeak := step + 2*sites.DaySteps; sincePeak >= 0 && sincePeak < 6 {
				p.Mean = peakCores
			}

			points = append(points, p)
		}

		if err := h.Store.Import(history.Key{VM: vm, Signal: history.CPUDemand}, points); err != nil {
			s.T.Fatal(err)
		}
	}

	h.StartAgent()
}

func TestReportShowsImportedOverloads(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	sites.Run(t, "advise", func(s *sites.Site) {
		addImportedHost(s, "hv1", 6)
		addImportedHost(s, "hv2", 3)
		s.WarmUp()

		out, _ := runAsOperator(s.Hosts[0].NewOperatorClient(), "report -v")
		out = strings.Join(strings.Fields(out), " ")

		for pattern, isWanted := range map[string]bool{
			`Risks: .*the VMs of hv1 have needed up to 24`: true,
			`hv1 that have imported history peaked at 24`:  true,
			`hv1 advise [^h]* 1[56]\d %`:                   true,
			`the VMs of hv2 have needed`:                   false,
		} {
			if regexp.MustCompile(pattern).MatchString(out) != isWanted {
				t.Errorf("%q is wanted: %t\n%s", pattern, isWanted, out)
			}
		}
	})
}
