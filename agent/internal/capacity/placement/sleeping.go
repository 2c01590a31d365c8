package placement

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/names"
	"headroom/internal/shell"
	"headroom/planner"
	"headroom/planner/room"
)

// addSleepingHostTo adds to the refusal of a place that a sleeper has the room. An order to hold slots wakes that host.
func (s *Placer) addSleepingHostTo(ctx context.Context, refusal error, p *placing, needs []planner.Need, isCommand bool) error {
	booting, sleeping := s.opts.Hosts.ListSleepingCapacity()
	if len(booting)+len(sleeping) == 0 {
		return refusal
	}
	with := *p
	with.Received = slices.Clone(p.Received)
	var needed []*room.Sheet
	left := countUnplaced(s.placeVMs(ctx, p, needs))
	for _, report := range slices.Concat(booting, sleeping) {
		with.Received = append(with.Received, report)
		if now := countUnplaced(s.placeVMs(ctx, &with, needs)); now < left {
			needed, left = append(needed, report), now
		} else {
			with.Received = with.Received[:len(with.Received)-1]
		}
	}
	if left > 0 || len(needed) == 0 {
		return refusal
	}
	var hosts []string
	for _, report := range needed {
		if hosts = append(hosts, report.Name); !isCommand {
			continue
		}
		if err := s.opts.WakeHost(ctx, report.ID); err != nil {
			return fmt.Errorf("%w; %s has the capacity, but cannot be woken: %w", refusal, report.Name, err)
		}
	}
	if isCommand {
		return fmt.Errorf("%w; there is capacity on %s, which is being woken: try again in a few minutes", refusal, names.ListFew(hosts))
	}
	return fmt.Errorf("%w; there is capacity on %s, which is asleep: add --reserve, or run `%s`", refusal, names.ListFew(hosts), shell.FormatWake(hosts[0]))
}

func countUnplaced(all []room.Placement) (n int) {
	for i := range all {
		if len(all[i].Choices) == 0 {
			n++
		}
	}
	return n
}

// checkSleeping refuses a second host for a VM that is defined on a sleeping one. With mustBeSure it also refuses
// if a sleeping host may have more guests than it has named.
func (p *placing) checkSleeping(mustBeSure bool) error {
	for _, need := range p.needs {
		if need.Name == "" || p.isVMOrGroup(need.Name, nil) { // it runs, so the other definition is a standby
			continue
		}
		for _, s := range p.sleeping {
			const text = "%w: %s %s defined on %s, which is asleep: run `%s`, and ask again"
			switch {
			case slices.ContainsFunc(s.ShutOff, func(name string) bool { return strings.EqualFold(name, need.Name) }):
				return fmt.Errorf(text, api.ErrConflict, need.Name, "is", s.Name, shell.FormatWake(s.Name))
			case mustBeSure && len(s.ShutOff) >= hosts.MaxShutOff:
				return fmt.Errorf(text, api.ErrConflict, need.Name, "may be", s.Name, shell.FormatWake(s.Name))
			}
		}
	}
	return nil
}
