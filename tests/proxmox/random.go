package proxmox

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/tests/proxmox/judge"
)

// player is the operator of a random cluster.
type player struct {
	*simulation
	random    *rand.Rand
	judge     *judge.Judge // guarded by Cluster.mu
	colleague colleague
}

// PlayRandom draws a cluster, and plays a drain, the guide's maintenance, a plan, mode auto and the printed HA rules on it.
// The trace gets the site, what the operator is told, and the agents' logs. The test only fails if the cluster cannot be played.
func PlayRandom(t *testing.T, seed uint64, trace io.Writer) *judge.Judge {
	random := rand.New(rand.NewPCG(seed, 0))
	j := judge.New(judge.Draw(random))
	simulate(t, j.Nodes, func(s *simulation) {
		p := &player{simulation: s, random: random, judge: j}
		s.agentLog = trace
		p.trace("version %d, %s, %s, nodes %v, backups %+v", j.Version, j.Storage, j.Scheduler, j.Nodes, j.Backups)
		for _, g := range j.Guests {
			p.trace("%+v", *g)
		}
		s.grantPoolAudit()
		s.buildSite(j.Site)
		p.colleague = colleague{Cluster: s.Cluster, random: rand.New(rand.NewPCG(seed, 1)), storage: j.Storage}
		p.colleague.addShutOffGuests()
		s.onArrival = func(g *guest, to string) {
			p.trace("%s goes from %s to %s", g.name(), g.node, to)
			j.CheckMigration(g.vmid, to)
		}
		s.startAgents()
		activities := []func(){p.playDrain, p.playMaintenance, p.playContention}
		if p.happens(0.5) {
			slices.Reverse(activities[:2])
		}
		for _, play := range activities {
			p.askForFailover()
			play()
			p.endActivity()
		}
		p.playRecoveryRemedy()
	})
	return j
}

func (p *player) trace(format string, args ...any) {
	fmt.Fprintln(p.agentLog, time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (p *player) require(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *player) happens(probability float64) bool { return p.random.Float64() < probability }

func (p *player) drawNodes(count int) (names []string) {
	for _, i := range p.random.Perm(len(p.nodes))[:count] {
		names = append(names, p.nodes[i])
	}
	return names
}

func (p *player) begin(activity judge.Activity, consent judge.Consent) {
	p.trace("begins: %s %+v", activity, consent)
	p.change(func() { p.judge.Begin(activity, consent) })
}

// isBusy reports whether a guest is migrating or being backed up.
func (p *player) isBusy() (isBusy bool) {
	p.change(func() {
		isBusy = slices.ContainsFunc(p.tasks, func(t *task) bool { return t.status == "" }) ||
			slices.ContainsFunc(p.listAll(), func(g *guest) bool { return g.haTarget != "" || g.isRestarting })
	})
	return isBusy
}

// maxWait bounds each wait of the operator.
const maxWait = 30 * time.Minute

// await waits for a condition, but gives up once the cluster has been idle for some time.
func (p *player) await(patience time.Duration, isDone func() bool) {
	begun, lastBusy := time.Now(), time.Now()
	for !isDone() && time.Since(lastBusy) < patience && time.Since(begun) < maxWait {
		time.Sleep(kernelTick)
		if p.isBusy() {
			lastBusy = time.Now()
		}
	}
}

// settle waits until HA and the backups have nothing left to do.
func (p *player) settle() { p.await(6*haRound, func() bool { return false }) }

// mayStartBackup starts one job on all its nodes. It does not during a migration, which no balancer could prevent.
func (p *player) mayStartBackup(probability float64) {
	job := p.backupJobs[p.random.IntN(len(p.backupJobs))]
	if !p.happens(probability) || job.isDisabled || p.isBusy() {
		return
	}
	p.trace("the backup job %s starts", job.id)
	p.change(func() {
		for _, node := range p.nodes {
			p.startBackup(job, node, 40*time.Second)
		}
	})
}

// endActivity accounts for all backups and guests.
func (p *player) endActivity() {
	p.settle()
	p.change(func() {
		for _, run := range p.backupRuns {
			for _, vmid := range run.missed {
				p.judge.Report(judge.BackupLost, "guest %d was taken out of the running backup of %s", vmid, run.task.node)
			}
		}
		p.backupRuns = nil
		for _, g := range p.listAll() {
			if g.process == nil && g.vmid < firstShutOffID {
				p.judge.Report(judge.LeftBehind, "%s no longer runs", g.name())
			}
		}
	})
	p.begin(judge.Watching, judge.Consent{})
}

func (p *player) askForFailover() api.Capacity {
	capacity, err := p.clientOf(p.drawNodes(1)[0]).Capacity(p.ctx, api.CapacityQuery{})
	p.require(err)
	for _, node := range p.nodes {
		fits := slices.ContainsFunc(capacity.Hosts, func(l api.Loss) bool { return l.Name == node && l.Fits })
		p.change(func() { p.judge.CheckFailover(node, fits || capacity.Fits) })
	}
	p.trace("N+1: %+v", capacity.Hosts)

	p.checkRecovery(&capacity)
	return capacity
}

// playContention overloads a node. The operator may apply the plan, and then lets mode auto act.
func (p *player) playContention() {
	p.change(func() {
		node := slices.MaxFunc(p.nodes, func(a, b string) int { return p.countRestedVMs(a) - p.countRestedVMs(b) })
		guests := slices.DeleteFunc(p.listAll(), func(g *guest) bool { return g.node != node || g.process == nil })
		for _, g := range guests {
			g.meanCPU = min(1, 1.6*judge.NodeCores/float64(len(guests)*g.cores))
		}
	})
	time.Sleep(3 * time.Minute)
	if p.happens(0.4) {
		p.applyPlan()
		p.endActivity()
	}
	p.begin(judge.Balancing, judge.Consent{})
	p.mayStartBackup(0.6)
	p.setMode("auto")
	p.await(90*time.Second, func() bool { return false })
	p.setMode("advise")
}

// countRestedVMs counts those of a node that have not migrated, and so are in no cooldown.
func (p *player) countRestedVMs(node string) (count int) {
	for _, g := range p.guests {
		hasMigrated := slices.ContainsFunc(p.tasks, func(t *task) bool { return t.vmid == g.vmid && t.kind == g.migrationTask() })
		count += toNumber(g.node == node && g.process != nil && !hasMigrated)
	}
	return count
}

func (p *player) setMode(mode string) {
	for _, node := range p.nodes {
		_, err := p.clientOf(node).SetMode(p.ctx, mode)
		p.require(err)
	}
}

// applyPlan may start a backup between the plan and its approval.
func (p *player) applyPlan() {
	plan, err := p.operator.ClusterPlan(p.ctx)
	p.require(err)
	var steps []api.PlanMove
	var consent judge.Consent
	for _, step := range plan.Steps {
		steps = append(steps, step.Move)
		consent.CopiesDisks = consent.CopiesDisks || step.Move.CopiesDisks
	}
	p.begin(judge.Planning, consent)
	p.mayStartBackup(0.4)
	results, err := actions.ApplyPlan(p.ctx, p.operator, steps, func(int, actions.StepResult) {})
	p.trace("the plan: %+v, %v", results, err)
}
