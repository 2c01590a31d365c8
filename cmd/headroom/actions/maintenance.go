package actions

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
)

// Flag is an option of a drain, a return or a migration. Its name is that of the command line.
type Flag struct{ Name, Text string }

var (
	deleteSourceFlag = Flag{"delete-source", "Delete the old disk images once their copies are confirmed"}
	overcommitFlag   = Flag{"overcommit", "Allow destinations on which the memory only fits at measured use"}
)

// DrainOptions are those of a drain, a return or a migration, as an operator has typed them.
type DrainOptions struct {
	Flags         []string
	MaxDowntimeMS string
	EmptyBy       string // local time, as a browser sends it; empty: the drain begins now
}

// Has reports whether a flag is set.
func (o DrainOptions) Has(flag string) bool { return slices.Contains(o.Flags, flag) }

// NewDrainRequest returns the request for a drain, and for its preview.
func NewDrainRequest(a Arguments) (api.DrainRequest, error) {
	o := a.Drain
	r := api.DrainRequest{Reason: a.Reason, WithDisks: o.Has("with-disks"), DeleteSource: o.Has(deleteSourceFlag.Name), Offline: o.Has("offline"),
		RestartContainers: o.Has("restart-containers"), AllowThrottling: o.Has("allow-throttling"), Force: o.Has("force"),
		Overcommit: o.Has(overcommitFlag.Name)}
	hours, err := parseAmount("hours", a.Hours)
	if err != nil {
		return r, err
	}
	r.ForS = hours * time.Hour.Seconds()
	if r.MaxDowntimeMS, err = parseAmount("downtime", o.MaxDowntimeMS); err != nil {
		return r, err
	}
	r.EmptyBy, err = parseOptionalTime("deadline", o.EmptyBy)
	return r, err
}

// WithDrainRequest is the inverse of NewDrainRequest, for a drain that is under way.
func (a Arguments) WithDrainRequest(r api.DrainRequest) Arguments {
	isSet := map[string]bool{
		"with-disks":          r.WithDisks,
		deleteSourceFlag.Name: r.DeleteSource,
		"offline":             r.Offline,
		"restart-containers":  r.RestartContainers,
		overcommitFlag.Name:   r.Overcommit,
		"allow-throttling":    r.AllowThrottling,
		"force":               r.Force,
	}

	a.Reason, a.Hours = r.Reason, formatAmount(r.ForS/time.Hour.Seconds())
	a.Drain = DrainOptions{MaxDowntimeMS: formatAmount(r.MaxDowntimeMS)}
	for _, flag := range drainAction.Flags {
		if isSet[flag.Name] {
			a.Drain.Flags = append(a.Drain.Flags, flag.Name)
		}
	}

	return a
}

var drainAction = Action{
	Question: func(a Arguments) string { return "Move all VMs away from " + a.Host + "?" },
	About:    "The host accepts no VMs until you end the drain.",
	Yes:      "Drain the host", TakesReason: true, IsRisky: true,
	Flags: []Flag{
		{"with-disks", "Also migrate VMs with local disks"},
		deleteSourceFlag,
		{"offline", "Also move guests that are shut off"},
		{"restart-containers", "Also move running containers, each with a restart"},
		overcommitFlag,
		{"allow-throttling", "Throttle busy VMs"},
		{"force", "Fill other hosts to their limit, and suspend anti-affinity"},
	},
	Give: drainHost,
}

func drainHost(ctx context.Context, c *api.Client, a Arguments) (string, error) {
	request, err := NewDrainRequest(a)
	if err != nil {
		return "", err
	}
	d, err := c.OrderDrain(ctx, request)
	text := "You started the drain of " + a.Host + ", which had " + display.Count(d.VMs, "VM") + "."
	if d.EmptyBy != nil {
		text = "You scheduled " + a.Host + " to be empty by " + display.Minute(*d.EmptyBy) + "."
	}
	text = strings.TrimSpace(text + " " + api.AdviseOnTerraform(d.Terraform))
	return strings.TrimSpace(text + " " + d.Warning), err
}

var undrainAction = Action{
	Question: func(a Arguments) string { return "Let " + a.Host + " take VMs again?" },
	About:    "The VMs that left stay where they are. A scheduled drain is cancelled.",
	Yes:      "Take VMs again",
	Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
		_, err := c.SetDrain(ctx, false, "")
		return a.Host + " has no drain any more, neither running nor scheduled.", err
	},
}

var returnAction = Action{
	Question:   func(a Arguments) string { return "Bring the VMs back to " + a.Host + "?" },
	About:      "This ends the drain. The VMs that left within the last week return, if rules and capacity allow it. None returns to a cordoned host.",
	LocalLimit: "Without an operator certificate, only VMs in mode auto return.",
	Yes:        "Bring them back", Flags: []Flag{deleteSourceFlag},
	Give: returnVMs,
}

func returnVMs(ctx context.Context, c *api.Client, a Arguments) (string, error) {
	approval := api.ReturnApproval{DeleteSource: a.Drain.Has(deleteSourceFlag.Name)}
	if approval.DeleteSource && !c.IsRemote() {
		return "", fmt.Errorf("%w: deleting images on other hosts requires an operator certificate", api.ErrInvalid)
	}
	if _, err := c.SetDrain(ctx, false, ""); err != nil {
		return "", err
	}
	if c.IsRemote() {
		members, err := c.Members(ctx)
		if err != nil {
			return "", err
		}
		// The VMs of a host that is missed are listed as advised.
		AskDirectly(ctx, c, FromMembers(members), func(ctx context.Context, host *api.Client) (struct{}, error) {
			return struct{}{}, host.ApproveReturn(ctx, a.Host, approval)
		})
	}
	r, err := c.BeginReturn(ctx)
	return "You asked for " + display.Count(len(r.VMs), "VM") + " to return to " + a.Host + ".", err
}

var cordonAction = Action{
	Question: func(a Arguments) string { return "Cordon " + a.Host + "?" },
	About:    "Its VMs keep running there, but no VM migrates to it until you uncordon it.",
	Yes:      "Cordon the host", TakesReason: true,
	Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
		_, err := c.SetCordon(ctx, true, a.Reason)
		return "You cordoned " + a.Host + ".", err
	},
}

var uncordonAction = Action{
	Question: func(a Arguments) string { return "Uncordon " + a.Host + "?" },
	About:    "VMs may migrate to it again.",
	Yes:      "Uncordon the host",
	Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
		_, err := c.SetCordon(ctx, false, "")
		return "You uncordoned " + a.Host + ".", err
	},
}
