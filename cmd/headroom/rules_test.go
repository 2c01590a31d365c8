package main

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/config"
	"headroom/agent/hypervisor"
	"headroom/agent/hypervisor/simulated"
	"headroom/tests/simcluster"
)

// startTwoAgents runs hv1 with the VMs db1 and web1, and hv2 with db2, whose rule is not understood.
func startTwoAgents(t *testing.T) *simcluster.Cluster {
	t.Helper()
	c := simcluster.NewForTest(t, "hv1", "hv2")
	if err := c.Start(t.Context(), config.Default(), 8, 16384); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"db1", "web1", "db2"} {
		domain, _ := simulated.ExampleVM(1, i)
		domain.Name = name
		if name == "db2" {
			domain.Metadata, _ = hypervisor.DecodeMetadata(`<vm xmlns="urn:headroom:1"><policy><host level="must-not">hv1</host></policy></vm>`)
		}
		if err := c.AddVM(c.Hosts[i/2], domain, func(time.Duration) float64 { return 0.1 }); err != nil {
			t.Fatal(err)
		}
	}
	waitFor(t, "hv1 sees all VMs", func() bool {
		cluster, err := c.Hosts[0].Client.Cluster(t.Context(), 0)
		return err == nil && len(listClusterVMs(cluster)) == 3
	})
	return c
}

// startTwoHosts is startTwoAgents. It returns a function that runs a command on hv1 and returns all that it printed.
func startTwoHosts(t *testing.T) func(command string) (string, int) {
	t.Helper()
	c := startTwoAgents(t)
	return func(command string) (string, int) {
		out, code, err := runHeadroom(t, append([]string{"--socket", c.Hosts[0].Socket}, strings.Fields(command)...)...)
		if err != nil {
			out += err.Error()
		}
		return strings.Join(strings.Fields(out), " "), code
	}
}

type commandCase struct {
	command string
	code    int
	says    string
}

func checkCommands(t *testing.T, run func(string) (string, int), cases []commandCase) {
	t.Helper()
	for _, c := range cases {
		if out, code := run(c.command); code != c.code || !strings.Contains(out, c.says) {
			t.Errorf("headroom %s: exit %d, want %d and %q:\n%s", c.command, code, c.code, c.says, out)
		}
	}
}

func TestRulesAreWrittenAndChecked(t *testing.T) {
	t.Parallel()
	checkCommands(t, startTwoHosts(t), []commandCase{
		{"rules", exitOK, `db2 hv2 - not-understood <host> has no attribute level; did you mean rule="must-not"?`},
		{"rules add DB1 anti-affinity DB2, web1 wbe1", exitOK, "must run apart from DB2 holds"},
		{"rules db1", exitOK, "must run apart from web1 broken web1 runs on hv1 too"},
		{"rules web1", exitOK, "db1 hv1 must run apart from web1 broken"},
		{"vms", exitOK, `rule "must run apart from wbe1": no running VM has this name; did you mean web1?`},
		{"rules add db2 pin", exitNotFound, "it runs on hv2; run this command there"},
		{"rules add db1 host hv2 --level never", exitUsage, "must, must-not, should or should-not"},
		{"rules remove db1 anti-affinity", exitOK, "There are no rules"},
		{"audit", exitOK, "change-rules"},
	})
}

func TestVMsAndHostsAreFoundAsPeopleNameThem(t *testing.T) {
	t.Parallel()
	checkCommands(t, startTwoHosts(t), []commandCase{
		{"forecast WEB1", exitOK, "VM: web1"},
		{"forecast db2.example.com", exitOK, "VM: db2"},
		{"forecast wbe1", exitNotFound, "did you mean web1?"},
		{"vms --all", exitOK, "hv2 db2 running"},
		{"migrate DB2 hv1", exitNotFound, "it runs on hv2; run this command there"},
		{"approve db2", exitNotFound, "it runs on hv2; run this command there"},
		{"migrate web1.test", exitNotFound, "did you mean web1 on hv1?"},
		{"migrate db1 vh2", exitNotFound, "did you mean hv2?"},
		{"migrate db1 hv2 --to hv2", exitUsage, "not both"},
		{"rules add web1 pin", exitOK, "pin here"},
		{"audit --vm WEB1 --since 1d", exitOK, "change-rules"},
	})
}
