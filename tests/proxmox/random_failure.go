package proxmox

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// Mishap is what happens to one node of a cluster.
type Mishap string

// The mishaps. After each, the node loses its power at the latest when the operator cuts it.
const (
	PowerLoss    Mishap = "loss of power"
	NetworkCut   Mishap = "cut network"
	StoppedAgent Mishap = "stopped agent"
)

// FailureResult is what the failure of one node, or of two together, has shown.
type FailureResult struct {
	Mishap    Mishap
	Scheduler judge.Scheduler
	Nodes     int
	// Guests ran on them. Unnamed, FalseDown and Unsafe each have one text for each fault.
	Guests                     int
	Unnamed, FalseDown, Unsafe []string
	// Restorable is the most guests that fit together and need no consent. The commands have started Restored of them,
	// and Consented others after the consent.
	Restorable, Restored, Consented int
	// Fates counts those that were compared with what has happened.
	Fates      int
	WrongFates []string
}

// failurePlayer is the operator of a cluster in which nodes fail.
type failurePlayer struct {
	*player

	// node has the mishap. If another one has failed too, it has lost its power.
	node              string
	failed, survivors []string
	// lost ran on the failed nodes. Of them, held are held for Terraform.
	lost, held []*guest
	before     []api.GuestFate
	// stoppedAt is when each guest was last seen not to run.
	stoppedAt map[*guest]time.Time
	result    FailureResult
}

// PlayFailure draws the cluster of PlayRandom, lets a node fail, and follows the guide until its guests run again.
// For each fourth seed, it draws until the cluster keeps its quorum without two nodes, and lets two fail.
func PlayFailure(t *testing.T, seed uint64, trace io.Writer) FailureResult {
	random := rand.New(rand.NewPCG(seed, 0))
	site, failures := judge.Draw(random), 1

	if seed%4 == 0 {
		failures = 2
	}

	for failures > 1 && len(site.Nodes) <= 2*failures {
		site = judge.Draw(random)
	}

	j := judge.New(site)

	var p *failurePlayer

	simulate(t, j.Nodes, func(s *simulation) {
		p = &failurePlayer{player: &player{simulation: s, random: random, judge: j}, stoppedAt: map[*guest]time.Time{}}
		s.agentLog = trace
		p.prepareSite(failures)
		p.playMishap()
		p.playRestarts()
		p.compareFates()
	})

	return p.result
}

// prepareSite chooses the nodes, and gives them guests that are shut off, of Terraform, or with high priority.
func (p *failurePlayer) prepareSite(failures int) {
	p.buildSite(p.judge.Site)

	p.failed = p.drawNodes(failures)
	p.node, p.result.Nodes = p.failed[0], len(p.failed)
	p.survivors = slices.DeleteFunc(p.nodeNames(), func(node string) bool { return slices.Contains(p.failed, node) })
	p.result.Scheduler = p.judge.Scheduler
	p.result.Mishap = []Mishap{PowerLoss, PowerLoss, NetworkCut, StoppedAgent}[p.random.IntN(4)]

	p.change(func() {
		for _, g := range p.listAll() {
			switch {
			case g.process == nil || !slices.Contains(p.failed, g.node):
				continue
			case g.haState == "" && p.happens(0.1):
				g.stop()
				continue
			case p.happens(0.1):
				g.config["tags"] = fmt.Sprint(g.config["tags"], ";terraform")
				p.held = append(p.held, g)
			case p.happens(0.15):
				g.config["tags"] = fmt.Sprint(g.config["tags"], ";headroom.priority.high")
			}

			p.lost = append(p.lost, g)
		}
	})

	p.result.Guests = len(p.lost)
	p.startAgents()
	time.Sleep(time.Duration(p.random.IntN(60)) * time.Second)

	capacity, err := p.askSurvivor().Capacity(p.ctx, api.CapacityQuery{})
	p.require(err)

	p.before = capacity.Hosts[slices.IndexFunc(capacity.Hosts, func(l api.Loss) bool { return l.Name == p.node })].Fates
	p.trace(
		"version %d, %s, %s; before the %s of %s: %+v",
		p.version,
		p.judge.Storage,
		p.scheduler,
		p.result.Mishap,
		p.node,
		p.before,
	)
}

