package maintenance

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/ceph"
	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/host"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/agent/vms"
	"headroom/internal/ha"
	"headroom/planner"
)

// mockHost is hv1, empty. It is also the source for a Ceph cluster that tolerates the loss of one OSD.
type mockHost struct {
	view                   state.Snapshot
	info                   platform.HostInfo
	peer                   cluster.Host
	kinds                  []host.StorageServer
	tasks                  taskList
	daemons                []ceph.Daemon
	scanErr, cephErr       error
	isSilent, lacksManager bool
	cephRequests           int
}

func (h *mockHost) newJudge() *ShutdownJudge {
	h.view.HasVMs, h.peer.Name = true, "hv2"
	return newShutdownJudge(ShutdownOptions{
		View: func() state.Snapshot {
			now := h.view
			now.SpareVotes = h.info.SpareVotes
			return now
		},
		HostInfo:      func() *platform.HostInfo { return &h.info },
		ListLivePeers: func() []cluster.Host { return []cluster.Host{h.peer} },
		ListServers:   func() ([]host.StorageServer, error) { return h.kinds, h.scanErr },
		ListTasks:     func(context.Context) ([]driver.Task, error) { return h.tasks.tasks, h.tasks.err },
		CephSources:   []ceph.Source{&mockHost{cephErr: ceph.ErrNoAccess}, h},
		IdentifyHost:  func() ceph.Host { return ceph.Host{Name: "hv1"} },
	})
}

func (h *mockHost) ListDaemons(context.Context) ([]ceph.Daemon, error) {
	h.cephRequests++
	time.Sleep(time.Second)
	return h.daemons, h.cephErr
}

func (h *mockHost) ReadStatus(context.Context) (status ceph.Status, _ error) {
	if !h.lacksManager {
		status.Manager.IsAvailable = true
	}
	err := json.Unmarshal([]byte(`{"pgs_by_state": [{"state_name": "active+clean", "count": 1}]}`), &status.Groups)
	return status, cmp.Or(h.cephErr, err)
}

// CheckStop approves of anything, as Ceph 20.2.4 may.
func (h *mockHost) CheckStop(context.Context, ceph.Service, []ceph.Daemon) (string, error) {
	return "", nil
}

func (h *mockHost) ListPools(context.Context) ([]ceph.Pool, error) {
	groups := ceph.Groups{{State: "active", Acting: []int{1, 2}, Complete: []int{1, 2}}}
	return []ceph.Pool{{Name: "vms", Size: 2, MinSize: 1, Placement: groups}}, nil
}

func (h *mockHost) ListFileSystems(context.Context) (map[string][]string, error) { return nil, nil }

func (h *mockHost) runCeph() *mockHost {
	h.kinds = []host.StorageServer{{Kind: host.ServerCeph, CephProcesses: []host.CephProcess{{Service: "osd", ID: "1"}}}}
	h.daemons = []ceph.Daemon{{Service: ceph.OSD, ID: "1", Host: "hv1"}, {Service: ceph.OSD, ID: "2", Host: "hv2"}}
	return h
}

func (h *mockHost) spareVotes(count int) *mockHost {
	h.info.SpareVotes = &count
	return h
}

var container = []platform.OtherGuest{{Name: "dns", Kind: platform.GuestContainer}}

var remoteTask = []driver.Task{{ID: "1", NeedsOnlyQuorum: true}}

var cephRestart = []driver.Task{{ID: "1", NeedsOnlyQuorum: true, AffectsCeph: true}}

