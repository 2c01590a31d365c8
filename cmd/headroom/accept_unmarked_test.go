//go:build !race

package main

import (
	"strings"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/tests/sites"
)

const unmarkedCommand = "`headroom accept --unmarked`"

// addUnvouchedHost adds a host whose agent takes its guests for real ones. The host has one guest, NAME-vm.
func addUnvouchedHost(s *sites.Site, name string) *sites.Host {
	guests := []sites.VMSpec{{Name: name + "-vm", VCPUs: 2, GiB: 4, Cores: 0.5}}
	h := s.AddHostWithoutAgent(sites.HostSpec{Name: name, Cores: 8, GiB: 64, VMs: guests})
	h.EditOptions = func(o *agent.Options) { o.Simulated = false }
	return h
}

// runNewCluster starts hv1 and hv2 in a new cluster. expect runs a command as an operator, and checks its outcome.
func runNewCluster(
	t *testing.T,
	mode string,
	fn func(s *sites.Site, expect func(command string, code int, says string)),
) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	sites.Run(t, mode, func(s *sites.Site) {
		addUnvouchedHost(s, "hv1").StartAgent()
		addUnvouchedHost(s, "hv2").StartAgent()
		s.WarmUp()

		operator := s.Hosts[0].NewOperatorClient()
		fn(s, func(command string, wantCode int, says string) {
			s.T.Helper()
			if out, code := runAsOperator(operator, command); code != wantCode || !strings.Contains(out, says) {
				s.T.Errorf("headroom %s: exit code %d, want %d and %q:\n%s", command, code, wantCode, says, out)
			}
		})
	})
}

func TestNewClusterMigratesOnlyAfterTheStatement(t *testing.T) {
	runNewCluster(t, "advise", func(s *sites.Site, expect func(string, int, string)) {
		s.Hosts[0].AddVM(sites.VMSpec{Name: "off", VCPUs: 1, GiB: 1, IsOff: true})
		s.Hosts[0].StopAgent() // a restart is no upgrade
		s.Hosts[0].StartAgent()
		s.WarmUp()

		expect("migrate hv1-vm --wait", cli.ExitConflict, unmarkedCommand)
		expect("migrate --offline off --wait", cli.ExitConflict, unmarkedCommand)
		expect("drain --on hv1 --dry-run", cli.ExitConflict, unmarkedCommand)
		expect("mode auto --on hv1", cli.ExitConflict, unmarkedCommand)
		expect("capacity", cli.ExitOK, "N+1 OK")
		expect("place new --vcpus 1 --memory 1G", cli.ExitOK, "hv")

		expect("accept --unmarked", cli.ExitOK, "may migrate")
		expect("migrate hv1-vm --wait", cli.ExitOK, "runs on hv2")
		expect("mode auto", cli.ExitOK, "auto")

		expect("accept --unmarked --remove", cli.ExitOK, unmarkedCommand)
		expect("migrate hv2-vm --wait", cli.ExitConflict, unmarkedCommand)
	})
}

func TestConfiguredModeAutoOnlyAdvisesUntilTheStatement(t *testing.T) {
	runNewCluster(t, "auto", func(s *sites.Site, expect func(string, int, string)) {
		busy := []string{"busy1", "busy2"}
		for _, name := range busy {
			s.Hosts[0].AddVM(sites.VMSpec{Name: name, VCPUs: 6, GiB: 4, Cores: 5, Mode: "auto"})
		}

		areApart := func() bool { return s.Where(busy[0]) != s.Where(busy[1]) }

		time.Sleep(15 * time.Minute)
		expect("mode", cli.ExitOK, unmarkedCommand)
		expect("plan", cli.ExitOK, "to hv2")
		expect("health", cli.ExitFailed, "it migrates no guest")
		if areApart() || s.Where("hv1-vm") != "hv1" {
			s.T.Fatal("a guest has migrated without the statement")
		}

		expect("accept --unmarked", cli.ExitOK, "may migrate")
		time.Sleep(15 * time.Minute)
		if !areApart() {
			s.T.Error("the overload lasts after the statement")
		}
	})
}

func TestJoiningHostsInheritOnlyAStatementOfAllMembers(t *testing.T) {
	runNewCluster(t, "advise", func(s *sites.Site, expect func(string, int, string)) {
		expect("accept --unmarked --on hv1", cli.ExitOK, "may migrate")
		addUnvouchedHost(s, "hv3").StartAgent()
		s.WarmUp()
		expect("migrate hv2-vm --wait", cli.ExitConflict, unmarkedCommand)
		expect("migrate hv3-vm --wait", cli.ExitConflict, unmarkedCommand)

		expect("accept --unmarked", cli.ExitOK, "may migrate")
		addUnvouchedHost(s, "hv4").StartAgent()
		addUnvouchedHost(s, "hv5").StartAgent()
		s.WarmUp()
		expect("migrate hv4-vm --wait", cli.ExitOK, "runs on")
		expect("migrate hv5-vm --wait", cli.ExitOK, "runs on")
	})
}

func TestStandaloneHostRefusesTheStatement(t *testing.T) {
	sites.Run(t, "advise", func(s *sites.Site) {
		h := addUnvouchedHost(s, "hv1")
		h.IsAlone = true
		h.StartAgent()

		_, err := h.NewOperatorClient().AcceptUnmarked(s.T.Context(), api.UnmarkedRequest{})
		if err == nil || !strings.Contains(err.Error(), "headroom join") {
			s.T.Errorf("got %v", err)
		}
	})
}