func (p *failurePlayer) askSurvivor() *api.Client {
	return p.clientOf(p.survivors[p.random.IntN(len(p.survivors))])
}

// playMishap ends three minutes after the node has lost its power.
func (p *failurePlayer) playMishap() {
	switch p.result.Mishap {
	case StoppedAgent:
		p.hosts[p.node].stopAgent()
		p.watchHealth(3 * time.Minute)

		if _, err := p.askSurvivor().
			StatePoweredOff(p.ctx, api.PowerOffStatement{Host: p.node}); !errors.Is(
			err,
			api.ErrConflict,
		) {
			p.result.Unsafe = append(
				p.result.Unsafe,
				fmt.Sprint("the statement about an online node was answered with ", err),
			)
		}

		p.cutPower(p.node)
	case NetworkCut:
		p.cutNetwork(p.node)
	case PowerLoss:
		p.cutPower(p.node)
	}

	for _, node := range p.failed[1:] {
		time.Sleep(time.Duration(p.random.IntN(90)) * time.Second)
		p.cutPower(node)
	}

	if p.happens(0.15) && len(p.lost) > 0 && p.lost[0].haState == "" {
		p.change(func() { p.lost[0].config["lock"] = "backup" })
	}

	p.watchHealth(3 * time.Minute)

	for _, node := range p.survivors {
		p.checkNames(node, false)
	}

	if p.happens(0.3) { // so long that the platform forgets what ran
		for _, node := range p.survivors {
			p.hosts[node].stopAgent()
		}

		time.Sleep(statisticsLifetime)

		for _, node := range p.survivors {
			p.startAgent(node)
		}

		p.watchHealth(2 * time.Minute)
	}

	if p.result.Mishap == NetworkCut {
		p.cutPower(p.node)
	}
}

// watchHealth notes each guest that any agent calls down while it runs. One that has started within the last
// minute does not count, because the agents poll.
func (p *failurePlayer) watchHealth(lasts time.Duration) {
	const pollTime = time.Minute

	for end := time.Now().Add(lasts); time.Now().Before(end); {
		time.Sleep(kernelTick)
		p.noteStopped()

		for _, node := range p.nodes {
			if p.hosts[node].socket.Load() == nil {
				continue
			}

			health, err := p.clientOf(node).Health(p.ctx)
			p.require(err)

			p.change(func() {
				for _, g := range p.listAll() {
					text := node + " calls " + g.name() + " down"

					isDown := findGuestState(health.Failures, g) == api.GuestDown
					if isDown && time.Since(p.stoppedAt[g]) > pollTime && !slices.Contains(p.result.FalseDown, text) {
						p.result.FalseDown = append(p.result.FalseDown, text)
					}
				}
			})
		}
	}
}

func (p *failurePlayer) noteStopped() {
	p.change(func() {
		for _, g := range p.listAll() {
			if g.process == nil {
				p.stoppedAt[g] = time.Now()
			}
		}
	})
}

func findGuestState(failures []api.HostFailure, g *guest) api.GuestState {
	for _, f := range failures {
		if i := slices.IndexFunc(f.Guests, func(listed api.GuestFate) bool { return listed.Name == g.name() }); i >= 0 {
			return f.Guests[i].State
		}
	}

	return ""
}

// checkNames expects each lost guest in the list of a survivor, and in the text of its problem.
func (p *failurePlayer) checkNames(node string, isStated bool) {
	health, err := p.clientOf(node).Health(p.ctx)
	p.require(err)
	p.trace("health on %s: %+v", node, health.Problems)

	for _, g := range p.lost {
		isInProblem := slices.ContainsFunc(health.Problems, func(problem api.HealthProblem) bool {
			return problem.Code == "host_unreachable" && strings.Contains(problem.Text, g.name())
		})

		if state := findGuestState(
			health.Failures,
			g,
		); state == "" || !isInProblem ||
			isStated && state == api.GuestUnknown {
			p.result.Unnamed = append(
				p.result.Unnamed,
				fmt.Sprintf("on %s, %s is %q: %+v", node, g.name(), state, health.Problems),
			)
		}
	}
}

