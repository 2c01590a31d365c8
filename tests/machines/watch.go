package machines

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"headroom/tests/lab/wire"
)

// Harm is what a migration must not do.
type Harm struct {
	Alarms int // errors in the agents' journals: every alarm is one
	// Double means that the guest worked on at the source after it had begun to work at the
	// destination.
	Double bool
}

// CheckMigration calls migrate when the agents of both machines are ready, and returns what
// went wrong meanwhile. It gives migrate the number of the guest's last report.
func CheckMigration(ctx context.Context, guest string, from, to *Machine, migrate func(last uint64) error) (Harm, error) {
	if err := errors.Join(from.WaitReady(ctx), to.WaitReady(ctx)); err != nil {
		return Harm{}, err
	}
	const countErrors = "journalctl -q -u headroom -p err | wc -l"
	alarms, err := SumOutputs(ctx, countErrors, from, to)
	if err != nil {
		return Harm{}, err
	}
	before, err := from.GuestReport(ctx, guest)
	if err != nil {
		return Harm{}, err
	}
	if err := migrate(before.Seq); err != nil {
		return Harm{}, err
	}
	double, err := ranTwice(ctx, guest, from, to, before.Seq)
	if err != nil {
		return Harm{}, err
	}
	after, err := SumOutputs(ctx, countErrors, from, to)
	return Harm{Alarms: after - alarms, Double: double}, err
}

// ranTwice compares the guest's reports since a number. Each host has a console of its own.
func ranTwice(ctx context.Context, guest string, from, to *Machine, before uint64) (bool, error) {
	atSource, err := from.GuestReport(ctx, guest)
	if err != nil {
		return false, err
	}
	atDestination, err := to.GuestReports(ctx, guest)
	for _, r := range atDestination {
		if r.Seq > before && r.Seq <= atSource.Seq {
			return true, err
		}
	}
	return false, err
}

// SumOutputs runs a shell command that prints a number on each machine, and returns the sum.
func SumOutputs(ctx context.Context, command string, all ...*Machine) (int, error) {
	sum := 0
	for _, m := range all {
		out, err := m.Run(ctx, command)
		if err != nil {
			return 0, err
		}
		n, err := strconv.Atoi(strings.TrimSpace(out))
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// WatchGuest calls seen for each report that a guest sends on this machine from now on, until
// ctx ends. A report needs some milliseconds to come here.
func (m *Machine) WatchGuest(ctx context.Context, guest string, seen func(wire.Report)) error {
	return m.followOutput(ctx, "tail -q -n0 -F "+m.Release.consolePath(guest)+" 2>/dev/null", func(line string) {
		if r, err := wire.ParseReport(line); err == nil {
			seen(r)
		}
	})
}

// WaitLog waits until the agent's log has a line that matches. It takes no CPU time from the
// machine meanwhile, whereas each command of headroom takes seconds there.
func (m *Machine) WaitLog(ctx context.Context, want *regexp.Regexp) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	found := false
	err := m.followOutput(ctx, "journalctl -q -u headroom -o cat -n all -f", func(line string) {
		if want.MatchString(line) {
			found = true
			stop()
		}
	})
	if found {
		return nil
	}
	return errors.Join(fmt.Errorf("the agent of %s has not logged %q", m.Name(), want), err, ctx.Err())
}

// followOutput calls seen for each line that a shell command prints, until it or ctx ends.
func (m *Machine) followOutput(ctx context.Context, command string, seen func(line string)) error {
	cmd := m.group.Command(ctx, append(m.sshArgs(), command)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	// The shared connection may hold the other end open.
	defer context.AfterFunc(ctx, func() { _ = out.Close() })()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		seen(lines.Text())
	}
	if err := cmd.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}
