package server

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/maintenance"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/planner"
)

// Drain returns how far the draining of this host is.
func (s *Source) Drain() api.Drain {
	request, isDraining := s.opts.Commands.Draining()
	v := s.opts.View()
	host := &v.Host
	out := api.Drain{Draining: isDraining, Reason: request.Reason, WithDisks: request.WithDisks, Known: v.HasVMs,
		Outgoing: len(host.Outgoing), Arriving: len(host.Leases) + len(host.Incoming),
		Advice: v.DrainAdvice, Quorum: s.checkQuorum(true)}
	out.VMs, _ = host.CountGuests()
	out.Others = s.opts.Drainer.DescribeOtherGuests(v.OtherGuests)
	if planned, ok := s.opts.Commands.PlannedDrain(); ok {
		begins := s.opts.Drainer.WhenDrainBegins(planned.At)
		out.EmptyBy, out.BeginsAt, out.Reason = &planned.At, &begins, cmp.Or(out.Reason, planned.Reason)
		out.Forced, out.ForS = planned.Force, planned.Lasts.Seconds()
	}
	if !isDraining {
		return out
	}
	at := request.At.UTC()
	out.Since, out.Forced, out.ForS, out.ForSleep = &at, request.Force, request.Lasts.Seconds(), request.ForSleep
	out.Options = new(maintenance.DescribeDrainRequest(request))
	if !request.Due.IsZero() {
		out.Due = &request.Due
	}
	if last := s.opts.Decisions.Latest(); len(last) > 0 && !last[0].LastAt.Before(request.At) && describesDrain(&last[0].Decision, out.Outgoing) {
		out.Note = s.newDecision(&last[0]).Reason
	}
	s.opts.Drainer.DescribeGuests(&out, host)
	s.opts.Drainer.DescribeLosses(&out, host)
	if !request.ForSleep {
		out.AwaitedHosts = strings.Join(s.opts.Power.ListAwaitedVoters(), ", ")
	}
	return out
}

// confirmTimeout leaves the client of a drain time to get the reply.
const confirmTimeout = 8 * time.Second

// ConfirmDrain returns the state of a drain unchanged, unless it says that the host is empty. That is checked against a
// new list of the platform's guests, because the operator may reboot or wipe the host next.
func (s *Source) ConfirmDrain(ctx context.Context, state api.Drain) api.Drain {
	if !state.Done() {
		return state
	}
	if !s.confirmGuests(ctx) {
		return markUnconfirmed(state)
	}
	return s.Drain()
}

// confirmGuests reports whether the platform has listed its guests anew in time.
func (s *Source) confirmGuests(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()

	isConfirmed := s.awaitInventory(ctx, confirmTimeout)
	if isConfirmed {
		s.opts.Drainer.RefreshAdvice(ctx)
	}
	return isConfirmed
}

func markUnconfirmed(state api.Drain) api.Drain {
	state.Known = false
	state.Note = maintenance.UnconfirmedGuests
	return state
}

// CheckShutdown returns the confirmed state of the drain, with the verdict on whether the host may go offline.
func (s *Source) CheckShutdown(ctx context.Context) api.Drain {
	var isConfirmed bool
	verdict := s.opts.Shutdown.JudgeReboot(ctx, func() bool {
		isConfirmed = s.confirmGuests(ctx)
		return isConfirmed
	})
	state := s.Drain()
	state.Shutdown = &verdict
	if !isConfirmed {
		return markUnconfirmed(state)
	}
	return state
}

func (s *Source) checkQuorum(isConfirmed bool) api.QuorumCheck {
	return s.opts.Shutdown.CheckQuorum(isConfirmed)
}

// SetDrain orders this host to be drained, or takes the order back.
func (s *Source) SetDrain(on bool, r api.DrainRequest) (api.Drain, error) {
	out, err := s.changeDrain(on, r)
	if on && err == nil {
		out.Terraform = s.findTerraformNotice(out.Others)
	}
	return out, err
}

func (s *Source) changeDrain(on bool, r api.DrainRequest) (api.Drain, error) {
	_, was := s.opts.Commands.Draining()
	request, err := maintenance.NewDrainRequest(r, time.Now())
	switch {
	case err != nil:
	case on && r.EmptyBy != nil:
		return s.planDrain(request, r)
	case on:
		err = s.opts.Commands.BeginDrain(request)
	default:
		err = s.opts.Commands.Undrain()
	}
	if err != nil {
		return api.Drain{}, err
	}
	if on { // the operator may just have removed an obstacle
		s.opts.RequestInventory()
		s.opts.Returner.ForgetReturn()
	}
	if on != was {
		text := "is being drained: its VMs leave, and it accepts none"
		if !on {
			text = "is no longer being drained"
		}
		s.opts.Logger.Info("this host "+text, "reason", r.Reason)
		s.publish("drain", "", s.opts.Name+" "+text)
	}
	s.opts.Drainer.FollowRequest()
	out := s.Drain()
	out.Warning = s.opts.Drainer.WarnOfBackups()
	if on {
		out.Warning = s.addRefillWarning(out.Warning)
	}
	return out, nil
}

// addRefillWarning completes the warning of a drain, if the platform's balancer would undo that drain.
func (s *Source) addRefillWarning(warning string) string {
	balancer := s.opts.View().Balancer
	if !balancer.MayRefill() {
		return warning
	}
	return strings.TrimPrefix(warning+"; "+balancer.DescribeRefill()+": "+balancer.RefillRemedy, "; ")
}

