//go:build replies

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
	"headroom/tests/proxmox"
)

// recordedReport is what `report --proxmox` prints about a recorded cluster.
type recordedReport struct {
	Assessment api.Assessment
	Capacity   api.Capacity
	Agentless  api.AssessFindings
	text       string
}

func (r *recordedReport) isUncertain() bool { return strings.Contains(r.text, "Uncertain:") }

func TestRecordedClusters(t *testing.T) {
	files, _ := filepath.Glob(os.Getenv("HEADROOM_REPLIES") + "-4/*.json") // the pattern is valid
	reports := map[string]*recordedReport{}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		t.Run(name, func(t *testing.T) {
			snapshot, err := proxmox.ReadSnapshot(file)
			if err != nil {
				t.Fatal(err)
			}
			reports[name] = reportOnSnapshot(t, snapshot)
			checkAgainstReplies(t, snapshot, reports[name])
		})
	}

	calm, newNode, reused := reports["calm"], reports["new-node"], reports["reused-id"]
	if calm == nil || newNode == nil || reused == nil {
		t.Fatal("set HEADROOM_REPLIES to the directory of the first recorded replies")
	}
	if calm.isUncertain() || len(calm.Assessment.Oversized) != 2 || len(calm.Assessment.Growing) > 0 || !strings.Contains(calm.text, "backup is 97 % full") {
		t.Errorf("the calm cluster:\n%s", calm.text)
	}
	if !strings.Contains(calm.text, "These migrations would restore N+1.") {
		t.Errorf("the plan of the calm cluster does not mention N+1:\n%s", calm.text)
	}
	if !strings.Contains(calm.text, "To restore N+1, migrate web2 from pve2 to pve3.") || strings.Contains(calm.text, "add 1 host") {
		t.Errorf("a migration restores N+1 of the calm cluster:\n%s", calm.text)
	}
	if !newNode.isUncertain() || !strings.Contains(fmt.Sprint(newNode.Agentless.Unknowns), "Those on pve1 cover 28") {
		t.Errorf("through a new node:\n%s", newNode.text)
	}
	if slices.ContainsFunc(reused.Assessment.Oversized, func(vm api.OversizedVM) bool { return vm.Name == "new-sql" }) {
		t.Errorf("a new clone is judged:\n%s", reused.text)
	}
}

func reportOnSnapshot(t *testing.T, snapshot proxmox.Snapshot) *recordedReport {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	server, err := snapshot.Serve(".")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	runReport := func(flags ...string) string {
		var printed strings.Builder
		root := newRoot(&printed, os.Stderr)
		root.SetArgs(append([]string{"report", "--proxmox", server.URL, "--proxmox-ca", "pve-root-ca.pem", "--proxmox-token-file", "token"}, flags...))
		if err := execute(t.Context(), root); err != nil {
			t.Fatal(err)
		}
		return printed.String()
	}

	r := &recordedReport{text: runReport()}
	t.Log(r.text)
	if err := json.Unmarshal([]byte(runReport("--json")), r); err != nil {
		t.Fatal(err)
	}
	return r
}

func checkAgainstReplies(t *testing.T, snapshot proxmox.Snapshot, r *recordedReport) {
	type entry struct {
		CPU, Online float64
		PID         json.Number
		Name        string
	}
	readList := func(path string) []entry {
		var reply struct{ Data []entry }
		_ = json.Unmarshal(snapshot.Replies[path].Body, &reply) // most clusters were recorded without statistics
		return reply.Data
	}

	running := 0
	for _, host := range r.Assessment.Balance {
		guests := slices.Concat(readList("/nodes/"+host.Host+"/qemu"), readList("/nodes/"+host.Host+"/lxc"))
		running += len(slices.DeleteFunc(guests, func(g entry) bool { return g.PID == "" }))

		peak := 0.0
		for _, row := range readList("/nodes/" + host.Host + "/rrddata?cf=AVERAGE&timeframe=month") {
			peak = max(peak, row.CPU)
		}
		stated := display.IfKnown(host.PeakCPUUse, units.FormatPercent)
		t.Logf("%s: stated %s, recorded %.1f %%", host.Host, stated, 100*peak)
		switch {
		case peak == 0 && (host.PeakCPUUse != nil || !r.isUncertain()):
			t.Errorf("%s has no statistics, but a peak or a certain verdict", host.Host)
		case peak > 0 && (host.PeakCPUUse == nil || math.Abs(*host.PeakCPUUse-peak) > 0.02 || *host.PeakCPU > 1 || !strings.Contains(r.text, stated)):
			t.Errorf("the peak of %s is wrong", host.Host)
		}
	}

	online := slices.DeleteFunc(readList("/cluster/status"), func(node entry) bool { return node.Online == 0 })
	if len(r.Assessment.Balance) != len(online) || r.Agentless.VMs+r.Agentless.Containers != running {
		t.Errorf("want %d nodes and %d guests: %+v, %v", len(online), running, r.Agentless, r.Capacity.Silent)
	}
}
