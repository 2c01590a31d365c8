//go:build !race

package main

import (
	"strings"
	"testing"
	"time"

	"headroom/cmd/headroom/cli"
	"headroom/tests/sites"
)

// A script runs the next `terraform apply` once this command has succeeded.
func TestReturnFailsWhileAGuestStaysAway(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())

	sites.Run(t, "advise", func(s *sites.Site) {
		home := s.AddHost(
			sites.HostSpec{Name: "hv1", Cores: 8, GiB: 32, VMs: []sites.VMSpec{{Name: "db", VCPUs: 2, GiB: 16}}},
		)
		s.AddHost(sites.HostSpec{Name: "hv2", Cores: 8, GiB: 32})
		s.WarmUp()

		client := home.NewOperatorClient()
		runWithCertificate := func(command string) (string, int) { return runAsOperator(client, command+" --on hv1") }
		runOnHost := func(command string) (string, int) {
			var printed strings.Builder
			root := newRootFor(&env{out: &printed, errOut: &printed, client: client})
			root.SetArgs(strings.Fields(command))
			code := cli.ExitCode(root.ExecuteContext(s.T.Context()))
			return printed.String(), code
		}
		expect := func(run func(string) (string, int), command string, wantCode int, says string) {
			s.T.Helper()
			if out, code := run(command); code != wantCode || !strings.Contains(out, says) {
				s.T.Fatalf("headroom %s: exit code %d, want %d and %q:\n%s", command, code, wantCode, says, out)
			}
		}

		expect(runWithCertificate, "drain --wait", cli.ExitOK, "empty")
		expect(runOnHost, "undrain --return", cli.ExitConflict, "advised")
		expect(runOnHost, "undrain --return --json", cli.ExitOK, `"advised"`)
		expect(runWithCertificate, "undrain --return", cli.ExitOK, "returned")

		expect(runWithCertificate, "drain --wait", cli.ExitOK, "empty")
		home.AddVM(sites.VMSpec{Name: "new", VCPUs: 2, GiB: 24})
		expect(runWithCertificate, "undrain", cli.ExitOK, "")
		time.Sleep(5 * time.Minute)
		expect(runWithCertificate, "undrain --return", cli.ExitConflict, "not all VMs have returned (db)")
		expect(runWithCertificate, "undrain --return --json", cli.ExitConflict, `"stays"`)
	})
}
