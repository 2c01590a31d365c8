package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/series"
)

// writeCrowdedSite writes eight hours in which three VMs need 1.5 cores each on hv1, and one idles on hv2.
func writeCrowdedSite(t *testing.T) string {
	t.Helper()
	text := "Time;VM;Host;vCPUs;CPU\n"
	for step := range int64(96) {
		for i, rest := range []string{"hv1;2;75 %", "hv1;2;75 %", "hv1;2;75 %", "hv2;2;5 %"} {
			text += fmt.Sprintf("%s;vm%d;%s\n", series.TimeOf(5_990_400+step).Format("02.01.2006 15:04"), i, rest)
		}
	}
	return writeInput(t, text)
}

func TestSimulateAnswersForASite(t *testing.T) {
	file := writeCrowdedSite(t)
	out, _, err := runHeadroom(t, "simulate", file, "--hosts", "4x4c,64G", "--json")
	var a siteAnswer
	if err != nil || json.Unmarshal([]byte(out), &a) != nil {
		t.Fatalf("%v: %s", err, out)
	}
	// hv1 lacks half a core for the six hours after the warm-up.
	still, ours := a.Results[0], a.Results[2]
	if want := 0.5 * 6 * 3600; still.Contention < 0.95*want || still.Contention > 1.05*want || still.Migrations != 0 {
		t.Errorf("without moves: %+v", still)
	}
	if ours.Contention > still.Contention/5 || ours.Migrations == 0 || a.LeastHosts != 2 || a.EnoughHosts != 2 {
		t.Errorf("with headroom: %+v; at least %d hosts", ours, a.LeastHosts)
	}
	run := func(flags string) (string, int) {
		out, code, err := runHeadroom(t, append([]string{"simulate", file}, strings.Fields(flags)...)...)
		return fmt.Sprint(out, err), code
	}
	checkCommands(t, run, []commandCase{
		{"--hosts 2x4c,64G", exitOK, "Without moves, the VMs lack 3.0 core-hours: 11 % of their demand."},
		{"--hosts 2x16c", exitOK, "One host is enough, also without moves."},
		{"--chart " + filepath.Join(t.TempDir(), "c.svg"), exitOK, "- The hosts are 2 hosts of 4 cores"},
		{"--policy none --hosts 2x4c", exitOK, "CONTENTION(core-s)"},
		{"--hosts 6", exitUsage, "6x32c,256G"},
		{"--hosts 1x8c,4G", exitFailed, "--vm-memory"},
		{"--hosts 9x1c", exitFailed, "no host has more than 1"},
		{"--fail-migrations 10", exitUsage, "such as 0.1"},
		{"--wrong-forecasts NaN", exitUsage, "--wrong-forecasts"},
		{"--cluster", exitUsage, "give one of"},
	})
}

// crowdedCluster is an agent that answers for both hosts of the site of writeCrowdedSite.
type crowdedCluster struct{ api.Source }

func (crowdedCluster) Cluster(context.Context, time.Duration) api.Cluster {
	overview := &api.Overview{UsableCores: 4, MemoryMiB: 65536}
	return api.Cluster{Hosts: []api.ClusterHost{{ID: "1", Name: "hv1", Overview: overview}, {ID: "2", Name: "hv2", Overview: overview},
		{ID: "3", Name: "hv3", Problem: "it did not answer in time"}}}
}

func (crowdedCluster) ReadHost(_ context.Context, host, target string) (api.Reply, error) {
	var past api.History
	for step := range int64(96) {
		past.Points = append(past.Points, api.HistoryPoint{At: series.TimeOf(step), Cores: map[string]float64{"1": 1.5, "2": 0.1}[host]})
	}
	body, err := json.Marshal(past)
	if !strings.Contains(target, "/history") {
		var list api.List[api.VM]
		for _, name := range map[string][]string{"1": {"a", "b", "c"}, "2": {"d"}}[host] {
			list.Items = append(list.Items, api.VM{ID: name, Name: name, VCPUs: 2, MemoryMiB: 4096})
		}
		body, err = json.Marshal(list)
	}
	return api.Reply{Status: 200, Body: body}, err
}

func TestSimulateReplaysTheCluster(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s.sock")
	l, err := api.Listen(path, "")
	if err != nil {
		t.Fatal(err)
	}
	server, done := api.NewServer(crowdedCluster{}, nil, slog.New(slog.DiscardHandler)), make(chan error, 1)
	go func() { done <- server.Serve(l) }()
	out, _, err := runHeadroom(t, "--socket", path, "simulate", "--cluster")
	if err != nil || !strings.Contains(out, "4 VMs on 2 hosts of 4 cores") ||
		!strings.Contains(out, "lack 3.0 core-hours") || strings.Contains(out, "Assumed") {
		t.Errorf("%v\n%s", err, out)
	}
	if err := server.Shutdown(t.Context()); err != nil || <-done != nil {
		t.Error(err)
	}
}

// TestSimulateReplaysRunningAgents gives two agents a past, in which the VMs of hv1 need 1 core each.
func TestSimulateReplaysRunningAgents(t *testing.T) {
	c := startTwoAgents(t)
	for i, vms := range []string{"db1,web1", "db2"} {
		table := "time," + vms + "\n"
		for step := range int64(96) {
			table += fmt.Sprint(time.Now().Unix()-300*(step+1), []string{",1,1", ",0.5"}[i], "\n")
		}
		if out, _, err := runHeadroom(t, "--socket", c.Hosts[i].Socket, "import", writeInput(t, table)); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	out, _, err := runHeadroom(t, "--socket", c.Hosts[1].Socket, "simulate", "--cluster", "--json")
	var answer siteAnswer
	if err := errors.Join(err, json.Unmarshal([]byte(out), &answer)); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// Six of the eight hours are replayed, give or take the steps in which the test runs.
	r := answer.Results[0]
	if hours := r.Demand / 2.5 / 3600; r.VMs != 3 || r.Hosts != 2 || len(answer.Assumed) != 0 || hours < 5.5 || hours > 6.5 {
		t.Errorf("%.2f hours of the demand in %s", hours, out)
	}
}
