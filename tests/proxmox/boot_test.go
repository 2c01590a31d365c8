package proxmox

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// withNewerFirstNode gives only pve1 a CPU with AVX-512.
func withNewerFirstNode(t *testing.T, mock http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/nodes/pve1/status") {
			mock.ServeHTTP(w, r)
			return
		}

		recorder := httptest.NewRecorder()
		mock.ServeHTTP(recorder, r)
		var reply map[string]map[string]any
		if err := json.Unmarshal(recorder.Body.Bytes(), &reply); err != nil {
			t.Error(err)
		}

		cpu := reply["data"]["cpuinfo"].(map[string]any)
		cpu["model"] = "Intel(R) Xeon(R) Gold 6430"
		cpu["flags"] = fmt.Sprint(cpu["flags"], " avx512f avx512bw avx512cd avx512dq avx512vl")
		_ = json.NewEncoder(w).Encode(reply)
	})
}

func assessVMOnNewerNode(t *testing.T, setting, value string) api.AssessResult {
	c := Standalone{Nodes: 3, Version: 9}.buildCluster()
	g := &guest{vmid: 100, node: "pve1", cores: 2, meanCPU: 0.1, peakCPU: 1, memoryMiB: 1024, usedMiB: 1024, process: &process{pid: c.inventPID()}}
	g.config = object{"name": "web", "memory": "1024", "cores": 2, setting: value}
	configureDisk(g, &judge.Guest{}, judge.Ceph)
	c.guests[g.vmid] = g
	for _, node := range c.nodes {
		c.hardware[node] = hardware{cores: 32, threads: 64, memoryMiB: 128 << 10}
	}

	access := api.AssessAccess{URL: "pve1", Token: token, Transport: directTransport{withNewerFirstNode(t, c.newHandler("pve1"))}}
	result, err := agent.AssessProxmox(t.Context(), api.AssessRequest{AssessAccess: access, NoteProgress: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestFailoverNeedsABootAndADrainAMigration(t *testing.T) {
	type verdict struct{ failsOver, drains, isUncertain bool }
	for cpuType, want := range map[string]verdict{
		"host":           {failsOver: true},
		"x86-64-v3":      {failsOver: true, drains: true},
		"x86-64-v4":      {},
		"Skylake-Server": {failsOver: true, drains: true, isUncertain: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			result := assessVMOnNewerNode(t, "cpu", cpuType)

			got := verdict{
				failsOver:   result.Capacity.Fits,
				drains:      result.Capacity.Hosts[0].Drain.Empties,
				isUncertain: strings.Contains(fmt.Sprint(result.Findings.Unknowns), "named CPU types"),
			}
			if got != want {
				t.Errorf("%s: %+v, want %+v", cpuType, got, want)
			}
		})
	}
}

func TestCommonCPUTypeIsAdvisedOnlyIfItFreesAGuest(t *testing.T) {
	for cpuType, want := range map[string]string{
		"host":      "&{x86-64-v3 [pve1] [web] [pvesh set /nodes/pve1/qemu/100/config --cpu x86-64-v3]}",
		"x86-64-v3": "<nil>",
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := fmt.Sprint(assessVMOnNewerNode(t, "cpu", cpuType).Capacity.CPUType); got != want {
				t.Errorf("%s: %s, want %s", cpuType, got, want)
			}
		})
	}
}

// Proxmox VE counts the vCPUs that could be plugged in, and its own check of a migration does not compare them.
func TestNodeNeedsAsManyCPUsAsTheVM(t *testing.T) {
	for sockets, wantsFit := range map[int]bool{1: true, 2: false} {
		simulate(t, equalNodes, func(s *simulation) {
			s.startVMsWith(object{"sockets": sockets, "cores": judge.NodeCores, "vcpus": 2})

			capacity, err := s.clientOf("h0").Capacity(s.ctx, api.CapacityQuery{})
			s.failOn(err)
			plan := s.previewFirstNode()
			_, err = s.clientOf("h0").Migrate(s.ctx, "vm100", api.MigrateRequest{To: "h1"})

			if capacity.Fits != wantsFit || plan.Fits != wantsFit || (err == nil) != wantsFit {
				t.Errorf("%d sockets: %s %+v, %v", sockets, capacity.Summary(), plan.Moves, err)
			}
		})
	}
}