// planDrain orders this host to be empty by a time.
func (s *Source) planDrain(request state.Drain, r api.DrainRequest) (api.Drain, error) {
	if err := s.opts.Commands.ScheduleDrain(request); err != nil {
		return api.Drain{}, err
	}
	out, text := s.Drain(), s.opts.Name+" is scheduled to be empty by "+request.At.UTC().Format(time.RFC3339)
	out.Warning = s.addRefillWarning(s.opts.Drainer.WarnOfRequest(r))
	if out.Warning != "" {
		text += "; " + out.Warning
	}
	s.publish("drain", "", text)
	return out, nil
}

// PreviewDrain says what an order to drain this host would do.
func (s *Source) PreviewDrain(ctx context.Context, r api.DrainRequest) (api.DrainPlan, error) {
	if r.RestartContainers && !api.IsReadOnly(ctx) {
		s.inspectContainers(ctx)
	}
	var isConfirmed bool
	refreshView := func() bool {
		isConfirmed = s.refreshForPreview(ctx)
		return isConfirmed
	}
	var verdict *api.ShutdownVerdict
	if r.EmptyBy == nil {
		verdict = new(s.opts.Shutdown.JudgeReboot(ctx, refreshView))
	} else {
		refreshView()
	}
	plan, err := s.opts.Drainer.PreviewDrain(ctx, r)
	plan.Shutdown = verdict
	plan.Terraform = s.findTerraformNotice(plan.Others)
	if warning := s.addRefillWarning(""); warning != "" && verdict == nil {
		plan.Notes = append(plan.Notes, "Warning: "+warning+".")
	}
	plan.Quorum = s.checkQuorum(isConfirmed)
	s.addDueBackups(ctx, &plan)
	if len(plan.Repair) > 0 {
		s.opts.Advisor.RememberRepair(plan.Repair)
	}
	return plan, err
}

func (s *Source) addDueBackups(ctx context.Context, plan *api.DrainPlan) {
	if s.opts.Features.Protection == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()

	var err error
	if plan.Backups, err = s.opts.Features.Protection.ListDueBackups(ctx); err != nil {
		plan.Notes = append(plan.Notes, "It is not known which backups are due: "+err.Error()+".")
	}
}

// inspectContainers has the driver read each container again, so that a new snapshot or mount point shows in a dry run.
func (s *Source) inspectContainers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	for _, guest := range s.opts.View().VMs {
		if guest.Domain.IsContainer() && ctx.Err() == nil {
			_, _, _ = s.opts.Driver.Lookup(ctx, guest.Domain.ID) // the next inventory has the result
		}
	}
}

// refreshForPreview returns false if the platform has not answered in time.
func (s *Source) refreshForPreview(ctx context.Context) bool {
	switch {
	case s.opts.View().SpareVotes != nil: // a driver caches the votes
		return s.awaitInventory(ctx, confirmTimeout)
	case api.IsReadOnly(ctx):
		return true
	}
	return s.awaitInventory(ctx, refreshTimeout) // a migration looks at its VM anew, and no event reports a changed file
}

// ApproveReturn lets the VMs that have left a host in a drain return there.
func (s *Source) ApproveReturn(home string, r api.ReturnApproval) error {
	isBlocked := func(vm planner.VM) bool {
		return len(vm.FindBlockers(blocker.Return).KeepLasting().Without(blocker.Container, blocker.LocalDisks)) > 0
	}
	if slices.ContainsFunc(s.opts.View().Host.VMs, isBlocked) {
		s.RefreshInventory() // a refusal is final, and the VM may have just been resumed
	}
	return s.opts.Returner.ApproveReturn(home, r)
}

// Pause returns the order to pause or resume that this host knows.
func (s *Source) Pause() api.Pause {
	p := s.opts.Commands.Pause()
	out := api.Pause{Paused: p.IsActive(time.Now()), Version: p.Version, Reason: p.Reason, Why: s.opts.Cluster.WhyPaused()}
	out.Hosts, out.Aware = s.opts.Cluster.CountInformed()
	if p.Version == 0 { // there never was an order
		return out
	}
	at := p.At.UTC()
	out.Host, out.Since = s.hostName(p.Host), &at
	if !p.Until.IsZero() {
		until := p.Until.UTC()
		out.Until = &until
	}
	return out
}

// SetPause pauses or resumes the whole cluster.
func (s *Source) SetPause(on bool, reason string, lasts time.Duration) (api.Pause, error) {
	now := time.Now().UTC()
	p := state.Pause{Paused: on, Host: s.opts.ID, Reason: reason, At: now}
	if lasts > 0 {
		p.Until = now.Add(lasts)
	}
	if err := s.opts.Cluster.SetPause(p); err != nil {
		return api.Pause{}, err
	}
	return s.Pause(), nil
}

// describesDrain is false for a round that did not know of the drain yet, or that waited for migrations that have ended.
func describesDrain(d *planner.Decision, outgoing int) bool {
	hasWaited := d.DecidingFactor != nil && d.DecidingFactor.By == planner.DecidedByMigrations
	return d.Drain && (!hasWaited || d.Inputs.Outgoing == outgoing)
}
