package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab/tiny"
)

// Situation is something that happens on a cluster, and what the agents must do in it. Each begins with
// the guest web on node h0, and agents that have just read it.
type Situation struct {
	Name string
	// guest and cluster change what it begins with, and prepare does anything else before the agents start.
	guest   func(*guest)
	cluster func(*state)
	prepare func(*Cluster) error
	mode    string // of the agents; "": advise
	// isUnready says that the agent of h0 never gets ready.
	isUnready bool
	play      step
	// home is where web must run in the end, and orders how many moves the agents may have asked for.
	home     string
	requests int
	// coldMigrations is how many of them migrate web while it is shut off.
	coldMigrations int
	// isFenced says that a watchdog resets a node.
	isFenced bool
}

// step does something, and returns an error if the agents do not answer it as they should.
type step func(context.Context, *Cluster) error

const web = 100

// settings are those of the agents, beyond what package cluster gives them. The hosts of a lab have libvirt too.
var settings = map[string]string{"agent.platform": `"proxmox"`, "forecast.warmup": "5", "forecast.boot_time": `"0s"`, "planner.max_rtt": `"0s"`}

// Play plays a situation, and returns what went wrong in it.
func (c *Cluster) Play(ctx context.Context, s Situation) error {
	if err := errors.Join(c.Reset(), c.addGuest(web, "web", s.guest), c.Agents.Configure(cmp.Or(s.mode, "advise"), settings)); err != nil {
		return err
	}
	if s.cluster != nil {
		c.change(func() { s.cluster(&c.state) })
	}
	if s.prepare != nil {
		if err := s.prepare(c); err != nil {
			return err
		}
	}
	err := c.Agents.Start(ctx)
	if err == nil && !s.isUnready {
		err = c.awaitReady(ctx)
	}
	if err == nil {
		err = s.play(ctx, c)
	}
	return errors.Join(err, c.checkEnd(ctx, &s))
}

// awaitReady waits until the agents know each other, and each has checked its guests.
func (c *Cluster) awaitReady(ctx context.Context) error {
	return retryCheck(ctx, 2*time.Minute, func() error {
		for _, n := range c.Agents.Nodes {
			s, err := n.Client.Status(ctx)
			// The lab's containers have no cgroup, so their demand is always assumed.
			if err != nil || !s.Ready || s.Mesh.Alive < len(c.Agents.Nodes) || len(s.Host.Assumed) > s.Host.Containers {
				return errors.Join(fmt.Errorf("%s is not ready: %q %q", n.Host.Name(), s.NotReady, s.Host.Assumed), err)
			}
			vms, err := n.Client.VMs(ctx)
			if err != nil || slices.ContainsFunc(vms, func(vm api.VM) bool { return vm.Busy == "Proxmox VE's check of it" }) {
				return errors.Join(fmt.Errorf("%s has not checked its guests", n.Host.Name()), err)
			}
		}
		return nil
	})
}

// checkEnd checks what must hold after each situation.
func (c *Cluster) checkEnd(ctx context.Context, s *Situation) error {
	errs := []error{retryCheck(ctx, 90*time.Second, func() error {
		for _, n := range c.Agents.Nodes {
			if s, err := n.Client.Status(ctx); err != nil || s.Host.Leases+s.Host.Incoming+s.Host.Outgoing > 0 {
				return errors.Join(fmt.Errorf("%s has a lease or a move left", n.Host.Name()), err)
			}
		}
		return nil
	})}
	c.working.Wait()
	var end state
	var g guest
	c.change(func() { end, g = c.state, *c.guests[web] })
	if home := cmp.Or(s.home, "h0"); g.node != home || end.requests != s.requests || end.coldMigrations != s.coldMigrations {
		errs = append(errs, fmt.Errorf("web is on %s after %d orders, %d of them cold; want %s and %d", g.node, end.requests, end.coldMigrations,
			home, s.requests))
	}
	if len(end.ha.fenced) > 0 != s.isFenced {
		errs = append(errs, fmt.Errorf("the watchdogs have reset %q", end.ha.fenced))
	}
	if g.process != nil && !g.isPaused {
		errs = append(errs, c.checkCounts(ctx))
	}
	for _, n := range c.Agents.Nodes {
		if text, _ := os.ReadFile(n.Log()); strings.Contains(string(text), token[len(token)-12:]) {
			errs = append(errs, fmt.Errorf("the log of %s has the token's secret", n.Host.Name()))
		}
	}
	return errors.Join(errs...)
}

