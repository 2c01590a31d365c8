package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

// The steps of a removal, in their order.
const (
	StepLeave       Step = "leave"
	StepRemove      Step = "remove"
	StepPurge       Step = "purge"
	StepDeleteToken Step = "delete-token"
)

var removalTexts = map[Step]string{
	StepLeave:       "leave the cluster",
	StepRemove:      "remove the package",
	StepPurge:       "remove the package and all its data",
	StepDeleteToken: "delete the API token",
}

// HostRemoval is what is to be removed from one host.
type HostRemoval struct {
	Target string `json:"target"`
	Name   string `json:"name"`
	Steps  []Step `json:"steps"`
	host   Host
}

// Removal is the plan to remove headroom from some hosts.
type Removal struct {
	Hosts []HostRemoval `json:"hosts"`
	// Remaining are the members of the cluster that were not named.
	Remaining []string `json:"remaining,omitempty"`
	purges    bool
}

// PlanRemoval returns the plan, or the obstacles of all hosts. It changes nothing. A purge also deletes settings and history.
func PlanRemoval(ctx context.Context, hosts []Host, purges bool) (Removal, error) {
	r := Removal{purges: purges}
	remaining := listRemainingMembers(hosts)
	for _, m := range remaining {
		r.Remaining = append(r.Remaining, m.Name)
	}

	obstacles := []error{checkSleepingHosts(remaining)}
	for _, h := range hosts {
		if err := checkRemovable(ctx, h); err != nil {
			obstacles = append(obstacles, fmt.Errorf("%s: %w", h.session.target, err))
		}
		r.Hosts = append(r.Hosts, HostRemoval{Target: h.session.target, Name: h.name, Steps: listRemovalSteps(h, purges), host: h})
	}
	return r, errors.Join(obstacles...)
}

func listRemovalSteps(h Host, purges bool) []Step {
	steps := []Step{}
	if h.isMember() && h.packageState.hasProgram() {
		steps = append(steps, StepLeave)
	}

	switch {
	case purges && h.packageState.hasData():
		steps = append(steps, StepPurge)
	case h.packageState.hasProgram():
		steps = append(steps, StepRemove)
	}

	if h.usesTokens { // a purge that has failed later may have deleted only the token's file
		steps = append(steps, StepDeleteToken)
	}
	return steps
}

func listRemainingMembers(hosts []Host) (remaining []api.Member) {
	isListed := map[string]bool{}
	for _, h := range hosts {
		isListed[string(h.id)] = true
	}

	for _, h := range hosts {
		for _, m := range h.members {
			if !isListed[m.ID] && m.State.IsMember() {
				isListed[m.ID] = true
				remaining = append(remaining, m)
			}
		}
	}
	return remaining
}

// HasChanges reports whether any host has something to remove.
func (r Removal) HasChanges() bool {
	return slices.ContainsFunc(r.Hosts, func(h HostRemoval) bool { return len(h.Steps) > 0 })
}

// Describe writes the plan for the administrator who is to confirm it.
func (r Removal) Describe(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	cli.WriteTable(w, removalColumns.Tabulate(r.Hosts, display.NoGaps))

	cli.WriteRow(w)
	cli.WriteRow(w, "All guests keep running where they are.")
	if r.purges {
		cli.WriteRow(w, "The settings and the history in /etc/headroom and /var/lib/headroom are deleted permanently.")
	} else {
		cli.WriteRow(w, "The settings and the history stay in /etc/headroom and /var/lib/headroom; --purge deletes them.")
	}
	if slices.ContainsFunc(r.Hosts, func(h HostRemoval) bool { return h.host.usesTokens }) {
		cli.WriteRow(w, tokenRemovalExplanation)
	}
	if len(r.Remaining) > 0 {
		cli.WriteRow(w, "The cluster continues with "+strings.Join(r.Remaining, ", ")+".")
	}
	return w.Flush()
}

var removalColumns = display.Columns[HostRemoval]{
	{Head: "HOST", Cell: func(h HostRemoval) string { return h.Name }},
	{Head: "CHANGES", Cell: func(h HostRemoval) string { return joinSteps(h.Steps, describeRemovalStep) }},
}

func describeRemovalStep(step Step) string { return removalTexts[step] }