var verdicts = map[string]struct {
	change   func(*mockHost)
	reboot   string
	maySleep bool
}{
	"empty":                {func(*mockHost) {}, "", true},
	"a VM":                 {func(h *mockHost) { h.view.Host.VMs = []planner.VM{{Name: "web"}} }, "guests harmful", true},
	"a VM on its way here": {func(h *mockHost) { h.view.Host.Leases = make([]planner.Lease, 1) }, "guests harmful", true},
	"a container":          {func(h *mockHost) { h.view.OtherGuests = container }, "guests harmful", false},
	"no list of guests":    {func(h *mockHost) { h.view.HasVMs = false }, "guests harmful", true},
	"a silent platform":    {func(h *mockHost) { h.spareVotes(2).isSilent = true }, "guests harmful, quorum harmful", true},
	"a replica":            {func(h *mockHost) { h.info.WhyStaysOn = "it keeps a replica" }, "", false},
	"no spare vote":        {func(h *mockHost) { h.spareVotes(0) }, "quorum harmful", false},
	"no fencing":           {func(h *mockHost) { h.spareVotes(0).info.GuestsRunWithoutQuorum = true }, "quorum degraded", false},
	"one spare vote":       {func(h *mockHost) { h.spareVotes(1) }, "", false},
	"two spare votes":      {func(h *mockHost) { h.spareVotes(2) }, "", true},
	"a drained voter":      {func(h *mockHost) { h.spareVotes(1).peer.Admission = api.AdmissionDraining }, "quorum harmful", false},
	"a rebooting voter":    {func(h *mockHost) { h.spareVotes(1).peer.Gossip.Tags.IsRebootPending = true }, "quorum harmful", false},
	"a lost arbiter":       {func(h *mockHost) { h.spareVotes(2).peer.Gossip.Tags.LacksArbiter = true }, "quorum harmful", false},
	"NFS":                  {func(h *mockHost) { h.kinds = []host.StorageServer{{Kind: host.ServerNFS}} }, "storage unknown", false},
	"an idle server":       {func(h *mockHost) { h.kinds = []host.StorageServer{{Kind: host.ServerISCSI, IsIdle: true}} }, "", false},
	"a task":               {func(h *mockHost) { h.tasks.tasks = []driver.Task{{ID: "1"}} }, "guests harmful", true},
	"no list of tasks":     {func(h *mockHost) { h.tasks.err = errors.New("denied") }, "guests harmful", true},
	"a task elsewhere":     {func(h *mockHost) { h.spareVotes(2).tasks.tasks = remoteTask }, "", true},
	"it needs the quorum":  {func(h *mockHost) { h.spareVotes(0).tasks.tasks = remoteTask }, "guests harmful, quorum harmful", false},
	"no list of processes": {func(h *mockHost) { h.scanErr = errors.New("denied") }, "storage unknown", false},
	"a client of Ceph":     {func(h *mockHost) { h.cephErr = ceph.ErrNoAnswer }, "", true},
	"healthy Ceph":         {func(h *mockHost) { h.runCeph() }, "", false},
	"Ceph is restarted":    {func(h *mockHost) { h.runCeph().tasks.tasks = cephRestart }, "guests harmful", false},
	"a client meanwhile":   {func(h *mockHost) { h.tasks.tasks = cephRestart }, "", true},
	"Ceph and other work":  {func(h *mockHost) { h.runCeph().tasks.tasks = remoteTask }, "", false},
	"no manager":           {func(h *mockHost) { h.runCeph().lacksManager = true }, "storage harmful", false},
	"unreachable Ceph":     {func(h *mockHost) { h.runCeph().cephErr = ceph.ErrNoAnswer }, "storage harmful", false},
	"no key":               {func(h *mockHost) { h.runCeph().cephErr = ceph.ErrNoAccess }, "storage unknown", false},
	"a wrong key":          {func(h *mockHost) { h.runCeph().cephErr = errors.New("denied") }, "storage unknown", false},
	"another cluster":      {func(h *mockHost) { h.runCeph().daemons = nil }, "storage unknown", false},
	"all copies":           {func(h *mockHost) { h.runCeph().daemons[1].Host = "hv1" }, "storage harmful", false},
	"a drained OSD host":   {func(h *mockHost) { h.runCeph().peer.Admission = api.AdmissionDraining }, "storage harmful", false},
	"a rebooting OSD host": {func(h *mockHost) { h.runCeph().peer.Gossip.Tags.IsRebootPending = true }, "storage harmful", false},
}

func TestVerdict(t *testing.T) {
	for name, want := range verdicts {
		synctest.Test(t, func(t *testing.T) {
			var host mockHost
			judge := host.newJudge()
			isConfirmed := func() bool { return !host.isSilent }
			judge.JudgeReboot(t.Context(), isConfirmed) // no later verdict may rest on this one
			want.change(&host)
			var found []string
			for _, o := range judge.JudgeReboot(t.Context(), isConfirmed).Obstacles {
				found = append(found, fmt.Sprint(o.Cause, " ", o.Risk))
			}
			if got := strings.Join(found, ", "); got != want.reboot {
				t.Errorf("%s: the obstacles to a reboot are %q, want %q", name, got, want.reboot)
			}
			if why := judge.WhyStaysOn(); (why == "") != want.maySleep {
				t.Errorf("%s: the obstacle to a sleep is %q", name, why)
			}
		})
	}
}

