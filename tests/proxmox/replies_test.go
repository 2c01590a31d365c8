//go:build replies

package proxmox

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent"
	"headroom/agent/api"
)

// recordedCluster has the files of real replies by patterns of paths. Their names continue HEADROOM_REPLIES. The mock
// answers what was not recorded: permissions, backup jobs, and the status, bridges and statistics of nodes and storages.
var recordedCluster = map[string]string{
	"/cluster/status": "-3/cluster-status-two-node-option", "/cluster/options": "/options-bwlimit-migration",
	"/cluster/config/nodes": "-3/cluster-config-nodes", "/cluster/config/qdevice": "-3/cluster-config-qdevice-none",
	"/cluster/ha/status/current": "-3/ha-status-preferred-node", "/cluster/ha/rules": "-3/ha-rules-preferred-node",
	"/storage": "-3/storage-config", "/nodes/pve1/qemu": "-3/qemu-full", "/nodes/pve1/lxc": "-2/containers",
	"/nodes/pve1/qemu/100/config": "-3/config-wizard", "/nodes/pve1/qemu/101/config": "-3/config-windows",
	"/nodes/pve1/qemu/102/config": "-3/config-cloud-init-clone", "/nodes/pve1/qemu/103/config": "-3/config-terraform",
	"/nodes/pve1/qemu/104/config": "-3/config-args-host-disk", "/nodes/pve1/qemu/*/rrddata": "/rrddata-day-excerpt",
}

// TestAssessmentOfRealReplies also takes the lists of other trials, of which only VMs 100 to 104 have a configuration.
func TestAssessmentOfRealReplies(t *testing.T) {
	for want, changes := range map[string]map[string]string{
		"5 VMs, 1 containers": nil,
		"localuefi":           nil,
		"has no quorum":       {"/cluster/status": "-3/cluster-status-two-nodes-one-rebooting", "/cluster/ha/status/current": "-3/ha-status-no-quorum"},
		"takes no VMs":        {"/cluster/ha/status/current": "-2/ha-maintenance"},
		"4 VMs, 1 containers": {"/nodes/pve1/qemu": "-2/vms-with-backup-lock", "/cluster/resources": "-2/resources-with-containers"},
		"1 VMs, 1 containers": {"/nodes/pve1/qemu": "/qemu-list-with-paused", "/cluster/resources": "/resources-with-paused"},
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(time.Unix(1798306700, 0))) // of the statistics
			files := maps.Clone(recordedCluster)
			maps.Copy(files, changes)
			access := api.AssessAccess{URL: "pve1", Token: token, Transport: directTransport{replayFiles(t, files)}}
			r, err := agent.AssessProxmox(t.Context(), api.AssessRequest{AssessAccess: access, ReportPeriod: month, NoteProgress: func(string) {}})
			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprintf("%d VMs, %d containers; %v; %s %s %s",
					r.Findings.VMs, r.Findings.Containers, r.Findings, r.Capacity.Summary(), r.Capacity.Runway.Summary(),
					r.Report.Assessment.Plan.Hosts[0].Note)
			}
			t.Log(got)
			if !strings.Contains(got, want) {
				t.Errorf("want %q", want)
			}
		})
	}
}

func replayFiles(t *testing.T, files map[string]string) http.HandlerFunc {
	c := Standalone{Nodes: 2, Version: 9}.buildCluster()
	c.containers[200] = &guest{vmid: 200, node: "pve1", isContainer: true, config: object{"rootfs": "shared:200/vm-200-disk-0.raw,size=4G"}}
	mock := c.newHandler("pve1")
	return func(w http.ResponseWriter, r *http.Request) {
		for pattern, file := range files {
			if isRecorded, _ := path.Match("/api2/json"+pattern, r.URL.Path); isRecorded && r.FormValue("type") != "storage" {
				text, err := os.ReadFile(os.Getenv("HEADROOM_REPLIES") + file + ".json")
				if err != nil {
					t.Error(err)
				}
				_, _ = w.Write(text) // to a buffer
				return
			}
		}
		mock.ServeHTTP(w, r)
	}
}
