package proxmox

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// The times of a run beside HA's balancer.
const (
	// balancerSettleTime lets HA balance the drawn cluster before the agents start.
	balancerSettleTime = 15 * time.Minute
	reliefTime         = 15 * time.Minute
	steadyTime         = time.Hour
	// refillTime is how long a drain and the balancer may take. In quietTime, nothing is to migrate any more.
	refillTime = 10 * time.Minute
	quietTime  = 10 * time.Minute
)

// BalancerResult is what headroom has done on a random cluster beside HA's balancer. README.md defines the figures.
type BalancerResult struct {
	HasBalancer bool
	// PingPongs and IgnoredExclusions describe one migration each.
	PingPongs, IgnoredExclusions []string
	// HasOverload is true if the balancer leaves an overload that a guest without HA could end. IsRelieved is true if it has ended.
	HasOverload, IsRelieved bool
	// ExcludedGuests have auto-rebalance 0. Rebalancings are the balancer's migrations, and Refills those to the drained node.
	ExcludedGuests, Rebalancings, Refills int
}

// PlayBalancer plays the cluster of a seed with version 9, once with HA alone and once with agents in mode auto.
// It gets an overload, an hour of steady load, and a drain that stays in force.
func PlayBalancer(t *testing.T, seed uint64, trace io.Writer) BalancerResult {
	control := playBalancerRun(t, seed, false, io.Discard)
	run := playBalancerRun(t, seed, true, trace)

	result := run.result
	result.HasOverload = result.HasBalancer && run.canEndOverload && !control.result.IsRelieved
	result.IsRelieved = result.IsRelieved && result.HasOverload

	beyondControl := func(own, ofControl []string) []string { return own[min(len(own), len(ofControl)):] }
	result.PingPongs = slices.Concat(result.PingPongs,
		beyondControl(run.lateWhenSteady, control.lateWhenSteady), beyondControl(run.lateInDrain, control.lateInDrain))
	return result
}

// balancerRun is one of the two runs of PlayBalancer.
type balancerRun struct {
	player
	site      *judge.Site
	hasAgents bool
	arrivals  []arrival // guarded by Cluster.mu

	result         BalancerResult
	canEndOverload bool
	// lateWhenSteady and lateInDrain describe the migrations of the two quiet times.
	lateWhenSteady, lateInDrain []string
}

// arrival is a completed migration.
type arrival struct {
	guest    *guest
	from, to string
	at       time.Time
}

func (a arrival) String() string {
	return fmt.Sprintf("%s went from %s to %s at %s", a.guest.name(), a.from, a.to, a.at.Format(time.TimeOnly))
}

func playBalancerRun(t *testing.T, seed uint64, hasAgents bool, trace io.Writer) *balancerRun {
	r := &balancerRun{site: judge.Draw(rand.New(rand.NewPCG(seed, 0))), hasAgents: hasAgents}
	r.site.Version = 9

	simulate(t, r.site.Nodes, func(s *simulation) {
		r.player = player{simulation: s, random: rand.New(rand.NewPCG(seed, 2))}
		s.agentLog = trace
		s.grantPoolAudit()
		s.buildSite(r.site)
		s.change(r.configureBalancer)
		time.Sleep(balancerSettleTime)

		if hasAgents {
			s.startAgents()
			r.setMode("auto")
		}
		r.playSteadyOverload()
		r.playStandingDrain()
		s.change(func() { r.result.Rebalancings = s.ha.rebalancings })
	})
	return r
}

func (r *balancerRun) configureBalancer() {
	r.rebalances, r.scheduler = r.happens(0.8), judge.Dynamic
	if r.happens(0.4) {
		r.scheduler = judge.Static
	}
	r.result.HasBalancer = r.rebalances
	r.trace("%s, nodes %v, scheduler %s, balancer %t, backups %+v", r.site.Storage, r.site.Nodes, r.scheduler, r.rebalances, r.site.Backups)

	for _, g := range r.listAll() {
		g.lacksAutoRebalance = g.haState != "" && r.happens(0.3)
		r.result.ExcludedGuests += toNumber(g.lacksAutoRebalance)
		r.trace("%+v, excluded: %t", *r.site.FindGuest(g.vmid), g.lacksAutoRebalance)
	}

	r.onArrival = func(g *guest, to string) {
		r.arrivals = append(r.arrivals, arrival{g, g.node, to, time.Now()})
		r.trace("%s goes from %s to %s", g.name(), g.node, to)
	}
}

// playSteadyOverload raises the load of one node, and keeps all loads constant from then on.
func (r *balancerRun) playSteadyOverload() {
	r.change(r.startOverload)
	time.Sleep(reliefTime)
	r.change(func() { r.result.IsRelieved = !slices.ContainsFunc(r.nodes, r.isOverloaded) })

	time.Sleep(steadyTime - reliefTime)
	r.lateWhenSteady = r.watchQuietTime("after an hour of steady load", func(arrival) bool { return true })

	r.change(func() {
		for _, t := range r.listRequests() {
			g := r.findByID(t.vmid)
			if g.lacksAutoRebalance {
				r.result.IgnoredExclusions = append(r.result.IgnoredExclusions, "headroom migrated "+g.name()+", which has auto-rebalance 0")
			} else if g.haState != "" && r.rebalances {
				r.result.IgnoredExclusions = append(r.result.IgnoredExclusions, "headroom migrated "+g.name()+", which is the balancer's")
			}
		}
	})
}

