package main

import (
	"strings"
	"testing"

	"headroom/cmd/headroom/internal/cli"
	"headroom/cmd/headroom/internal/clitest"
)

// startTwoHosts is clitest.StartTwoAgents. It returns a function that runs a command on hv1 and returns all that it printed.
func startTwoHosts(t *testing.T) func(command string) (string, int) {
	t.Helper()
	c := clitest.StartTwoAgents(t)
	return func(command string) (string, int) {
		out, code, err := runHeadroom(t, append([]string{"--socket", c.Hosts[0].Socket}, strings.Fields(command)...)...)
		if err != nil {
			out += err.Error()
		}
		return strings.Join(strings.Fields(out), " "), code
	}
}

func TestRulesAreWrittenAndChecked(t *testing.T) {
	t.Parallel()
	checkCommands(t, startTwoHosts(t), []commandCase{
		{"rules", cli.ExitOK, `db2 hv2 - not-understood <host> has no attribute level; did you mean rule="must-not"?`},
		{"rules add DB1 anti-affinity DB2, web1 wbe1", cli.ExitOK, "must run apart from DB2 holds"},
		{"rules db1", cli.ExitOK, "must run apart from web1 broken web1 runs on hv1 too"},
		{"rules web1", cli.ExitOK, "db1 hv1 must run apart from web1 broken"},
		{"vms", cli.ExitOK, `rule "must run apart from wbe1": no running VM has this name; did you mean web1?`},
		{"rules add db2 pin", cli.ExitNotFound, "it runs on hv2; run this command there"},
		{"rules add db1 host hv2 --level never", cli.ExitUsage, "must, must-not, should or should-not"},
		{"rules remove db1 anti-affinity", cli.ExitOK, "There are no rules"},
		{"audit", cli.ExitOK, "change-rules"},
	})
}

func TestVMsAndHostsAreFoundAsPeopleNameThem(t *testing.T) {
	t.Parallel()
	checkCommands(t, startTwoHosts(t), []commandCase{
		{"forecast WEB1", cli.ExitOK, "VM: web1"},
		{"forecast db2.example.com", cli.ExitOK, "VM: db2"},
		{"forecast wbe1", cli.ExitNotFound, "did you mean web1?"},
		{"vms --all", cli.ExitOK, "hv2 db2 running"},
		{"migrate DB2 hv1", cli.ExitNotFound, "it runs on hv2; run this command there"},
		{"approve db2", cli.ExitNotFound, "it runs on hv2; run this command there"},
		{"migrate web1.test", cli.ExitNotFound, "did you mean web1 on hv1?"},
		{"migrate db1 vh2", cli.ExitNotFound, "did you mean hv2?"},
		{"migrate db1 hv2 --to hv2", cli.ExitUsage, "not both"},
		{"rules add web1 pin", cli.ExitOK, "pin here"},
		{"audit --vm WEB1 --since 1d", cli.ExitOK, "change-rules"},
	})
}
