package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/tests/bench/runner"
	"headroom/tests/machines"
)

type incusFigures struct {
	Migrations   int `json:"incus_migrations"`
	Faults       int `json:"incus_faults"`
	Lost         int `json:"lost_vms"`
	Cold         int `json:"cold_moves"`
	DoubleOrders int `json:"double_orders"`
	Leaked       int `json:"leaked_leases"`
	Calls        int `json:"incus_calls_per_minute"`
	// CallsOfOthers are those that a member gets from the other one in a calm minute.
	CallsOfOthers int  `json:"incus_calls_of_other_members"`
	AdviceHarmed  *int `json:"advice_harmed"`
}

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

const countOrders = agentRequests + " | grep -a method=POST | wc -l"

// pair is the two members. The guest is on from.
type pair struct {
	*incusFigures
	from, to *machines.Machine
	guest    string
	table    string
}

func measureIncus(ctx context.Context, run *runner.Run, o *options, all *figures) (err error) {
	g, err := machines.Up(ctx, machines.Release(o.release), machines.Release(o.release))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Down()) }()
	all.incusFigures = &incusFigures{}
	p := &pair{incusFigures: all.incusFigures, from: g.Machine(1), to: g.Machine(2), guest: "web",
		table: "| killed | outcome | seconds | left by Incus |\n| --- | --- | --: | --- |\n"}
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error {
			return errors.Join(p.from.RunQuietly(ctx, logRequests), p.to.RunQuietly(ctx, logRequests))
		},
		g.FormIncusCluster, func(ctx context.Context) error { return g.Install(ctx, o.deb) }, g.JoinAgents,
		func(ctx context.Context) error { return p.from.LaunchTinyGuest(ctx, p.guest, "") }, p.from.WaitReady,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	var errAdvice error
	for _, step := range []func() error{
		func() error { return p.countCalls(ctx) },
		func() error { return p.runCommands(ctx) },
		func() error { return p.measureContainer(ctx, run) },                 // before the moves, whose copies are the host's own load too
		func() error { errAdvice = p.followAdvice(ctx, run, o); return nil }, // it leaves the cluster fit for the rest
		func() error { return p.playSettings(ctx, run, o) },
		func() error { return p.moveGuests(ctx, o, slices.Concat(make([]fault, o.moves), agentFaults)) },
		func() error { return p.moveGuests(ctx, o, incusdFaults) }, // last, because they may leave Incus unable to go on
	} {
		if err = step(); err != nil {
			break
		}
	}
	run.Page.ShowSection("Incus", fmt.Sprintf("Each line is one move of a guest with its disk, until both agents have ended it. In a calm minute an agent "+
		"with one VM made %d calls, and its member got %d from the other one.", all.Calls, all.CallsOfOthers), p.table)
	return errors.Join(errAdvice, err)
}

// countCalls counts the requests of a calm minute at the guest's member.
func (p *pair) countCalls(ctx context.Context) error {
	out, err := p.from.Run(ctx, fmt.Sprintf("sleep 45; n=$(%[1]s | wc -l) m=$(%[2]s | wc -l); sleep 60; "+
		"echo $(($(%[1]s | wc -l) - n)) $(($(%[2]s | wc -l) - m)) $m",
		agentRequests, memberRequests))
	var earlier int // that shows that they are logged so
	if _, errScan := fmt.Sscan(out, &p.Calls, &p.CallsOfOthers, &earlier); err != nil || errScan != nil || p.Calls == 0 || earlier == 0 {
		return errors.Join(fmt.Errorf("the calls are not counted: %q", out), err)
	}
	return nil
}

// moveGuests moves the guest once for each fault.
func (p *pair) moveGuests(ctx context.Context, o *options, faults []fault) error {
	for i, f := range faults {
		if f.daemon != "" && !o.match.MatchString(f.String()) {
			continue
		}
		err := p.moveGuest(ctx, f)
		if err == nil && f.daemon == "incus" && i < len(faults)-1 {
			err = p.replaceGuest(ctx)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err) // the stand-in may play for a long time yet
			return fmt.Errorf("move with %v killed: %w", f, err)
		}
	}
	return nil
}

// runCommands runs the commands that must work on every platform.
func (p *pair) runCommands(ctx context.Context) error {
	for _, command := range []string{"doctor", "cluster", "plan", "explain web", "rules", "place --like web", "capacity", "drain --dry-run", "report"} {
		out, err := p.from.Run(ctx, "headroom "+command)
		if fmt.Fprintf(os.Stderr, "$ headroom %s\n%s", command, out); err != nil {
			return err
		}
	}
	return nil
}

// launchBusyContainer starts a container whose only process is a shell in a loop.
const launchBusyContainer = `mkdir -p busy/rootfs/{sbin,proc,sys,dev} && cd busy && cp --parents -L /bin/sh $(ldd /bin/sh | grep -o '/[^ ]*') rootfs &&
	printf '#!/bin/sh\nwhile :; do :; done\n' >rootfs/sbin/init && chmod +x rootfs/sbin/init &&
	printf 'architecture: x86_64\ncreation_date: 1\n' >metadata.yaml && tar cf ../busy.tar . --transform 's,^./,,' &&
	incus image import ../busy.tar --alias busy && incus launch --quiet busy busy --no-profiles --storage local --target $HOSTNAME -c security.privileged=true`

