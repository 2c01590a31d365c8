package drain

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"headroom/tests/lab/labtest"
	"headroom/tests/testutil"
)

// scenario is one case: some VMs, and what happens to them. Afterwards each VM is verified, wherever it is.
type scenario struct {
	name, description string
	pool              pool
	shapes            []shape
	steps             []step
	settings          settings
	// isAlone keeps other cases from running meanwhile, because this one depends on CPU time.
	isAlone bool
}

// step is something that happens in a case. The first error ends the case.
type step func(context.Context, *play) error

// play is a case that is being played.
type play struct {
	*vm // the first of vms, which shell steps know as $vm
	vms []*vm
	// printed is the output of the last shell step.
	printed string
	t       *testing.T
	// moved counts the VMs that were intact on the destination in the last check.
	moved int
	// hasLoss means that a VM has failed a check.
	hasLoss bool
}

func (p *play) addNote(format string, args ...any) {
	p.t.Helper()
	p.t.Logf(format, args...)
}

// lanes is how many cases, or VMs of one case, are handled at once.
const lanes = 3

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

func (s *site) play(t *testing.T, c *scenario) {
	t.Log(c.description)

	p := &play{t: t}
	for i, shape := range c.shapes {
		name := c.name
		if i > 0 {
			name = fmt.Sprint(c.name, i+1)
		}
		p.vms = append(p.vms, &vm{site: s, shape: shape, name: name, pool: c.pool})
	}
	p.vm = p.vms[0]

	labtest.Cleanup(t, func() error {
		return errors.Join(s.cluster.Kill(), p.forEachVM(context.Background(), (*vm).remove))
	})

	ctx := t.Context()
	testutil.Must(t, s.restartAgents(ctx, c.settings))
	testutil.Must(t, p.forEachVM(ctx, (*vm).create))

	if err := p.runSteps(ctx, c.steps); err != nil {
		t.Error(err)
	}
	p.checkVMs(ctx, (*vm).verify)
}

func (p *play) forEachVM(ctx context.Context, do func(*vm, context.Context) error) error {
	errs := make([]error, len(p.vms))
	runInLanes(len(p.vms), func(i int) { errs[i] = do(p.vms[i], ctx) })
	return errors.Join(errs...)
}

func (p *play) runSteps(ctx context.Context, steps []step) error {
	err := awaitMeasured(source)(ctx, p)
	if err == nil {
		err = p.site.awaitIdle(ctx)
	}
	if err == nil {
		err = runAll(ctx, p, steps...)
	}
	return errors.Join(err, p.run(ctx, source, restoreLink), p.site.awaitIdle(ctx))
}

const restoreLink = "tc qdisc del dev eth0 root || true"

// checkVMs fails the test for each VM that fails a check. After such a loss it checks no more.
func (p *play) checkVMs(ctx context.Context, check func(*vm, context.Context) (host, error)) {
	if p.hasLoss {
		return
	}
	hosts, errs := make([]host, len(p.vms)), make([]error, len(p.vms))
	runInLanes(len(p.vms), func(i int) { hosts[i], errs[i] = check(p.vms[i], ctx) })
	p.moved = 0
	for i, err := range errs {
		if err != nil {
			p.hasLoss = true
			p.t.Errorf("%s is lost or changed: %v", p.vms[i].name, err)
		}
		if err == nil && hosts[i] == destination {
			p.moved++
		}
	}
}
