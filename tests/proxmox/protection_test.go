package proxmox

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

var protectedNodes = []judge.Node{{Name: "h0", MemoryMiB: 65536}, {Name: "h1", MemoryMiB: 32768}, {Name: "h2", MemoryMiB: 65536}}

func newProtectedGuest(vmid int, name, node string) *judge.Guest {
	return &judge.Guest{ID: vmid, Name: name, Node: node, Cores: judge.NodeCores, LimitMiB: 2048, UsedMiB: 2048}
}

// expectAnswer returns a check that the result of a call, or its error, contains some texts.
func expectAnswer[T any](answer T, err error) func(t *testing.T, texts ...string) {
	return func(t *testing.T, texts ...string) {
		t.Helper()
		got := fmt.Sprintf("%+v, %v", answer, err)
		for _, text := range texts {
			if !strings.Contains(got, text) {
				t.Errorf("the answer lacks %q: %s", text, got)
			}
		}
	}
}

// expectNodes checks the nodes of all guests, by ascending vmid.
func (s *simulation) expectNodes(after time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(after)
	var nodes []string
	s.change(func() {
		for _, g := range s.listAll() {
			nodes = append(nodes, g.node)
		}
	})
	if !slices.Equal(nodes, want) {
		s.t.Fatalf("the guests are on %v, want %v", nodes, want)
	}
}

func (s *simulation) expectProblem(code string, isListed bool) {
	s.t.Helper()
	health, err := s.operator.Health(s.ctx)
	if err != nil || slices.ContainsFunc(health.Problems, func(p api.HealthProblem) bool { return p.Code == code }) != isListed {
		s.t.Errorf("%s is to be listed: %t; %+v, %v", code, isListed, health.Problems, err)
	}
}

func TestDrainKeepsBackupsOrNamesTheirLoss(t *testing.T) {
	simulate(t, protectedNodes, func(s *simulation) {
		guests := []*judge.Guest{newProtectedGuest(100, "db", "h0"), newProtectedGuest(101, "dns", "h0"), newProtectedGuest(102, "web", "h0")}
		guests[1].IsContainer, guests[2].Banned = true, "h1"
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Guests: guests})
		s.change(func() { s.backupJobs = []backupJob{{id: "first", node: "h0"}, {id: "second", node: "h1"}} })
		s.startAgents()
		var run *backupRun
		s.change(func() { run = s.startBackup(s.backupJobs[0], "h0", 0) })
		h0, request := s.clientOf("h0"), api.DrainRequest{RestartContainers: true}
		expectAnswer(h0.PreviewDrain(s.ctx, request))(s.t, "a running backup job", "then it goes to h2; it leaves its backup job first")
		expectAnswer(h0.OrderDrain(s.ctx, request))(s.t, "no backup job covers web on h2")
		for _, nodes := range [][]string{{"h0", "h0", "h0"}, {"h1", "h0", "h0"}, {"h1", "h1", "h0"}} {
			s.expectNodes(time.Minute, nodes...)
			s.change(run.advance)
		}
		s.expectNodes(3*time.Minute, "h1", "h1", "h2")
		expectAnswer(h0.Migrations(s.ctx, api.Query{}))(s.t, "no job backs it up on h2")
		s.expectProblem("backup_lost", true)
		s.hosts["h2"].stopAgent()
		s.startAgent("h2")
		time.Sleep(3 * time.Minute)
		s.expectProblem("backup_lost", true)
		s.change(func() { s.backupJobs[0].node = "" })
		time.Sleep(5 * time.Minute)
		s.expectProblem("backup_lost", false)
	})
}

// scheduleBackup adds a job, and starts it on each node as late as pvescheduler may.
func (c *Cluster) scheduleBackup(job backupJob, timePerGuest time.Duration) {
	c.change(func() { c.backupJobs = append(c.backupJobs, job) })
	time.AfterFunc(time.Until(job.runsAt)+30*time.Second, func() {
		for _, node := range c.nodes {
			c.change(func() { c.startBackup(job, node, timePerGuest) })
		}
	})
}

func TestDrainWaitsForAScheduledBackup(t *testing.T) {
	simulate(t, protectedNodes[:2], func(s *simulation) {
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Guests: []*judge.Guest{newProtectedGuest(100, "db", "h0")}})
		job := backupJob{id: "nightly", runsAt: time.Now().Add(10 * time.Minute)}
		s.scheduleBackup(job, time.Minute)
		s.startAgents()
		time.Sleep(time.Until(job.runsAt) - time.Second)

		expectAnswer(s.clientOf("h0").OrderDrain(s.ctx, api.DrainRequest{}))(s.t, ", <nil>")
		s.expectNodes(80*time.Second, "h0")
		s.expectNodes(3*time.Minute, "h1")
	})
}

