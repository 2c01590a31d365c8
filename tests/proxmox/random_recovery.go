package proxmox

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

func readRecoveryVerdict(capacity *api.Capacity, node string) judge.RecoveryVerdict {
	loss := capacity.Hosts[slices.IndexFunc(capacity.Hosts, func(l api.Loss) bool { return l.Name == node })]
	isOverfilled := loss.Overfilled != nil && loss.Overfilled.WhyUnknown == ""

	switch {
	case len(loss.ListEndangered()) > 0 || isOverfilled:
		return judge.Warned
	case len(loss.Endangered) > 0 || loss.Overfilled != nil:
		return judge.Unknown
	case !loss.Fits:
		return judge.Denied
	}
	return judge.PlainlyOK
}

// checkRecovery fails each node in a copy of the mock: once with HA's own choice, and once for each other that it might make.
func (p *player) checkRecovery(capacity *api.Capacity) {
	p.change(func() {
		for _, node := range p.nodes {
			var actual []string
			for _, c := range p.rehearseFailure(node, "") {
				actual = append(actual, fmt.Sprintf("%s on %s (%v)", c.name, c.node, c.cause))
			}

			mayHarm := slices.ContainsFunc(p.nodes, func(chosen string) bool { return len(p.rehearseFailure(node, chosen)) > 0 })
			p.judge.CheckRecovery(node, readRecoveryVerdict(capacity, node), actual, mayHarm)
		}
	})
}

// playRecoveryRemedy runs the printed commands. They must migrate nothing, and let their guests start wherever HA sends them.
func (p *player) playRecoveryRemedy() {
	capacity := p.askForFailover()
	if len(capacity.HACommands) == 0 {
		return
	}

	p.begin(judge.Restricting, judge.Consent{})
	p.change(func() {
		for _, command := range capacity.HACommands {
			p.trace("%s", command)
			if err := p.runHAManager(command); err != nil {
				p.judge.Report(judge.WrongRecovery, "`%s` fails: %v", command, err)
			}
		}
	})
	time.Sleep(2 * time.Minute)

	if left := p.askForFailover().HACommands; len(left) > 0 {
		p.change(func() { p.judge.Report(judge.WrongRecovery, "after the printed commands, there are more: %q", left) })
	}
	p.change(func() { p.checkRestricted(strings.Join(capacity.HACommands, " ")) })
}

func (p *player) checkRestricted(commands string) {
	for _, g := range p.listServices() {
		if !strings.Contains(commands, g.serviceID()) {
			continue
		}

		p.judge.RestrictedGuests++
		for _, chosen := range p.nodes {
			for _, c := range p.rehearseFailure(g.node, chosen) {
				if c.name == g.name() && !errors.Is(c.cause, errOutOfMemory) {
					p.judge.Report(judge.WrongRecovery, "after the printed commands, %s stays down on %s: %v", c.name, c.node, c.cause)
				}
			}
		}
	}
}
