package drain

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"headroom/agent/api"
)

// drainAndWait accepts that the source serves the lab's shared storage. No case reboots it.
const drainAndWait = "headroom drain --wait --timeout 4m --accept server:Gluster"

// The commands that move whatever can be moved.
const (
	migrateAll = "headroom migrate $vm h1 --with-disks --offline --wait"
	drainAll   = drainAndWait + " --with-disks --offline"
)

// runOn runs a script that must succeed.
func runOn(h host, script string) step {
	return func(ctx context.Context, p *play) (err error) {
		p.printed, err = p.output(ctx, h, script)
		return err
	}
}

// expectRefusal runs a command on the source that must fail.
func expectRefusal(command string) step { return runOn(source, "fails "+command) }

// findPrinted returns the first match in the output of the last shell step, or its last group if it has any.
func (p *play) findPrinted(pattern string) (string, error) {
	match := regexp.MustCompile(strings.ReplaceAll(pattern, "$vm", p.name)).FindStringSubmatch(p.printed)
	if match == nil {
		return "", fmt.Errorf("the output lacks %q: %s", pattern, lastLines(p.printed, 12))
	}
	return match[len(match)-1], nil
}

// quote logs a part of the last output. The part must be there.
func quote(pattern string) step {
	return func(_ context.Context, p *play) error {
		text, err := p.findPrinted(pattern)
		p.addNote(`"%s"`, text)
		return err
	}
}

// expectOn waits for the end of all migrations. Then all VMs must be on a host.
func expectOn(want host) step {
	return func(ctx context.Context, p *play) error {
		if err := p.site.awaitIdle(ctx); err != nil {
			return err
		}
		return p.forEachVM(ctx, func(v *vm, ctx context.Context) error {
			got, err := v.locate(ctx)
			if err == nil && got != want {
				return fmt.Errorf("%s is on %s after: %s", v.name, got, lastLines(p.printed, 12))
			}
			return err
		})
	}
}

// migrate moves the VM to the destination.
func migrate(ctx context.Context, p *play) error {
	if err := runOn(source, migrateAll)(ctx, p); err != nil {
		return err
	}
	p.addNote("migrated")
	return expectOn(destination)(ctx, p)
}

// awaitMeasured waits until a host's agent knows all VMs.
func awaitMeasured(h host) step {
	return func(ctx context.Context, p *play) error {
		return p.forEachVM(ctx, func(v *vm, ctx context.Context) error { return v.awaitMeasured(ctx, h) })
	}
}

// awaitResumed waits until the inventory of a host's agent shows the end of the pause in which a check reads a VM's disk.
// A return that no operator has approved decides by that inventory, and its refusal is final.
func awaitResumed(h host) step {
	isPaused := func(b api.Blocker) bool { return strings.Contains(b.Text, "it is paused") }

	return func(ctx context.Context, p *play) error {
		agent := p.site.cluster.Nodes[h].Client
		return outlastCaches(ctx, func() error {
			// A preview waits for a new inventory. An earlier one may have begun during the pause.
			if _, err := agent.PreviewDrain(ctx, api.DrainRequest{}); err != nil {
				return err
			}

			listed, err := agent.VMs(ctx)
			for _, guest := range listed {
				isOwn := slices.ContainsFunc(p.vms, func(v *vm) bool { return v.name == guest.Name })
				if isOwn && slices.ContainsFunc(guest.Blockers, isPaused) {
					return fmt.Errorf("the agent of %s still reports %s as paused", h, guest.Name)
				}
			}
			return err
		})
	}
}

// checkStates checks all VMs without restarting them.
func checkStates(ctx context.Context, p *play) error {
	p.checkVMs(ctx, (*vm).checkState)
	if p.hasLoss {
		return errors.New("stopped after a loss")
	}
	return nil
}

// acceptChange follows a step that changes the VM on purpose, such as the ejection of a CD. The disk must not change.
func acceptChange(ctx context.Context, p *play) (err error) {
	p.want.description, err = p.describe(ctx, source)
	return err
}

func note(text string) step {
	return func(_ context.Context, p *play) error {
		p.addNote("%s", text)
		return nil
	}
}

func runAll(ctx context.Context, p *play, steps ...step) error {
	for _, s := range steps {
		if err := s(ctx, p); err != nil {
			return err
		}
	}
	return nil
}