// checkCounts fails unless web counts on, and has never been restarted or run twice.
func (c *Cluster) checkCounts(ctx context.Context) error {
	read := func() []int { text, _ := os.ReadFile(c.consoleOf(web)); return tiny.ReadCounts(string(text)) }
	before := len(read())
	return retryCheck(ctx, 20*time.Second, func() error {
		if counts := read(); len(counts) == before || !slices.IsSorted(counts) || len(slices.Compact(slices.Clone(counts))) != len(counts) {
			return fmt.Errorf("web has counted %v", counts)
		}
		return nil
	})
}

// inOrder does steps one after the other.
func inOrder(steps ...step) step {
	return func(ctx context.Context, c *Cluster) error {
		for _, do := range steps {
			if err := do(ctx, c); err != nil {
				return err
			}
		}
		return nil
	}
}

// expectOutput runs a command of headroom on a node. What it prints, or its error, must match a pattern.
func expectOutput(node, command, pattern string) step {
	return func(ctx context.Context, c *Cluster) error {
		n, err := c.Agents.Node(node)
		if err != nil {
			return err
		}
		args := strings.Fields(command)
		if args[0] == "doctor" {
			args = append(args, "--config", filepath.Join(n.Dir(), "headroom.toml"))
		}
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		out, err := n.Headroom(ctx, args...)
		if out += fmt.Sprint("\n", err); !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("headroom %s on %s does not say %q:\n%s", command, node, pattern, out)
		}
		return nil
	}
}

// hasLogged checks that the log of a node's agent matches a pattern.
func hasLogged(node, pattern string) step {
	return func(_ context.Context, c *Cluster) error {
		n, err := c.Agents.Node(node)
		if err != nil {
			return err
		}
		if text, err := os.ReadFile(n.Log()); !regexp.MustCompile(pattern).Match(text) {
			return errors.Join(fmt.Errorf("the log of %s does not say %q", node, pattern), err)
		}
		return nil
	}
}

// retryStep repeats a step until it succeeds.
func retryStep(do step) step {
	return func(ctx context.Context, c *Cluster) error {
		return retryCheck(ctx, 3*time.Minute, func() error { time.Sleep(time.Second); return do(ctx, c) })
	}
}

// changeState changes the cluster.
func changeState(edit func(*state)) step {
	return func(_ context.Context, c *Cluster) error { c.change(func() { edit(&c.state) }); return nil }
}

// restartAgent kills the agent of a node, and starts it after some time.
func restartAgent(node string, after time.Duration) step {
	return func(ctx context.Context, c *Cluster) error {
		n, err := c.Agents.Node(node)
		if err != nil {
			return err
		}
		err = n.Kill()
		time.Sleep(after)
		return errors.Join(err, n.Start(ctx))
	}
}

// isMovedByHand moves web as a user of Proxmox VE would.
func isMovedByHand(to string) step {
	return func(_ context.Context, c *Cluster) error {
		c.change(func() { c.startMigration(c.guests[web], to, "root@pam", false) })
		c.working.Wait()
		return nil
	}
}

// isRequested waits until an agent has ordered a move.
func isRequested(ctx context.Context, c *Cluster) error {
	return retryCheck(ctx, time.Minute, func() (err error) {
		c.change(func() {
			if c.requests == 0 {
				err = errors.New("no move was ordered")
			}
		})
		return err
	})
}

// isCancelled checks that the last task was stopped in time.
func isCancelled(_ context.Context, c *Cluster) (err error) {
	c.change(func() {
		if log := strings.Join(c.tasks[len(c.tasks)-1].log, "\n"); !strings.Contains(log, "interrupted by signal") {
			err = errors.New("the task was not stopped in time")
		}
	})
	return err
}
