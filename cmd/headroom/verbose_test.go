package main

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/cli"
)

func TestUnknownCommandIsAUsageError(t *testing.T) {
	root := newRoot(io.Discard, io.Discard)
	root.SetArgs([]string{"stauts"})
	if err := execute(t.Context(), root); cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), "status") {
		t.Errorf("exit code %d: %v", cli.ExitCode(err), err)
	}
}

func TestShortAnswers(t *testing.T) {
	migrations := migrationsCmd{env: &env{}}
	describeEnd := func(outcome string) string {
		return migrations.describeReason(&api.Migration{Role: "source", Ended: &time.Time{}, Outcome: outcome, Summary: "drain", Reason: "timeout"})
	}
	explanation := api.Explanation{VM: "db", Text: []string{"figures"}, Decision: api.Decision{Action: "stuck", Summary: "Stuck.",
		Considered: []api.Considered{{VM: "db", Kind: "device", Reason: "it has a GPU"}, {Host: "hv2", Reason: "it is full"}}}}
	arguments := json.RawMessage(`{"to":{"id":"2","name":"hv2"},"with_disks":true,"force":false}`)
	for want, got := range map[string]string{
		"drain":   describeEnd("moved"),
		"timeout": describeEnd("aborted"),

		"db stays: it has a GPU. Stuck. Not to hv2: it is full. ": strings.Join(summariseExplanation(&explanation, "")[:4], " "),

		"migrate db (to hv2, with disks) was refused: busy": describeCommandRun(api.Order{Order: "migrate", Target: "db", Details: arguments, Error: "busy"}),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestVMsAreFilteredAndSortedAcrossHosts(t *testing.T) {
	for key, want := range map[string]string{"host": "web2 web10 web3", "name": "web2 web3 web10", "cpu": "web3 web10 web2"} {
		c := vmsCmd{env: &env{}, sortKey: key, search: "WEB"}
		var got []string
		for _, row := range c.tabulateHosts([]actions.HostVMs{
			{Host: "hv1", VMs: c.selectVMs([]api.VM{{Name: "web10", UsedCores: 1}, {Name: "db"}, {Name: "web2"}})},
			{Host: "hv2", VMs: c.selectVMs([]api.VM{{Name: "web3", UsedCores: 2}})},
		}).Rows {
			got = append(got, row.Cells[1])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("--sort %s: got %v, want %s", key, got, want)
		}
	}
}

func TestStatusOfAllHostsShowsMaintenance(t *testing.T) {
	status := api.Status{Rolling: &api.Rolling{State: api.RollingStopped, Note: "interrupted"}}
	var out strings.Builder
	err := cli.PrintResult(&out, false, nil, func(w *tabwriter.Writer) {
		clusterStatusTable(w, []hostResult[api.Status]{{Host: "hv1", Result: &status}, {Host: "hv2", Result: &status}})
	})
	if err != nil || strings.Count(out.String(), "interrupted") != 1 {
		t.Errorf("%v:\n%s", err, &out)
	}
}

func TestJSONListHasContainersOnlyOnRequest(t *testing.T) {
	for _, c := range []struct {
		isJSON, hasContainers bool
		want                  int
	}{{false, false, 2}, {true, false, 1}, {true, true, 2}} {
		cmd := vmsCmd{env: &env{}, sortKey: "name", hasContainers: c.hasContainers}
		cmd.json = c.isJSON
		if got := cmd.selectVMs([]api.VM{{Name: "web"}, {Name: "dns", IsContainer: true}}); len(got) != c.want {
			t.Errorf("%+v: %d guests", c, len(got))
		}
	}
}
