package main

import (
	"context"
	"errors"
	"fmt"
	"os"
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
}

// fault is a daemon that is killed some time after a move was ordered. systemd starts it again.
type fault struct {
	daemon   string
	atSource bool
	after    time.Duration
}

func (f fault) String() string {
	if f.daemon == "" {
		return "nothing"
	}
	return fmt.Sprintf("%s at the %s after %v", f.daemon, map[bool]string{true: "source", false: "destination"}[f.atSource], f.after)
}

// A move takes about 15 seconds.
var faults = []fault{
	{"headroom", true, 0}, {"headroom", true, 8 * time.Second}, {"headroom", false, 0}, {"headroom", false, 8 * time.Second},
	{"incus", false, 2 * time.Second}, {"incus", true, 2 * time.Second}, {"incus", false, 8 * time.Second}, {"incus", true, 8 * time.Second},
}

// logRequests lets incusd log each request.
const logRequests = `sed -i 's/--group incus-admin/& --debug/' /usr/libexec/incus/startup &&
	until systemctl restart incus && incus query /1.0 | grep -q '"driver": .*qemu'; do :; done`

// agentRequests prints what the agent has asked of incusd.
const agentRequests = `grep -a 'Handling API request' /var/log/incus/incus.log | grep -a username=headroom`

// pair is the two members. The guest is on from.
type pair struct {
	*incusFigures
	from, to *machines.Machine
	guest    string
	table    string
}

func measureIncus(ctx context.Context, run *runner.Run, o *options, all *figures) (err error) {
	g, err := machines.Up(ctx, machines.TrixieIncus, machines.TrixieIncus)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Down()) }()
	all.incusFigures = &incusFigures{}
	p := &pair{incusFigures: all.incusFigures, from: g.Machine(1), to: g.Machine(2), guest: "web",
		table: "| killed | outcome | seconds | processes left by Incus |\n| --- | --- | --: | --: |\n"}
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
	calls, err := machines.SumOutputs(ctx, fmt.Sprintf("n=$(%[1]s | wc -l); sleep 120; echo $(($(%[1]s | wc -l) - n))", agentRequests), p.from)
	if all.CallsPerMinute = (calls + 1) / 2; err != nil || calls == 0 {
		return errors.Join(errors.New("the agent's calls are not counted"), err)
	}
	for _, f := range append(make([]fault, o.moves), faults...) {
		if f.daemon != "" && !o.match.MatchString(f.String()) {
			continue
		}
		if err := p.moveGuest(ctx, f); err != nil {
			return fmt.Errorf("move with %v killed: %w", f, err)
		}
	}
	run.Page.ShowSection("Incus", fmt.Sprintf("Each line is one move of a guest with its disk, until both agents have ended it. Between moves an agent "+
		"made %d calls a minute, with one VM; it makes none for each VM.", all.CallsPerMinute), p.table)
	return nil
}

// moveGuest moves the guest once, and counts what went wrong.
func (p *pair) moveGuest(ctx context.Context, f fault) error {
	const countOrders = agentRequests + " | grep -a method=POST | wc -l"
	before, err := p.from.WaitTinyCount(ctx, p.guest, 0)
	ordersBefore, errOrders := machines.SumOutputs(ctx, countOrders, p.from, p.to)
	if err := errors.Join(err, errOrders, p.from.WaitReady(ctx), p.to.WaitReady(ctx)); err != nil {
		return err
	}
	ordersHere, _ := machines.SumOutputs(ctx, countOrders, p.from) // it has just worked
	attempt, err := p.from.StartMigration(ctx, p.guest, p.to)
	begun := time.Now()
	if err == nil && f.daemon != "" {
		victim := map[bool]*machines.Machine{true: p.from, false: p.to}[f.atSource]
		err = errors.Join(p.from.RunQuietly(ctx, fmt.Sprintf("until [ $(%s) -gt %d ] || [ $SECONDS -gt 60 ]; do sleep 0.3; done; sleep %g",
			countOrders, ordersHere, f.after.Seconds())), victim.RunQuietly(ctx, "systemctl kill -s KILL --kill-whom=main "+f.daemon))
	}
	struck := time.Now()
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
	case f.daemon != "" && ended.Ended.After(struck): // the machines have this clock
		p.Faults++
	}
	left, err := p.findGuest(ctx, ended, before[len(before)-1])
	line := fmt.Sprintf("| %v | %s | %.0f | %d |\n", f, ended.Outcome, seconds, left)
	fmt.Fprint(os.Stderr, line, ended.Reason, "\n")
	if p.table += line; err != nil || f.daemon != "incus" {
		return err
	}
	return p.replaceGuest(ctx)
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
	counts, err := p.from.WaitTinyCount(ctx, p.guest, -1)
	if err == nil && isRunning {
		_, err = p.from.WaitTinyCount(ctx, p.guest, counts[len(counts)-1])
	}
	switch {
	case err != nil || !isRunning:
		p.Lost++
	case counts[len(counts)-1] <= before || m.Outcome == "moved" && slices.Contains(counts, 0) && counts[0] != 0:
		p.Cold++
	}
	return machines.SumOutputs(ctx, "pgrep -c qemu-system || true", p.to)
}

// replaceGuest clears up as docs/guide/incus.md says, and starts another guest: after incusd has died during a
// move, a VM may not move again before it is restarted.
func (p *pair) replaceGuest(ctx context.Context) error {
	const clear = `if pkill qemu-system; then until systemctl restart incus && incus query /1.0 | grep -q '"driver": .*qemu'; do :; done; fi`
	if err := errors.Join(p.to.RunQuietly(ctx, clear), p.from.RunQuietly(ctx, "incus delete --force "+p.guest)); err != nil {
		return err
	}
	p.guest += "x"
	if err := p.from.LaunchTinyGuest(ctx, p.guest, ""); err != nil {
		return err
	}
	return p.from.RunQuietly(ctx, "until headroom vms | grep -q "+p.guest+" || [ $SECONDS -gt 120 ]; do sleep 2; done")
}
