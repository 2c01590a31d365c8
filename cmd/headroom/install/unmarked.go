package install

import (
	"context"
	"slices"

	"headroom/agent/api"
	"headroom/mesh/authority"
)

const unmarkedQuestion = "Terraform and Ansible leave no sign on the guests of this platform, and their next run can\n" +
	"recreate a migrated guest. No guest migrates until you confirm this:\n" +
	"Does neither tool manage a guest here, or are those guests prepared as\n" + api.Guide + " says?"

// NeedsStatement reports whether the plan creates a cluster that would lack the statement on unmarked guests.
// A host that joins later inherits it.
func (p Plan) NeedsStatement() bool {
	return p.createsCluster() && slices.ContainsFunc(p.Hosts, HostPlan.takesStatement) && !p.HasStep(StepUnmarked)
}

// createsCluster is also true if an earlier run has issued certificates to these hosts, but none of them has joined.
func (p Plan) createsCluster() bool {
	isOtherHost := func(r authority.HostRecord) bool {
		return !slices.ContainsFunc(p.Hosts, func(h HostPlan) bool { return h.host.id == r.ID })
	}
	isMember := func(h HostPlan) bool { return h.host.isMember() }

	return !slices.ContainsFunc(p.cluster.hosts, isOtherHost) && !slices.ContainsFunc(p.Hosts, isMember)
}

// AddStatement makes the plan give that statement to its hosts.
func (p *Plan) AddStatement() {
	for i := range p.Hosts {
		if h := &p.Hosts[i]; h.takesStatement() {
			h.Steps = append(h.Steps, StepUnmarked)
		}
	}
}

// takesStatement is false for a node of Proxmox VE, where Terraform leaves signs.
func (h HostPlan) takesStatement() bool { return !h.host.usesTokens }

// AskForStatement reports whether the administrator makes that statement.
func (p *Prompt) AskForStatement(ctx context.Context) (bool, error) {
	return p.askYesOrNo(ctx, unmarkedQuestion)
}

func giveStatement(ctx context.Context, s *Session) error {
	_, err := s.runScript(ctx, askAgent+" accept --unmarked", nil)
	return err
}