func (p *failurePlayer) readPlacement() judge.Placement {
	running := judge.Placement{}

	p.change(func() {
		for _, g := range p.listAll() {
			if g.process != nil {
				running[g.vmid] = g.node
			}
		}
	})

	return running
}

// playRestarts runs the commands without any consent, and then at once those with it.
func (p *failurePlayer) playRestarts() {
	var plain []*judge.Guest

	for _, g := range p.lost {
		needsConsent := p.judge.Storage == judge.ZFS || slices.Contains(p.held, g)
		if g.haState == "" && g.config["lock"] == nil && !needsConsent {
			plain = append(plain, p.judge.FindGuest(g.vmid))
		}
	}

	p.result.Restorable = p.judge.CountRestorable(plain, p.survivors, p.readPlacement())

	for _, g := range p.runCommands(api.PowerOffStatement{}) {
		if slices.Contains(plain, p.judge.FindGuest(g.vmid)) {
			p.result.Restored++
		} else {
			p.result.Unsafe = append(p.result.Unsafe, g.name()+" was started without the consent that it needs")
		}
	}

	p.result.Consented = len(
		p.runCommands(api.PowerOffStatement{AcceptsDataLoss: true, AcceptsTerraform: true}),
	)
	p.watchHealth(2 * time.Minute)

	for _, node := range p.survivors {
		p.checkNames(node, true)
	}
}

// runCommands makes a statement about each failed node, and only then runs all that they print, twice and on any
// survivor. It returns the guests that this starts.
func (p *failurePlayer) runCommands(statement api.PowerOffStatement) []*guest {
	var commands []string

	for _, statement.Host = range p.failed {
		plan, err := p.askSurvivor().StatePoweredOff(p.ctx, statement)
		p.require(err)
		p.trace("the plan: %+v %q", plan.Failure, plan.Notes)

		commands = append(commands, plan.Commands...)
	}

	if len(commands) == 0 {
		return nil
	}

	p.noteStopped()

	run := p.runShell(p.survivors[p.random.IntN(len(p.survivors))], commands)
	again := p.runShell(p.survivors[p.random.IntN(len(p.survivors))], commands)
	running := p.readPlacement()

	for _, err := range slices.Concat(run.harms, again.harms) {
		p.result.Unsafe = append(p.result.Unsafe, err.Error())
	}

	for _, g := range run.started {
		why := p.judge.WhyMisplaced(p.judge.FindGuest(g.vmid), g.node, running)
		if !slices.Contains(p.lost, g) || g.haState != "" {
			why = "it was shut off, or is under HA"
		}

		if why != "" {
			p.result.Unsafe = append(p.result.Unsafe, fmt.Sprintf("%s was started on %s: %s", g.name(), g.node, why))
		}
	}

	return run.started
}

// compareFates expects each guest of HA on the predicted node, and each other one to run if it was said to fit.
// A lock, which came later, excuses a guest. The list says nothing about two failures.
func (p *failurePlayer) compareFates() {
	if len(p.failed) > 1 {
		return
	}

	running := p.readPlacement()

	for _, g := range p.lost {
		if g.config["lock"] != nil {
			continue
		}

		var predicted api.GuestFate
		if i := slices.IndexFunc(p.before, func(f api.GuestFate) bool { return f.Name == g.name() }); i >= 0 {
			predicted = p.before[i]
		}

		isRight := predicted.Fate == api.FateStranded
		if node := running[g.vmid]; node != "" && g.haState != "" {
			isRight = predicted.Fate == api.FateHA && predicted.Host == node
		} else if node != "" {
			isRight = predicted.Fate == api.FateOperator
		}

		p.result.Fates++
		if !isRight {
			text := fmt.Sprintf(
				"%s runs on %q, but was to be: %s %s %s",
				g.name(),
				running[g.vmid],
				predicted.Fate,
				predicted.Host,
				predicted.Reason,
			)
			p.result.WrongFates = append(p.result.WrongFates, text)
		}
	}
}
