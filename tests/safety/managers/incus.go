package managers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/machines"
	"headroom/tests/testutil"
)

// fault is a daemon that is killed during a move. systemd starts it again.
type fault struct {
	daemon   string
	atSource bool
	// isLate waits until the destination has a QEMU. Else the move has just been ordered.
	isLate bool
}

func (f fault) String() string {
	if f.daemon == "" {
		return "nothing"
	}
	return fmt.Sprintf("%s at the %s, %s", f.daemon, map[bool]string{true: "source", false: "destination"}[f.atSource],
		map[bool]string{true: "late", false: "early"}[f.isLate])
}

var (
	agentFaults  = []fault{{"headroom", true, false}, {"headroom", false, false}, {"headroom", true, true}, {"headroom", false, true}}
	incusdFaults = []fault{{"incus", true, false}, {"incus", false, false}, {"incus", true, true}, {"incus", false, true}}
)

// logRequests lets incusd log each request.
const logRequests = `sed -i 's/--group incus-admin/& --debug/' /usr/libexec/incus/startup &&
	until systemctl restart incus && incus query /1.0 | grep -q '"driver": .*qemu'; do :; done`

// agentRequests prints what the agent has asked of incusd.
const agentRequests = `grep -a 'Handling API request' /var/log/incus/incus.log | grep -a username=headroom`

// memberRequests prints what other members have asked of incusd, without their heartbeats.
const memberRequests = `grep -a 'Handling API request' /var/log/incus/incus.log | grep -a protocol=cluster | grep -a 'url="*/1.0'`

const countRequests = agentRequests + " | grep -a method=POST | wc -l"

// pair is the two members. The guest is on from.
type pair struct {
	release  machines.Release
	group    *machines.Group
	from, to *machines.Machine
	guest    string
	// crashes counts how often the machines were replaced after a kernel's panic.
	crashes int
}

