package machines

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
)

// AgentSettings is the configuration of an agent in a cluster. The agent knows the demand
// of a new VM after seconds, and has patience with emulated processors. The guests' kernel is
// at the same place on every machine.
const AgentSettings = `[libvirt]
timeout = "30s"
shared_paths = ["/var/lib/libvirt/images"]
[forecast]
warmup = 5
boot_time = "0s"
[planner]
reserve_memory_mib = 0
max_rtt = "0s"
max_offer_age = "1m"
max_blackout = "1m"
[migration]
no_progress = "5m"
[mesh]
stable_after = "5s"
`

// JoinAgents makes one cluster of the agents on all machines, as docs/guide/install.md
// describes it for an installation by hand, and returns when each of them may move VMs.
func (g *Group) JoinAgents(ctx context.Context) error { return g.JoinAgentsWith(ctx, AgentSettings) }

// JoinAgentsWith is JoinAgents with other common settings, in TOML.
func (g *Group) JoinAgentsWith(ctx context.Context, settings string) error {
	// The first machine stands for the operator's own.
	operator := g.Machine(1)
	if err := operator.WriteFile(ctx, "/root/common.toml", settings); err != nil {
		return err
	}
	invite := fmt.Sprintf("headroom invite --cluster machines --hosts %d --settings common.toml", len(g.machines))
	if _, err := operator.Run(ctx, "cd; nohup "+invite+" > invitation 2>&1 < /dev/null &"); err != nil {
		return err
	}
	var token string
	err := operator.retry(ctx, func() (err error) {
		token, err = operator.Run(ctx, "grep -o 'headroom1-.*' /root/invitation")
		return err
	})
	if err != nil {
		return err
	}
	return g.forEach(ctx, func(ctx context.Context, m *Machine) error {
		if err := m.joinCluster(ctx, strings.TrimSpace(token)); err != nil {
			return err
		}
		if err := m.acceptUnmarked(ctx); err != nil {
			return err
		}
		return m.WaitReady(ctx)
	})
}

// acceptUnmarked makes the statement that a new cluster needs. The last release has no such command.
func (m *Machine) acceptUnmarked(ctx context.Context) error {
	return m.RunQuietly(ctx, "if headroom accept --help | grep -q -e --unmarked; then headroom accept --unmarked; fi")
}

// joinCluster runs `headroom join`. An emulated machine that is busy can take longer for a handshake than the
// command waits. Nothing has happened then, so it is run again.
func (m *Machine) joinCluster(ctx context.Context, token string) (err error) {
	for range 4 {
		if err = m.RunQuietly(ctx, "headroom join "+token); err == nil || !strings.Contains(err.Error(), "answers: context deadline exceeded") {
			break
		}
	}
	if err != nil && strings.Contains(err.Error(), "not yet in the cluster") {
		return m.waitForPeer(ctx)
	}
	return err
}

// waitForPeer waits longer than `headroom join`: the first start of an emulated peer's agent can take more than its minute.
func (m *Machine) waitForPeer(ctx context.Context) error {
	return m.retry(ctx, func() error {
		s, err := m.Status(ctx)
		if err == nil && s.Mesh.Alive < 2 {
			err = fmt.Errorf("the agent reaches no other host: %+v", s.Mesh)
		}
		return err
	})
}

// Status returns what the machine's agent says about itself.
func (m *Machine) Status(ctx context.Context) (s api.Status, err error) {
	err = m.ask(ctx, &s, "status")
	return s, err
}

// Health returns the cluster's problems, as the machine's agent knows them.
func (m *Machine) Health(ctx context.Context) (h api.Health, err error) {
	err = m.ask(ctx, &h, "health || true") // a problem sets the exit code
	return h, err
}

// VMs returns what the machine's agent says about its VMs.
func (m *Machine) VMs(ctx context.Context) (all []api.VM, err error) {
	err = m.ask(ctx, &all, "vms")
	return all, err
}

