package proxmox

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent/driver/drivertest"
)

// fakeAPI is node a, with 100 guests. The first is under HA, which takes
// half of a move to begin its copy.
type fakeAPI struct {
	lasts     time.Duration
	requested atomic.Pointer[time.Time]
}

func (f *fakeAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost {
		f.requested.Store(new(time.Now()))
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"data":` + f.answerRequest(r) + `}`))}, nil
}

func (f *fakeAPI) answerRequest(r *http.Request) string {
	node, state, tasks := "a", "started", ""
	switch requested := f.requested.Load(); {
	case requested == nil:
	case time.Since(*requested) >= f.lasts:
		node, tasks = "b", `{"type":"qmigrate","status":"OK"},`
	case time.Since(*requested) >= f.lasts/2:
		state, tasks = "migrate", `{"type":"qmigrate","status":"RUNNING"},`
	}
	switch name := path.Base(r.URL.Path); {
	case r.Method == http.MethodPost:
		return `"ours"`
	case r.URL.Query().Has("typefilter"), name == "tasks" && f.requested.Load() == nil:
		return "[]"
	case name == "rules", name == "nodes":
		return "[]"
	case name == "backup":
		return `[{"id":"nightly","pool":"prod"}]`
	case name == "replication":
		return `[{"guest":101,"target":"b","last_sync":1}]`
	case name == "tasks":
		return fmt.Sprintf(`[%s{"upid":"ours","type":"hamigrate","status":"OK","endtime":%d}]`, tasks, f.requested.Load().Unix())
	case name == "status":
		return `[{"type":"cluster","name":"c","quorate":1},{"name":"a","local":1,"online":1},{"name":"b","online":1}]`
	case strings.Contains(r.URL.Path, "/ha/status/"):
		return fmt.Sprintf(`[{"type":"master","status":"a (active, now)"},
			{"type":"service","sid":"vm:100","node":%q,"crm_state":%q,"request_state":"started"}]`, node, state)
	case name == "storage", r.URL.RawQuery == "type=storage":
		return storagesWithSpace
	case name == "resources":
		return fmt.Sprintf(`[{"vmid":100,"node":%q}]`, node)
	case name == "qemu":
		var guests []string
		for i := range 100 {
			guests = append(guests, fmt.Sprintf(`{"vmid":%d,"pid":7}`, 100+i))
		}
		return "[" + strings.Join(guests, ",") + "]"
	case name == "current", name == "migrate":
		return `{"vmid":100,"pid":7,"qmpstatus":"running","running":1}`
	}
	return "null"
}

//ci:long
func TestCallsStayWithinTheirLimit(t *testing.T) {
	drivertest.CheckCalls(t, func(t *testing.T, lasts time.Duration) drivertest.Subject {
		m := newNode(t, &fakeAPI{lasts: lasts})
		return drivertest.Subject{Manager: m, Client: &m.client, From: "a", To: "b"}
	})
}

// Before you add a route, read its handler: it must not activate a storage, nor send QEMU a command that reads an image.
//
//ci:long
func TestPollingUsesOnlyAllowedRoutes(t *testing.T) {
	open := func(t *testing.T) drivertest.Subject {
		m := newNode(t, &fakeAPI{})
		return drivertest.Subject{Manager: m, Client: &m.client}
	}
	drivertest.CheckPolledRoutes(t, open, "thin",
		// These read the cluster file system, corosync, /proc or the RRD files.
		`/cluster/(status|resources|options|replication|tasks|config/(nodes|qdevice)|ha/(status/current|rules|groups))`,
		`/storage`,
		`/access/(permissions|users/[^/]+)`,
		`/nodes/a/config`,
		`/cluster/backup(/\w+/included_volumes)?`,
		// These only calculate, or read a file of QEMU's package.
		`/cluster/jobs/schedule-analyze`,
		`/nodes/a/capabilities/qemu/machines`,
		// These read files below /var.
		`/nodes/a/(replication|tasks(/[^/]+/log)?)`,
		`/nodes/[ab]/(tasks|rrddata)`,
		`/nodes/a/qemu/\d+/(config|migrate|rrddata)`,
		// These send query-blockstats, but not query-block. pvestatd sends the same commands.
		`/nodes/a/qemu(/\d+/status/current)?`,
		// See TestHungLVMOccupiesOneWorker.
		`/nodes/a/disks/lvmthin`,
	)
}