func TestReturnWaitsForABackupThatHasJustBegun(t *testing.T) {
	simulate(t, protectedNodes[:2], func(s *simulation) {
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph,
			Guests: []*judge.Guest{newProtectedGuest(100, "db", "h1"), newProtectedGuest(101, "web", "h0")}})
		s.startAgents()
		h0 := s.clientOf("h0")
		expectAnswer(s.clientOf("h1").SetMode(s.ctx, "auto"))(s.t, ", <nil>")
		expectAnswer(h0.OrderDrain(s.ctx, api.DrainRequest{}))(s.t, ", <nil>")
		s.expectNodes(90*time.Second, "h1", "h1")
		expectAnswer(h0.SetDrain(s.ctx, false, ""))(s.t, ", <nil>")
		s.change(func() { s.startBackup(backupJob{}, "h1", 30*time.Second) })
		expectAnswer(h0.BeginReturn(s.ctx))(s.t, ", <nil>")
		s.expectNodes(55*time.Second, "h1", "h1")
		s.expectNodes(time.Minute, "h1", "h0")
		expectAnswer(h0.Return(s.ctx))(s.t, "State:returned")
	})
}

func TestContentionTakesNoVMOutOfItsBackupJob(t *testing.T) {
	simulate(t, protectedNodes, func(s *simulation) {
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph,
			Guests: []*judge.Guest{newProtectedGuest(100, "db", "h0"), newProtectedGuest(101, "web", "h0")}})
		s.change(func() {
			s.backupJobs = []backupJob{{id: "first", node: "h0"}}
			s.guests[100].meanCPU, s.guests[101].meanCPU = 0.7, 0.7
		})
		s.startAgents()
		expectAnswer(s.operator.ClusterPlan(s.ctx))(s.t, "Steps:[]", ", <nil>")
		expectAnswer(s.clientOf("h0").SetMode(s.ctx, "auto"))(s.t, ", <nil>")
		s.expectNodes(5*time.Minute, "h0", "h0")
		s.change(func() { s.backupJobs = append(s.backupJobs, backupJob{id: "second", node: "h1", vmids: []int{101}}) })
		expectAnswer(s.clientOf("h0").Destinations(s.ctx, "web"))(s.t, "no job backs it up on h2")
		s.expectNodes(5*time.Minute, "h0", "h1")
	})
}

func TestReplicaThatNeverSyncedIsNone(t *testing.T) {
	simulate(t, protectedNodes[:2], func(s *simulation) {
		spec := newProtectedGuest(100, "db", "h0")
		s.buildSite(&judge.Site{Version: 9, Storage: judge.ZFS, Guests: []*judge.Guest{spec}})
		setJob := func(job replicaJob) {
			s.change(func() { s.guests[100].replicas, *s.guests[100].findJob("h1") = []string{"h1"}, job })
		}
		setJob(replicaJob{lastTry: time.Now(), failures: 40, defect: "out of space"})
		s.startAgents()
		h0 := s.clientOf("h0")
		const cause = "job 100-0 to h1 fails, and has never succeeded"
		expectAnswer(h0.Capacity(s.ctx, api.CapacityQuery{}))(s.t, cause)
		expectAnswer(h0.PreviewDrain(s.ctx, api.DrainRequest{}))(s.t, cause)
		expectAnswer(h0.Destinations(s.ctx, "db"))(s.t, cause)
		s.expectProblem("replication_broken", true)

		// The destination was down for a day, and Proxmox VE has begun to catch up.
		setJob(replicaJob{lastSync: time.Now().Add(-24 * time.Hour), lastTry: time.Now(), failures: 1, runningUntil: time.Now().Add(2 * time.Minute)})
		expectAnswer(h0.OrderDrain(s.ctx, api.DrainRequest{}))(s.t, ", <nil>")
		s.expectNodes(100*time.Second, "h0")
		s.expectNodes(2*time.Minute, "h1")
		s.expectProblem("replication_broken", false)
	})
}

func TestRestoredCopyKeepsRulesInForce(t *testing.T) {
	simulate(t, protectedNodes[:2], func(s *simulation) {
		guests := []*judge.Guest{newProtectedGuest(100, "web", "h0"), newProtectedGuest(101, "db", "h1"), newProtectedGuest(900, "db", "h1")}
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Guests: guests})
		s.change(func() { s.guests[100].config["tags"] = "headroom.anti-affinity.db" })
		s.startAgents()
		expectAnswer(s.clientOf("h0").Destinations(s.ctx, "web"))(s.t, "must not share a host with db-")
		expectAnswer(s.clientOf("h1").PreviewDrain(s.ctx, api.DrainRequest{}))(s.t, "must not share a host with web")
	})
}

func TestVMWithAnIOErrorIsAProblem(t *testing.T) {
	nodes := listEqualNodes("h0", "h1")
	simulate(t, nodes, func(s *simulation) {
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Nodes: nodes, Guests: []*judge.Guest{newProtectedGuest(100, "db", "h0")}})
		s.startAgents()

		for _, hasFailed := range []bool{true, false} {
			s.change(func() { s.guests[100].isPaused, s.guests[100].hasIOError = hasFailed, hasFailed })
			time.Sleep(10 * time.Minute)
			s.expectProblem("vm_hung", hasFailed)
		}
	})
}