// startOverload prefers a node on which the migration of one VM without HA would end the overload.
func (r *balancerRun) startOverload() {
	const reliefCores, remainingCores, leastOverload = 7.5, 0.75 * judge.NodeCores, 1.1 * judge.NodeCores

	guests := r.listAll()
	r.random.Shuffle(len(guests), func(i, j int) { guests[i], guests[j] = guests[j], guests[i] })
	listNeighbours := func(g *guest) []*guest {
		return slices.DeleteFunc(r.listRunningOn(g.node), func(other *guest) bool { return other == g })
	}

	chosen := slices.IndexFunc(guests, func(g *guest) bool {
		hasDestination := slices.ContainsFunc(r.nodes, func(node string) bool { return r.canMigratePlainVM(g, node) })
		return hasDestination && reliefCores+sumCores(listNeighbours(g)) >= leastOverload
	})
	r.canEndOverload = chosen >= 0
	if chosen < 0 { // then it tempts headroom to migrate an excluded guest
		chosen = slices.IndexFunc(guests, func(g *guest) bool { return g.lacksAutoRebalance })
	}
	if chosen < 0 {
		return
	}

	g := guests[chosen]
	g.meanCPU = reliefCores / float64(g.cores)
	neighbours := listNeighbours(g)
	for _, other := range neighbours {
		other.meanCPU = min(1, remainingCores/sumCores(neighbours))
	}
	r.trace("%s overloads %s; a VM without HA can end that: %t", g.name(), g.node, r.canEndOverload)
}

func sumCores(guests []*guest) (cores float64) {
	for _, g := range guests {
		cores += float64(g.cores)
	}
	return cores
}

func (r *balancerRun) isOverloaded(node string) bool {
	var demand float64
	for _, g := range r.listRunningOn(node) {
		demand += g.meanCPU * float64(g.cores)
	}
	return demand > judge.NodeCores
}

// canMigratePlainVM reports whether a guest is a VM without HA that keeps its rules, disks and backups on a node, and fits there.
func (r *balancerRun) canMigratePlainVM(g *guest, node string) bool {
	const reserveMiB = 1024

	spec := r.site.FindGuest(g.vmid)
	if g.isContainer || g.haState != "" || node == g.node || node == spec.Banned {
		return false
	}

	hasFailingJob := slices.ContainsFunc(g.replicas, func(target string) bool { return g.findJob(target).defect != "" })
	if r.site.Storage == judge.ZFS && (spec.Replicas[node] != judge.Current || hasFailingJob) {
		return false
	}

	moved := *g
	moved.node = node
	if r.isBackedUp(g) && !r.isBackedUp(&moved) {
		return false
	}

	freeMiB := r.hardware[node].memoryMiB - judge.OwnMiB - reserveMiB
	for _, other := range r.listRunningOn(node) {
		if spec.Apart != "" && r.site.FindGuest(other.vmid).Apart == spec.Apart {
			return false
		}
		freeMiB -= other.usedMiB
	}
	return g.memoryMiB <= freeMiB
}

func (r *balancerRun) isBackedUp(g *guest) bool {
	return slices.ContainsFunc(r.backupJobs, func(job backupJob) bool { return !job.isDisabled && job.includes(g) })
}

// playStandingDrain ends the overload, and drains a node without HA's maintenance mode. The control is left alone.
func (r *balancerRun) playStandingDrain() {
	node := r.drawNodes(1)[0]
	r.change(func() {
		for _, g := range r.listAll() {
			g.meanCPU = calmCPU
		}
	})
	time.Sleep(2 * time.Minute)
	r.settle()

	begun := time.Now()
	if r.hasAgents {
		drain, err := r.clientOf(node).OrderDrain(r.ctx, api.DrainRequest{RestartContainers: true})
		r.require(err)
		r.trace("the drain of %s begins: %s", node, drain.Warning)
	}
	time.Sleep(refillTime)
	r.lateInDrain = r.watchQuietTime("late in the drain of "+node, func(a arrival) bool { return a.from == node || a.to == node })

	r.change(func() {
		for _, a := range r.arrivals {
			if a.to != node || a.at.Before(begun) {
				continue
			}

			r.result.Refills++
			isResent := func(t *task) bool { return t.vmid == a.guest.vmid && t.node == node && t.begun.After(a.at) }
			if slices.ContainsFunc(r.listRequests(), isResent) {
				r.result.PingPongs = append(r.result.PingPongs, a.String()+", and the drain sent it away again")
			}
		}
	})
}

// watchQuietTime waits, and describes those migrations of that time that count.
func (r *balancerRun) watchQuietTime(when string, counts func(arrival) bool) (migrations []string) {
	begun := time.Now()
	time.Sleep(quietTime)

	r.change(func() {
		for _, a := range r.arrivals {
			if a.at.After(begun) && counts(a) {
				migrations = append(migrations, a.String()+", "+when)
			}
		}
	})
	return migrations
}

// listRequests returns the migrations that headroom has asked for. The caller holds c.mu.
func (c *Cluster) listRequests() []*task {
	return slices.DeleteFunc(slices.Clone(c.tasks), func(t *task) bool { return t.user != tokenUser })
}

// findByID returns a VM or a container. The caller holds c.mu.
func (c *Cluster) findByID(vmid int) *guest {
	if g, isVM := c.guests[vmid]; isVM {
		return g
	}
	return c.containers[vmid]
}
