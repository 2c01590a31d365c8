//go:build !race

package main

import (
	"strings"
	"testing"

	"headroom/agent/api"
	"headroom/tests/proxmox"
)

func TestCommandsAfterAFailure(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())

	const all = "dns (106), web0 (100), web1 (101), web2 (102), web3 (103), web4 (104), web5 (105)"

	proxmox.RunFailedCluster(t, func(client *api.Client) {
		for _, step := range []struct{ command, want string }{
			{"explain web1", "web1 (101) is on the unreachable host h0, and may still run there"},
			{"capacity", "Find out why h0 is missing"},
			{"health --powered-off h0", "dns (106) down by an operator"},
			{"reserve", "the restart of web1"},
			{"explain 101", "web1 (101) is down with its host h0; to restart it elsewhere, run"},
			{"explain 106", "`headroom health --powered-off h0`"},
			{"capacity", "Restart the guests of h0 with"},
			{"history --incidents", all},
			{"report", all},
		} {
			output, _ := runAsOperator(client, step.command)
			if !strings.Contains(strings.Join(strings.Fields(output), " "), step.want) {
				t.Errorf("%s lacks %q:\n%s", step.command, step.want, output)
			}
		}
	})
}