func TestAcceptanceIsAdvisedOnlyForWhatTheAgentCannotKnow(t *testing.T) {
	pair := ha.Votes{Own: 1, Cast: 2, Expected: 2}
	twoNode := ha.Votes{Own: 1, Cast: 2, Expected: 2, AcceptsOneOfTwo: true}
	exports := []host.StorageServer{{Kind: host.ServerNFS, Exports: []string{"/a", "/b"}, Clients: []string{"192.0.2.2"}}}
	guest := []vms.VM{{Domain: platform.Domain{Disks: []platform.Disk{{Source: "rbd:vms/db"}}}}}
	for want, change := range map[string]func(*mockHost){
		"ceph-pool:vms true":             func(h *mockHost) { h.runCeph().daemons[1].Host = "hv1" },
		"ceph-pool:vms false":            func(h *mockHost) { h.runCeph().view.VMs = guest; h.daemons[1].Host = "hv1" },
		"ceph-outage:osd/vms false":      func(h *mockHost) { h.runCeph().peer.Admission = api.AdmissionDraining },
		"ceph-unanswered false":          func(h *mockHost) { h.runCeph().cephErr = errors.New("denied") },
		"export:/a true, export:/b true": func(h *mockHost) { h.kinds = exports },
		"quorum false":                   func(h *mockHost) { h.spareVotes(0).info.Votes = pair },
		"quorum true":                    func(h *mockHost) { h.spareVotes(0).info.Votes = twoNode },
		"quorum-outage false":            func(h *mockHost) { h.spareVotes(0).info.Votes, h.peer.Admission = twoNode, api.AdmissionDraining },
	} {
		synctest.Test(t, func(t *testing.T) {
			var host mockHost
			change(&host)

			var found []string
			for _, o := range host.newJudge().JudgeReboot(t.Context(), func() bool { return true }).Obstacles {
				if o.ForbidsShutdown() {
					found = append(found, fmt.Sprint(o.ID, " ", o.AcceptIf != ""))
				}
			}
			if got := strings.Join(found, ", "); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestConcurrentCallersShareACheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var host mockHost
		judge := host.runCeph().newJudge()
		var callers sync.WaitGroup
		for range 50 {
			callers.Go(func() { judge.judgeStorage(t.Context()) })
		}
		callers.Wait()
		if host.cephRequests != 2 {
			t.Errorf("Ceph was asked %d times", host.cephRequests)
		}
	})
}

func TestWatchFollowsCeph(t *testing.T) {
	host := mockHost{lacksManager: true}
	judge := host.newJudge()
	if err := judge.refreshCephStatus(t.Context()); err != nil || judge.DescribeCeph().Faults == "" {
		t.Errorf("degraded: %+v, %v", judge.DescribeCeph(), err)
	}
	host.cephErr = ceph.ErrNoAnswer
	if err := judge.refreshCephStatus(t.Context()); err == nil || !judge.DescribeCeph().IsUnreachable {
		t.Errorf("without an answer: %+v, %v", judge.DescribeCeph(), err)
	}
	host.cephErr = ceph.ErrNoAccess
	if err := judge.refreshCephStatus(t.Context()); err == nil || judge.DescribeCeph() != nil {
		t.Errorf("without a key: %+v, %v", judge.DescribeCeph(), err)
	}
}

// lateKey is a source whose key is installed at a time.
type lateKey struct {
	mockHost
	installedAt time.Time
}

func (k *lateKey) ReadStatus(ctx context.Context) (ceph.Status, error) {
	if time.Now().Before(k.installedAt) {
		return ceph.Status{}, ceph.ErrNoAccess
	}
	return k.mockHost.ReadStatus(ctx)
}

func TestNewKeyIsUsedWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		judge := newShutdownJudge(ShutdownOptions{CephSources: []ceph.Source{&lateKey{installedAt: time.Now().Add(time.Second)}}})
		go judge.WatchCeph(t.Context())
		time.Sleep(time.Minute + time.Second)
		if judge.DescribeCeph() == nil {
			t.Error("Ceph has not been asked")
		}
	})
}