// VM returns what the machine's agent says about a VM.
func (m *Machine) VM(ctx context.Context, name string) (api.VM, error) {
	all, err := m.VMs(ctx)
	if err != nil {
		return api.VM{}, err
	}
	for _, v := range all {
		if v.Name == name {
			return v, nil
		}
	}
	return api.VM{}, fmt.Errorf("%s has no VM %s", m.Name(), name)
}

// WaitReady waits until the machine's agent may move VMs, and knows the demand of each.
func (m *Machine) WaitReady(ctx context.Context) error {
	return m.retry(ctx, func() error {
		s, err := m.Status(ctx)
		if err != nil {
			return err
		}
		if !s.Ready || len(s.Host.Assumed) > 0 {
			return fmt.Errorf("the agent is not ready: %q %q", s.NotReady, s.Host.Assumed)
		}
		return nil
	})
}

// Migrate moves a VM from this machine with `headroom migrate` and these flags, and returns how
// that ended. An error says why it did not begin, or that it does not end.
func (m *Machine) Migrate(ctx context.Context, vm string, to *Machine, flags ...string) (api.Migration, error) {
	attempt, err := m.StartMigration(ctx, vm, to, flags...)
	if err != nil {
		return api.Migration{}, err
	}
	return m.WaitMigration(ctx, vm, attempt, func(x api.Migration) bool { return x.Ended != nil })
}

// StartMigration is the begin of Migrate. It returns the number of the attempt.
func (m *Machine) StartMigration(ctx context.Context, vm string, to *Machine, flags ...string) (uint64, error) {
	var started api.MigrateReply
	var refusal error
	err := m.retry(ctx, func() error {
		refusal = m.ask(ctx, &started, strings.Join(append([]string{"migrate", vm, "--to", to.Name()}, flags...), " "))
		if refusal != nil && isPassing(refusal) {
			return refusal
		}
		return nil
	})
	return started.Attempt, cmp.Or(err, refusal)
}

// isPassing reports whether a refusal ends by itself: a guest needs much while it boots, and the agents learn of a new disk,
// or of the network that DefineGuest starts, within half a minute.
func isPassing(refusal error) bool {
	texts := []string{"would have a load of", "try again", "needs network default,"}
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(refusal.Error(), text) })
}

// WaitMigration waits until a migration is as wanted, and returns it.
func (m *Machine) WaitMigration(ctx context.Context, vm string, attempt uint64, ok func(api.Migration) bool) (api.Migration, error) {
	var list []api.Migration
	err := m.retry(ctx, func() error {
		if err := m.ask(ctx, &list, "migrations --limit 1 --vm "+vm); err != nil {
			return err
		}
		if len(list) == 0 || list[0].Attempt != attempt || !ok(list[0]) {
			return fmt.Errorf("attempt %d is not as wanted: %+v", attempt, list)
		}
		return nil
	})
	if err != nil {
		return api.Migration{}, err
	}
	return list[0], nil
}

// Migrations returns the last migrations that the machine's agent had a part in, the newest first.
func (m *Machine) Migrations(ctx context.Context) (list []api.Migration, err error) {
	err = m.ask(ctx, &list, "migrations")
	return list, err
}

// Plan returns what the machine's agent plans.
func (m *Machine) Plan(ctx context.Context) (p api.Plan, err error) {
	err = m.ask(ctx, &p, "plan")
	return p, err
}

// ask runs a command of headroom and decodes its answer.
func (m *Machine) ask(ctx context.Context, answer any, command string) error {
	out, err := m.Run(ctx, "headroom --json "+command)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), answer)
}

// retry calls check until it succeeds. It returns its last error after readyLimit, or once the kernel has crashed.
func (m *Machine) retry(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	for {
		began := time.Now()
		err := check()
		if err == nil {
			return nil
		}
		if crash := m.FindKernelPanic(); crash != "" {
			return fmt.Errorf("the kernel of %s has crashed: %w; its console says: %s", m.Name(), err, crash)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s after %v: %w", m.Name(), readyLimit, err)
		case <-time.After(PauseAfter(began)):
		}
	}
}
