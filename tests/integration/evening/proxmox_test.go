//go:build !race

package evening

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"headroom/tests/proxmox"
)

// assess opens the web UI of a cluster. When the test ends, the cluster must have got no request since.
func assess(t *testing.T, serve func(dir string) (*httptest.Server, error)) *visitor {
	dir := t.TempDir()
	server, err := serve(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)

	var requests atomic.Int64
	answer := server.Config.Handler
	server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		answer.ServeHTTP(w, r)
	})

	v := startUI(t, dir, "--proxmox", server.URL, "--proxmox-ca", "pve-root-ca.pem", "--proxmox-token-file", "token")
	before := requests.Load()
	t.Cleanup(func() {
		if before == 0 || requests.Load() != before {
			t.Errorf("%d requests before the first page, and %d in the end", before, requests.Load())
		}
	})
	return v
}

// readAssessment does the tasks that only read. The cluster has a VM with a name and a vmid, and another one.
func readAssessment(v *visitor, name, vmid, other string) {
	v.runTask("is anything wrong now", func(v *visitor) {
		v.see("h1", `N\+1`)
		v.see("#risks", "Risks .")
		v.see("#steps", "headroom install")
	})
	v.runTask("why was a VM slow", func(v *visitor) {
		v.click("header a", "VMs")
		v.fill("search", vmid)
		v.click("button", "Search")
		v.click(".vms a", name)
		v.see("#incidents", name+" was slow|No incident slowed "+name+"|no pressure figures")
	})
	v.runTask("tomorrow", func(v *visitor) {
		v.see("#forecast", "repeats a usual week")
		v.readChart("PageDown", `as a usual week [\d.]+ cores`)
	})
	v.runTask("what would headroom do", func(v *visitor) {
		v.click("header a", "Plan")
		v.see("main", "CPU peak")
	})
	v.runTask("keep two VMs apart", func(v *visitor) {
		v.click("header a", "Rules")
		v.fill("vm", vmid)
		v.fill("value", other)
		v.click("button", "Check the rule")
		v.see("#command code", "^qm set "+vmid+" --tags .*headroom.anti-affinity."+other)
	})
}

var assessedPages = []string{"/", "/incidents", "/vms", "/vms/100", "/hosts/pve1", "/plan", "/rules", "/room", "/report", "/history/vms/100"}

func TestTasksOnTheMockOfProxmox(t *testing.T) {
	v := assess(t, proxmox.Standalone{Nodes: 3, Guests: 21, Version: 9, HasOverload: true}.Serve)
	readAssessment(v, "vm100", "100", "vm105")

	v.runTask("who caused the incident", func(v *visitor) {
		v.see("#incidents", "1 incident slowed .* in the last 30 days.* Cause: batch used more than usual")
		v.click("#incidents a", "Evidence")
		v.see("main", `noisy neighbour: batch .* CPU pressure of \w+ was 35 %`)
	})
	v.checkPages("mock", assessedPages...)
}

func TestVersion8HasNoIncidents(t *testing.T) {
	v := assess(t, proxmox.Standalone{Nodes: 2, Guests: 8, Version: 8, HasOverload: true}.Serve)
	v.see("#incidents", "no pressure figures, so slow guests and incidents are unknown")
}
