package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// scenario is one case: some VMs, and what happens to them. Afterwards each VM is verified, wherever it is.
type scenario struct {
	name, description string
	pool              pool
	shapes            []shape
	steps             []step
	// isAlone gives the case the whole site, and new agents with these settings.
	isAlone  bool
	settings settings
}

// step is something that happens in a case. The first error ends the case.
type step func(context.Context, *play) error

// play is a case that is being played.
type play struct {
	*vm // the first of vms, which shell steps know as $vm
	vms []*vm
	// printed is the output of the last shell step.
	printed string
	outcome outcome
}

// outcome is how a case has ended.
type outcome struct {
	name, description string
	notes             []string
	// moved counts the VMs that are intact on the destination.
	moved int
	// losses has an entry for each VM that has failed a check.
	losses []error
	// failure is why the case could not be played to its end.
	failure error
}

func (o *outcome) String() string {
	text := strings.Join(o.notes, "; ")
	if o.failure != nil {
		text += " FAILED: " + o.failure.Error()
	}
	for _, loss := range o.losses {
		text += " LOST: " + loss.Error()
	}
	return joinLines(text)
}

func (p *play) addNote(format string, args ...any) {
	p.outcome.notes = append(p.outcome.notes, fmt.Sprintf(format, args...))
}

// lanes is how many cases, or VMs of one case, are handled at once.
const lanes = 4

// playAll plays the cases that share the site, and then the others one by one.
func (s *site) playAll(ctx context.Context, scenarios []scenario) []outcome {
	outcomes := make([]outcome, len(scenarios))
	playOne := func(i int) {
		begun := time.Now()
		outcomes[i] = s.play(ctx, &scenarios[i])
		fmt.Fprintf(os.Stderr, "%4.0f s  %s: %s\n", time.Since(begun).Seconds(), scenarios[i].name, &outcomes[i])
	}
	runInLanes(len(scenarios), func(i int) {
		if !scenarios[i].isAlone && ctx.Err() == nil {
			playOne(i)
		}
	})
	for i := range scenarios {
		if scenarios[i].isAlone && ctx.Err() == nil {
			playOne(i)
		}
	}
	return outcomes
}

func runInLanes(n int, run func(i int)) {
	var group errgroup.Group
	group.SetLimit(lanes)
	for i := range n {
		group.Go(func() error {
			run(i)
			return nil
		})
	}
	_ = group.Wait() // no call returns an error
}

func (s *site) play(ctx context.Context, c *scenario) outcome {
	p := &play{outcome: outcome{name: c.name, description: c.description}}
	for i, shape := range c.shapes {
		name := c.name
		if i > 0 {
			name = fmt.Sprint(c.name, i+1)
		}
		p.vms = append(p.vms, &vm{site: s, shape: shape, name: name, pool: c.pool})
	}
	p.vm = p.vms[0]
	var err error
	if c.isAlone {
		err = s.restartAgents(ctx, c.settings)
	}
	if err == nil {
		err = p.forEachVM(ctx, (*vm).create)
	}
	if err == nil {
		err = p.runSteps(ctx, c.steps)
		p.checkVMs(ctx, (*vm).verify)
	}
	p.outcome.failure = errors.Join(err, p.forEachVM(context.WithoutCancel(ctx), (*vm).remove))
	return p.outcome
}

func (p *play) forEachVM(ctx context.Context, do func(*vm, context.Context) error) error {
	errs := make([]error, len(p.vms))
	runInLanes(len(p.vms), func(i int) { errs[i] = do(p.vms[i], ctx) })
	return errors.Join(errs...)
}

func (p *play) runSteps(ctx context.Context, steps []step) error {
	err := awaitMeasured(source)(ctx, p)
	p.site.agents.Lock()
	defer p.site.agents.Unlock()
	if err == nil {
		err = p.site.awaitIdle(ctx)
	}
	if err == nil {
		err = runAll(ctx, p, steps...)
	}
	return errors.Join(err, p.run(ctx, source, restoreLink), p.site.awaitIdle(ctx))
}

const restoreLink = "tc qdisc del dev eth0 root || true"

// checkVMs records the result of a check of all VMs, unless an earlier check has found a loss.
func (p *play) checkVMs(ctx context.Context, check func(*vm, context.Context) (host, error)) {
	if len(p.outcome.losses) > 0 {
		return
	}
	hosts, errs := make([]host, len(p.vms)), make([]error, len(p.vms))
	runInLanes(len(p.vms), func(i int) { hosts[i], errs[i] = check(p.vms[i], ctx) })
	p.outcome.moved = 0
	for i, err := range errs {
		if err != nil && ctx.Err() == nil {
			p.outcome.losses = append(p.outcome.losses, fmt.Errorf("%s: %w", p.vms[i].name, err))
		}
		if err == nil && hosts[i] == destination {
			p.outcome.moved++
		}
	}
}
