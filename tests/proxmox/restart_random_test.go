package proxmox

import (
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/recovery"
	"headroom/tests/proxmox/judge"
)

// leastReturned is the share of the restarted guests that may return, and do.
const leastReturned = 0.95

// TestRandomRestartsAndReturns fails a node of a random cluster. `health --restart` is killed and repeated.
// Then the node is repaired, and `undrain --return` brings its guests back.
func TestRandomRestartsAndReturns(t *testing.T) {
	var allowed, returned int

	for seed := *firstSeed; seed < *firstSeed+*clusters; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			j := judge.New(judge.Draw(random))

			simulate(t, j.Nodes, func(s *simulation) {
				p := &failurePlayer{
					player:    &player{simulation: s, random: random, judge: j},
					stoppedAt: map[*guest]time.Time{},
				}
				p.prepareSite(1)
				p.cutPower(p.node)
				p.watchHealth(4 * time.Minute)

				p.restartOverSSH(random.IntN(3))
				p.restartOverSSH(math.MaxInt)
				p.watchHealth(time.Minute)

				if len(p.result.Unsafe)+len(p.result.FalseDown) > 0 {
					t.Errorf("unsafe_restarts: %q; false_down_guests: %q", p.result.Unsafe, p.result.FalseDown)
				}

				mayReturn, areBack := p.playReturn()
				allowed, returned = allowed+mayReturn, returned+areBack
			})
		})
	}

	t.Logf("returned_percent: %d of %d", returned, allowed)

	if allowed == 0 || float64(returned) < leastReturned*float64(allowed) {
		t.Errorf("%d of %d guests have returned", returned, allowed)
	}
}

// restartOverSSH is killed after so many guests.
func (p *failurePlayer) restartOverSSH(guests int) {
	ssh := &operatorSSH{simulation: p.simulation}

	var begun atomic.Int64

	runner := recovery.Runner{Host: p.node, At: time.Now(), Report: func(recovery.Result) {}}
	runner.RunAsRoot = func(ctx context.Context, node, script string, out io.Writer) error {
		if begun.Add(1) > int64(guests) {
			return errCommandKilled
		}

		return ssh.runAsRoot(ctx, "root", node, script, out)
	}

	statement := api.PowerOffStatement{Host: p.node, AcceptsDataLoss: true}

	plan, err := p.askSurvivor().StatePoweredOff(p.ctx, statement)
	p.require(err)

	if plan.Restarts == nil {
		return
	}

	p.noteStopped()

	results := must(runner.Run(p.ctx, *plan.Restarts))
	running := p.readPlacement()

	for _, result := range results {
		if result.Error != "" {
			continue
		}

		vmid := must(strconv.Atoi(result.VMID))
		g := p.listAll()[slices.IndexFunc(p.listAll(), func(g *guest) bool { return g.vmid == vmid })]

		why := p.judge.WhyMisplaced(p.judge.FindGuest(g.vmid), result.Node, running)
		if !slices.Contains(p.lost, g) || slices.Contains(p.held, g) || g.haState != "" {
			why = "it was shut off, is held for Terraform, or is under HA"
		}

		if why != "" {
			p.result.Unsafe = append(
				p.result.Unsafe,
				fmt.Sprintf("%s was started on %s: %s", g.name(), result.Node, why),
			)
		}
	}

	p.result.Unsafe = append(p.result.Unsafe, ssh.harms...)
}

// playReturn counts the restarted guests that may return, and those of them that are back.
func (p *failurePlayer) playReturn() (mayReturn, areBack int) {
	restarted := p.readPlacement()

	p.restorePower(p.node)

	for _, node := range p.survivors {
		p.failOn(p.clientOf(node).ApproveReturn(p.ctx, p.node, api.ReturnApproval{}))
	}

	progress := must(p.clientOf(p.node).BeginPartialReturn(p.ctx, api.ReturnRequest{}))
	for ; progress.Running; time.Sleep(10 * time.Second) {
		progress = must(p.clientOf(p.node).Return(p.ctx))
	}

	running := p.readPlacement()

	for _, g := range p.lost {
		spec := p.judge.FindGuest(g.vmid)
		isBack := running[g.vmid] == p.node
		staysAway := spec.HA.IsOn && !spec.HA.HasFailback

		switch {
		case restarted[g.vmid] == "":
		case staysAway && isBack:
			p.t.Errorf("%s has returned against HA's failback setting", g.name())
		case staysAway, spec.IsContainer, slices.Contains(p.held, g):
		case isBack:
			mayReturn++
			areBack++
		case p.judge.WhyMisplaced(spec, p.node, running) == "":
			mayReturn++

			p.t.Logf("%s stays on %s: %+v; %+v", g.name(), running[g.vmid], spec.HA, progress.VMs)
		}
	}

	return mayReturn, areBack
}
