package install

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/cmd/headroom/cli"
)

//go:embed package.sh
var packageScript string

const (
	installedProgram = "/usr/bin/headroom"
	// askAgent begins a command to a host's own agent, also if root has an operator certificate there.
	askAgent         = installedProgram + " --json --socket /run/headroom/headroom.sock"
	maxParallelHosts = 8
	// gossipTimeout is how long the hosts may take to learn of each other.
	gossipTimeout = 90 * time.Second
)

// installer applies a plan.
type installer struct {
	invitation *invitation
	notify     notifyTarget

	// serial is held for steps that run on one host at a time.
	serial sync.Mutex
	// brokenHost stops all further upgrades. It is guarded by serial while hosts are changed.
	brokenHost *HostPlan

	outMu sync.Mutex
	out   io.Writer // guarded by outMu
}

// Apply changes the hosts, and waits until they form a cluster. The CA must exist. If a host fails, the others continue.
func (p Plan) Apply(ctx context.Context, out io.Writer) error {
	if err := p.cluster.saveNotifyTarget(); err != nil {
		return err
	}

	i := &installer{out: out, notify: p.cluster.notify}
	if n := p.countHosts(StepJoin); n > 0 {
		var err error
		if i.invitation, err = startInvitation(ctx, p.cluster, n); err != nil {
			return err
		}
		defer i.invitation.stop()
	}
	if err := i.changeInOrder(ctx, p.Hosts); err != nil {
		return err
	}
	return i.checkHosts(ctx, p)
}

// changeInOrder upgrades no working agent while that of another member is down, which an earlier run may have caused.
func (i *installer) changeInOrder(ctx context.Context, hosts []HostPlan) error {
	if !slices.ContainsFunc(hosts, HostPlan.isAgentDown) {
		return i.changeHosts(ctx, hosts)
	}

	var first, later []HostPlan
	for _, h := range hosts {
		if h.host.isGossiping && slices.Contains(h.Steps, StepUpgrade) {
			later = append(later, h)
		} else {
			first = append(first, h)
		}
	}

	err := i.changeHosts(ctx, first)
	return errors.Join(err, i.changeHosts(ctx, later))
}

func (h HostPlan) isAgentDown() bool { return h.host.isMember() && !h.host.isGossiping }

func (i *installer) changeHosts(ctx context.Context, hosts []HostPlan) error {
	failures := make([]error, len(hosts))
	var group errgroup.Group
	group.SetLimit(maxParallelHosts)
	for n, h := range hosts {
		group.Go(func() error {
			failures[n] = i.changeHost(ctx, h)
			return failures[n]
		})
	}
	if group.Wait() == nil {
		return nil
	}

	for n, h := range hosts {
		if failures[n] != nil && h.isAgentDown() && i.brokenHost == nil {
			i.brokenHost = &h
		}
	}
	return errors.Join(failures...)
}

// checkHosts waits until the first host and each new one see the cluster, and prints what the new ones lack.
func (i *installer) checkHosts(ctx context.Context, p Plan) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxParallelHosts)
	for n, h := range p.Hosts {
		hasJoined := slices.Contains(h.Steps, StepJoin)
		if n > 0 && !hasJoined {
			continue
		}

		group.Go(func() error {
			err := p.awaitMembers(ctx, h)
			if err == nil && hasJoined {
				i.printProgress(h, runDoctor(ctx, h.host.session, installedProgram))
			}
			return err
		})
	}
	return group.Wait()
}

func (i *installer) changeHost(ctx context.Context, h HostPlan) error {
	for _, step := range h.Steps {
		if err := i.runStep(ctx, h, step); err != nil {
			i.printProgress(h, "failed")
			return fmt.Errorf("%s: %s: %w", h.Name, h.describeStep(step), err)
		}
	}
	return nil
}

func (i *installer) runStep(ctx context.Context, h HostPlan, step Step) error {
	// An upgrade restarts a working agent, and the tokens share one user.
	if step == StepUpgrade || step == StepToken || step == StepRole {
		i.serial.Lock()
		defer i.serial.Unlock()
	}
	i.printProgress(h, h.describeStep(step)+" ...")
	switch step {
	case StepInstall:
		return installPackage(ctx, h)
	case StepUpgrade:
		return i.upgradePackage(ctx, h)
	case StepNotify:
		return i.notify.setOnHost(ctx, h.host.session, installedProgram)
	case StepUnmarked:
		return giveStatement(ctx, h.host.session)
	case StepRole:
		return extendRole(ctx, h.host.session)
	case StepToken:
		return createToken(ctx, h.host.session)
	}
	report, err := i.invitation.joinHost(ctx, h.host.session, h.Address)
	i.printProgress(h, report)
	return err
}

func installPackage(ctx context.Context, h HostPlan) error {
	script := withArguments(packageScript, strconv.Itoa(len(h.deb.content)))
	_, err := h.host.session.runScript(ctx, script, bytes.NewReader(h.deb.content))
	return err
}

// checkAgentScript is needed because apt succeeds even if the agent does not start.
const checkAgentScript = `systemctl -q is-active headroom || { echo "the agent has not started: see journalctl -u headroom" >&2; exit 1; }`

// upgradePackage keeps a broken package from stopping more than one agent.
func (i *installer) upgradePackage(ctx context.Context, h HostPlan) error {
	if i.brokenHost != nil {
		return fmt.Errorf("skipped, because %s has failed; to upgrade regardless, leave that host out", i.brokenHost.Name)
	}
	err := installPackage(ctx, h)
	if err == nil && h.host.isGossiping {
		_, err = h.host.session.runScript(ctx, checkAgentScript, nil)
	}
	if err != nil {
		i.brokenHost = &h
	}
	return err
}

func (i *installer) printProgress(h HostPlan, text string) {
	i.outMu.Lock()
	defer i.outMu.Unlock()
	for _, line := range splitLines(text) {
		cli.WriteRow(i.out, h.Name+": "+line)
	}
}

// awaitMembers waits until a host sees all named hosts, and the rest of the cluster. A host
// that a firewall has kept out of the cluster has no step left when the command is repeated.
func (p Plan) awaitMembers(ctx context.Context, h HostPlan) error {
	deadline := time.Now().Add(gossipTimeout)
	for {
		out, err := h.host.session.runScript(ctx, askAgent+" members", nil)
		if err == nil {
			err = p.checkMembers([]byte(out))
		}
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(3 * time.Second):
		}
	}
}

func (p Plan) checkMembers(out []byte) error {
	live := listLiveMembers(parseMembers(out))
	var missing, others []string
	seesOthers := false
	for _, h := range p.Hosts {
		if !slices.Contains(live, h.host.id) {
			missing = append(missing, h.Name)
		}
	}
	for _, r := range p.cluster.hosts {
		if !slices.ContainsFunc(p.Hosts, func(h HostPlan) bool { return h.host.id == r.ID || h.Name == r.Name }) {
			others = append(others, r.Name)
			seesOthers = seesOthers || slices.Contains(live, r.ID)
		}
	}
	// A few unnamed members may be down, but a minority on its own is not the cluster.
	if !seesOthers && len(others) >= len(p.Hosts) {
		missing = append(missing, others...)
	}
	if len(missing) > 0 {
		return fmt.Errorf("its agent does not reach %s: open the ports %s between the hosts, or choose another --network",
			strings.Join(missing, ", "), agentPorts)
	}
	return nil
}