// measureContainer measures how a busy container lowers the capacity of its host.
func (p *pair) measureContainer(ctx context.Context, run *runner.Run) error {
	before, err := p.from.Status(ctx)
	if err := cmp.Or(err, p.from.RunQuietly(ctx, launchBusyContainer+" && sleep 60")); err != nil {
		return err
	}
	after, err := p.from.Status(ctx)
	run.Page.ShowSection("A container", "The cores that the agent counts for VMs, before a container keeps one CPU busy and a minute later. "+
		"It averages over five minutes.", fmt.Sprintf("| before | after |\n| --: | --: |\n| %.2f | %.2f |\n", before.Host.CPUCores, after.Host.CPUCores))
	return cmp.Or(err, p.from.RunQuietly(ctx, "incus delete --force busy"))
}

// moveGuest moves the guest once, and counts what went wrong.
func (p *pair) moveGuest(ctx context.Context, f fault) error {
	before, err := p.from.WaitTinyCount(ctx, p.guest, 0)
	ordersBefore, errOrders := machines.SumOutputs(ctx, countOrders, p.from, p.to)
	if err := errors.Join(err, errOrders, p.from.WaitReady(ctx), p.to.WaitReady(ctx)); err != nil {
		return err
	}
	ordersHere, _ := machines.SumOutputs(ctx, countOrders, p.from) // it has just worked
	attempt, err := p.from.StartMigration(ctx, p.guest, p.to)
	begun := time.Now()
	var struck time.Time
	if err == nil && f.daemon != "" {
		struck, err = p.killDaemon(ctx, f, ordersHere)
	}
	if err != nil {
		return err
	}
	ended, err := p.from.WaitMigration(ctx, p.guest, attempt, func(m api.Migration) bool { return m.Ended != nil && m.Outcome != "unknown" })
	if err != nil {
		return err
	}
	if p.from.WaitLeases(ctx) != nil || p.to.WaitLeases(ctx) != nil {
		p.Leaked++
	}
	seconds := time.Since(begun).Seconds()
	orders, err := machines.SumOutputs(ctx, countOrders, p.from, p.to)
	if orders -= ordersBefore; err != nil || orders < 1 {
		return errors.Join(fmt.Errorf("no order is logged: %+v", ended), err)
	}
	p.DoubleOrders += orders - 1
	switch {
	case f.daemon == "" && ended.Outcome == "moved":
		p.Migrations++
	case f.daemon != "" && ended.Ended.After(struck):
		p.Faults++
	}
	left, err := p.findGuest(ctx, ended, before[len(before)-1])
	line := fmt.Sprintf("| %v | %s | %.0f | %s |\n", f, ended.Outcome, seconds, p.describeLeft(ctx, left))
	fmt.Fprint(os.Stderr, line, ended.Reason, "\n")
	p.table += line
	return err
}

// describeLeft says whether the other host has raised an alarm about the processes that it has of the guest.
func (p *pair) describeLeft(ctx context.Context, processes int) string {
	if processes == 0 {
		return "nothing"
	}
	soon, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	if err := p.to.WaitLog(soon, regexp.MustCompile(`alarm="`+p.guest+` is on .* has left process`)); err != nil {
		return "a QEMU, WITHOUT an alarm"
	}
	return "a QEMU, with an alarm"
}

// killDaemon kills a daemon, once the source's agent has sent more than a number of orders. It returns
// when that was by the victim's clock: those of the machines lag behind this one.
func (p *pair) killDaemon(ctx context.Context, f fault, orders int) (time.Time, error) {
	const await = "until %s || [ $SECONDS -gt 120 ]; do sleep 0.5; done"
	err := p.from.RunQuietly(ctx, fmt.Sprintf(await, fmt.Sprintf("[ $(%s) -gt %d ]", countOrders, orders)))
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
func (p *pair) findGuest(ctx context.Context, m api.Migration, before int) (left int, err error) {
	member, isRunning, err := p.from.LocateInstance(ctx, p.guest)
	if err != nil {
		return 0, err
	}
	if hasMoved := member == p.to.Name(); isRunning && hasMoved != (m.Outcome == "moved") {
		return 0, fmt.Errorf("the guest is on %s, and its agent says: %+v", member, m)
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
		p.Lost++
		fmt.Fprintln(os.Stderr, "the guest does not count on:", err)
	case counts[len(counts)-1] <= before || m.Outcome == "moved" && slices.Contains(counts, 0) && counts[0] != 0:
		p.Cold++
	}
	return machines.SumOutputs(ctx, "pgrep -c qemu-system || true", p.to)
}

// restartIncus kills all VMs and incusd. A busy machine may need several starts until incusd finds QEMU.
const restartIncus = `pkill -KILL qemu-system
	for try in 1 2 3 4 5; do
		systemctl kill -s KILL --kill-whom=main incus; sleep 2
		timeout 120 incus query /1.0 | grep -q '"driver": .*qemu' && exit
	done; false`

// replaceGuest starts anew with another guest: after incusd has died during a move, a VM may not move again
// before it is restarted.
func (p *pair) replaceGuest(ctx context.Context) (err error) {
	for range 3 {
		err = errors.Join(p.to.RunQuietly(ctx, restartIncus), p.from.RunQuietly(ctx, restartIncus))
		_ = p.from.RunQuietly(ctx, "timeout 60 incus delete --force "+p.guest) // one that stays is stopped, and in nobody's way
		p.guest += "x"
		if err = cmp.Or(err, p.from.LaunchTinyGuest(ctx, p.guest, "")); err == nil {
			// Incus may have a member as offline for a while after it was killed.
			return p.from.RunQuietly(ctx, scriptHead+"says '1 of 1 host' doctor "+p.guest)
		}
		fmt.Fprintln(os.Stderr, "no new guest yet:", err)
	}
	return err
}