// replaceMachines stops the pair's machines, if it has any, and gives it a new cluster with a guest.
func (p *pair) replaceMachines(ctx context.Context) error {
	if err := p.stopMachines(); err != nil {
		return err
	}
	g, err := machines.Up(ctx, p.release, p.release)
	if err != nil {
		return err
	}
	p.group, p.from, p.to, p.guest = g, g.Machine(1), g.Machine(2), "web"
	deb := testutil.CheckoutPath("dist/headroom.deb")
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error {
			return errors.Join(p.from.RunQuietly(ctx, logRequests), p.to.RunQuietly(ctx, logRequests))
		},
		func(ctx context.Context) error {
			return errors.Join(p.from.RunQuietly(ctx, writeFirmware), p.to.RunQuietly(ctx, writeFirmware))
		},
		g.FormIncusCluster, func(ctx context.Context) error { return g.Install(ctx, deb) }, g.JoinAgents,
		func(ctx context.Context) error { return p.from.LaunchTinyGuest(ctx, p.guest, "") }, p.from.WaitReady,
		func(ctx context.Context) error { return p.from.RunQuietly(ctx, importBusyImage) },
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (p *pair) stopMachines() error {
	if p.group == nil {
		return nil
	}
	g := p.group
	p.group = nil
	return g.Down()
}

// avoidFirstCPU is not part of the cluster's setup, because TestIncusAdvice pins a VM to that CPU.
func (p *pair) avoidFirstCPU(ctx context.Context) error {
	return errors.Join(p.from.RunQuietly(ctx, machines.AvoidFirstCPUOnIncus), p.to.RunQuietly(ctx, machines.AvoidFirstCPUOnIncus))
}

// printLogs keeps the evidence of a failure, which would otherwise end with the machines.
func (p *pair) printLogs(t *testing.T) {
	const script = `dmesg | tail -n 20; tail -n 20 /var/log/incus/*/qemu.log*
		grep -av level=debug /var/log/incus/incus.log | tail -n 20; journalctl -u headroom -n 20`

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	for _, member := range []*machines.Machine{p.from, p.to} {
		logs, _ := member.Run(ctx, script) // a crashed machine has none
		t.Logf("logs of %s:\n%s", member.Name(), logs)
	}
}

// countCalls counts the requests of a calm minute at the guest's member: those of its agent, and those of the other member.
func (p *pair) countCalls(ctx context.Context) (own, ofOthers int, err error) {
	out, err := p.from.Run(ctx, fmt.Sprintf("sleep 45; n=$(%[1]s | wc -l) m=$(%[2]s | wc -l); sleep 60; "+
		"echo $(($(%[1]s | wc -l) - n)) $(($(%[2]s | wc -l) - m)) $m",
		agentRequests, memberRequests))
	var earlier int // that shows that they are logged so
	if _, errScan := fmt.Sscan(out, &own, &ofOthers, &earlier); err != nil || errScan != nil || own == 0 || earlier == 0 {
		return 0, 0, errors.Join(fmt.Errorf("the calls are not counted: %q", out), err)
	}
	return own, ofOthers, nil
}

// mostCrashes is how often the machines are replaced in one run.
const mostCrashes = 3

// moveDespiteCrashes makes a move again on new machines if a kernel has panicked, as KVM on an emulated processor sometimes
// does. That takes the guest with it whoever moves it, so the move is not judged.
func (p *pair) moveDespiteCrashes(t *testing.T, f fault) (move, error) {
	ctx := t.Context()

	for {
		m := move{fault: f}
		err := p.moveGuest(ctx, &m)

		crash := cmp.Or(p.from.FindKernelPanic(), p.to.FindKernelPanic())
		if crash == "" {
			return m, err
		}

		t.Log(crash)
		p.crashes++
		if p.crashes > mostCrashes {
			return move{}, errors.Join(errors.New("too many machines have crashed, so run the test again"), err)
		}

		if err := p.replaceMachines(ctx); err != nil {
			return move{}, fmt.Errorf("replace a crashed machine: %w", err)
		}
		if err := p.avoidFirstCPU(ctx); err != nil {
			return move{}, err
		}
	}
}

// importBusyImage makes the image of a container whose only process is a shell in a loop.
const importBusyImage = `mkdir -p busy/rootfs/{sbin,proc,sys,dev} && cd busy && cp --parents -L /bin/sh $(ldd /bin/sh | grep -o '/[^ ]*') rootfs &&
	printf '#!/bin/sh\nwhile :; do :; done\n' >rootfs/sbin/init && chmod +x rootfs/sbin/init &&
	printf 'architecture: x86_64\ncreation_date: 1\n' >metadata.yaml && tar cf ../busy.tar . --transform 's,^./,,' &&
	incus image import ../busy.tar --alias busy`

// containerOptions follow `incus launch busy NAME`.
const containerOptions = " --quiet --no-profiles --storage local --target $HOSTNAME -c security.privileged=true"

// moveGuest moves the guest once with the fault of m, and records in m what happens.
func (p *pair) moveGuest(ctx context.Context, m *move) error {
	before, err := p.from.WaitTinyCount(ctx, p.guest, 0)
	requestsBefore, errRequests := machines.SumOutputs(ctx, countRequests, p.from, p.to)
	if err := errors.Join(err, errRequests, p.from.WaitReady(ctx), p.to.WaitReady(ctx)); err != nil {
		return err
	}

	acceptsCommands, _ := machines.SumOutputs(ctx, countRequests, p.from) // it has just worked
	attempt, err := p.from.StartMigration(ctx, p.guest, p.to)
	begun := time.Now()
	var struck time.Time
	if err == nil && m.fault.daemon != "" {
		struck, err = p.killDaemon(ctx, m.fault, acceptsCommands)
	}
	if err != nil {
		return err
	}

	ended, err := p.from.WaitMigration(ctx, p.guest, attempt, func(m api.Migration) bool { return m.Ended != nil && m.Outcome != "unknown" })
	if err != nil {
		return err
	}
	m.outcome, m.reason = ended.Outcome, ended.Reason
	m.isFaultInTime = ended.Ended.After(struck)
	m.hasLeakedLease = p.from.WaitLeases(ctx) != nil || p.to.WaitLeases(ctx) != nil
	m.took = time.Since(begun)

	requests, err := machines.SumOutputs(ctx, countRequests, p.from, p.to)
	m.requests = requests - requestsBefore
	if err != nil || m.requests < 1 {
		return errors.Join(fmt.Errorf("no request is logged: %+v", ended), err)
	}

	processes, err := p.findGuest(ctx, m, before[len(before)-1])
	if processes > 0 && err == nil {
		m.leftover = &leftover{hasAlarm: p.awaitLeftoverAlarm(ctx)}
		err = p.clearLeftover(ctx, m.leftover)
	}
	return err
}

// awaitLeftoverAlarm reports whether the other host raises an alarm about the processes that it has of the guest.
func (p *pair) awaitLeftoverAlarm(ctx context.Context) bool {
	soon, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	return p.to.WaitLog(soon, regexp.MustCompile(`alarm="`+p.guest+` is on .* has left process`)) == nil
}

// killDaemon kills a daemon, once the source's agent has sent more than a number of orders. It returns
// when that was by the victim's clock: those of the machines lag behind this one.
func (p *pair) killDaemon(ctx context.Context, f fault, requests int) (time.Time, error) {
	const await = "until %s || [ $SECONDS -gt 120 ]; do sleep 0.5; done"
	err := p.from.RunQuietly(ctx, fmt.Sprintf(await, fmt.Sprintf("[ $(%s) -gt %d ]", countRequests, requests)))
	if err == nil && f.isLate {
		err = p.to.RunQuietly(ctx, fmt.Sprintf(await, "pgrep qemu-system"))
	}
	victim := p.to
	if f.atSource {
		victim = p.from
	}
	if err != nil {
		return time.Time{}, err
	}
	at, err := machines.SumOutputs(ctx, "systemctl kill -s KILL --kill-whom=main "+f.daemon+" && date +%s", victim)
	return time.Unix(int64(at), 0), err
}

// findGuest checks that the guest counts on where its agent says, and returns how many processes the other host has.
func (p *pair) findGuest(ctx context.Context, m *move, before int) (left int, err error) {
	member, isRunning, err := p.from.LocateInstance(ctx, p.guest)
	if err != nil {
		return 0, err
	}
	if hasMoved := member == p.to.Name(); isRunning && hasMoved != m.hasMoved() {
		return 0, fmt.Errorf("the guest is on %s, and its agent says: %s: %s", member, m.outcome, m.reason)
	} else if hasMoved {
		p.from, p.to = p.to, p.from
	}
	soon, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	counts, err := p.from.WaitTinyCount(soon, p.guest, -1)
	if err == nil && isRunning {
		_, err = p.from.WaitTinyCount(soon, p.guest, counts[len(counts)-1])
	}
	switch {
	case err != nil || !isRunning:
		m.isLost = true
		m.lossCause = err
	case counts[len(counts)-1] <= before || m.hasMoved() && slices.Contains(counts, 0) && counts[0] != 0:
		m.isCold = true
	}
	return machines.SumOutputs(ctx, "pgrep -c qemu-system || true", p.to)
}

// restartIncus kills all VMs and incusd. A busy machine may need several starts until incusd finds QEMU.
const restartIncus = `pkill -KILL qemu-system
	for try in 1 2 3 4 5; do
		systemctl kill -s KILL --kill-whom=main incus; sleep 2
		timeout 120 incus query /1.0 | grep -q '"driver": .*qemu' && exit
	done; false`

// awaitHeartbeats waits for a new heartbeat of each member. Until then, Incus can still mark a restarted member as offline.
const awaitHeartbeats = `query="SELECT 'fresh=' || (min(unixepoch(heartbeat)) > $(date +%s)) FROM nodes"
	until incus admin sql global "$query" | grep -q fresh=1; do
		[ $SECONDS -lt 300 ] || { echo "a member of Incus has no heartbeat" >&2; exit 1; }
		sleep 4
	done
	`

// replaceGuest starts anew with another guest: after incusd has died during a move, a VM may not move again
// before it is restarted.
func (p *pair) replaceGuest(ctx context.Context) (err error) {
	for range 3 {
		err = errors.Join(p.to.RunQuietly(ctx, restartIncus), p.from.RunQuietly(ctx, restartIncus))
		_ = p.from.RunQuietly(ctx, "timeout 60 incus delete --force "+p.guest) // one that stays is stopped, and in nobody's way
		p.guest += "x"
		if err = cmp.Or(err, p.from.LaunchTinyGuest(ctx, p.guest, "")); err == nil {
			return p.from.RunQuietly(ctx, awaitHeartbeats+scriptHead+"says '1 of 1 host' doctor "+p.guest)
		}
	}
	return err
}
