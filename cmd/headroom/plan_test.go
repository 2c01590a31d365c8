//go:build !race

package main

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/uitest"
	"headroom/tests/sites"
)

// runWithPlan calls fn with a site whose plan migrates a to hv2 and b to hv3.
func runWithPlan(t *testing.T, fn func(s *sites.Site, id string)) {
	sites.Run(t, "advise", func(s *sites.Site) {
		for _, name := range []string{"hv1", "hv2", "hv3"} {
			s.AddHost(sites.HostSpec{Name: name, Cores: 16, GiB: 64})
		}
		for _, name := range []string{"a", "b", "c"} {
			s.Hosts[0].AddVM(sites.VMSpec{Name: name, VCPUs: 2, GiB: 16, Cores: 0.5})
		}
		s.WarmUp()
		fn(s, s.Hosts[0].AskPlan().ID)
	})
}

func TestClusterPlanIsAppliedByThePrintedCommand(t *testing.T) {
	runWithPlan(t, func(s *sites.Site, id string) {
		for _, c := range []struct {
			command, want string
			code          int
		}{
			{"plan", `(?s)hv1 +3 → 1 +75 % → 25 %.*headroom approve --plan ` + id, 0},
			{"report", `(?s)headroom approve --plan ` + id + `.*75 % → 25 %`, 0},
			{"approve --plan=", "needs the ID", cli.ExitUsage},
			{"approve --plan 000000000000", "shows the current one", cli.ExitNotFound},
			{"approve --plan " + id + " c", "in that plan", cli.ExitNotFound},
			{"approve --plan " + id + " B", "b from hv1 to hv3: migrated\nApplied 1 of 1 step", 0},
			{"approve --plan " + id, "(?s)a from hv1 to hv2: migrated.*dropped: the VM no longer runs on hv1", cli.ExitConflict},
			{"plan --cluster", "has no migrations", 0},
		} {
			out, code := runOnSite(s, s.Hosts[2], strings.Fields(c.command)...)
			if code != c.code || !regexp.MustCompile(c.want).MatchString(out) {
				s.T.Errorf("%s ends with %d, want %d and %q:\n%s", c.command, code, c.code, c.want, out)
			}
		}
	})
}

func TestClusterPlanIsAppliedAndStoppedInTheWebUI(t *testing.T) {
	runWithPlan(t, func(s *sites.Site, id string) {
		browser, address := answerCheck{site: s, asked: s.Hosts[1]}.openWebUI(), "/plan/apply?plan="+id
		expectPage := func(page uitest.Page, status int, want string) {
			s.T.Helper()
			if page.Status != status || !regexp.MustCompile("(?s)"+want).MatchString(page.HTML) {
				s.T.Errorf("%s: %d, want %d and %q:\n%s", page.Address, page.Status, status, want, page.HTML)
			}
		}
		expectPage(browser.Get("/plan"), http.StatusOK, regexp.QuoteMeta(`href="`+address+`"`))
		question := browser.Get(address)
		expectPage(question, http.StatusOK, "Apply 2 steps")
		running := browser.Submit(question, nil)
		expectPage(browser.Submit(question, nil), http.StatusOK, "The plan is being applied")
		expectPage(browser.Get(question.Address), http.StatusOK, "already confirmed")
		expectPage(browser.Confirm(address), http.StatusConflict, "Other steps are being applied")

		time.Sleep(5 * time.Second)
		expectPage(browser.Submit(running, nil), http.StatusOK, "The plan stops after this step")
		time.Sleep(time.Minute)
		expectPage(browser.Get("/plan"), http.StatusOK, `<h1>Applied 1 of 2 steps; 1 not started.*<h2>Plan `)
		if layout := s.DescribeLayout(); layout != "hv1[b c] hv2[a] hv3[]" {
			s.T.Errorf("after the stop: %s", layout)
		}

		expectPage(browser.Get(address), http.StatusOK, "Apply 1 step ")
		browser.Confirm(address + "&vm=b")
		browser.Submit(running, nil) // the button of the first approval
		time.Sleep(time.Minute)
		expectPage(browser.Get("/plan"), http.StatusOK, `<h1>Applied 1 of 1 step\..*has no migrations`)
		expectPage(browser.Get(address), http.StatusOK, "Nothing is left to apply")
		time.Sleep(3 * time.Minute)
		expectPage(browser.Get("/plan"), http.StatusOK, "<h1>The cluster&#39;s plan has no migrations")
	})
}
