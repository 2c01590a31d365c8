package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/agent/resource"
	"headroom/agent/state"
	"headroom/agent/vms"
	"headroom/internal/names"
	"headroom/planner"
)

const (
	// maxViewAge is how long the loop may publish nothing.
	maxViewAge = time.Minute
	// After a host has left or returned, the cluster is unstable for three minutes. That counts from unstableDoubtTime,
	// so the verdict is unknown after four. It is a problem only if it outlasts a reboot.
	unstableDoubtTime   = 90 * time.Second
	unstableProblemTime = 10 * time.Minute
	// maxFailoverAge lets two surveys of N+1 fail.
	maxFailoverAge = 12 * time.Minute
)

// findBlindSpots returns whatever keeps this host from measuring, planning or acting as configured.
func (c *Checker) findBlindSpots(now *state.Snapshot) findings {
	return slices.Concat(
		c.findMissingData(now),
		c.findSuspendedPlanning(now),
		c.findUnmeasuredGuests(now),
		findSamplerLimit(now),
		c.findUnmeasuredPools(now),
		c.findLoweredMode(),
		c.findLostPrivileges(),
		c.findGuestsLeftOff(),
		c.findBlockedMigrations(),
		c.findUncheckedFailover(),
		c.findClosedSerfPort(),
	)
}

func (c *Checker) findClosedSerfPort() (found findings) {
	if c.opts.LacksSerfKey {
		found.add(SerfKeyMissing, "serf.listen is set without a key, so that port stays closed")
	}

	return found
}

// findMissingData leaves out what Damage reports.
func (c *Checker) findMissingData(now *state.Snapshot) (found findings) {
	reported := 0
	if _, isFull := c.damage.findDiskShortage(); isFull {
		reported++
	}

	if len(now.Host.Missing) > reported && c.opts.State.CheckJournal() == nil {
		found.add(HostDegraded, "it cannot plan: "+strings.Join(now.Host.Missing, "; "))
	}

	return found
}

// membershipWatch measures for how long a cluster is unstable without a cause that an operator has chosen.
type membershipWatch struct {
	members   int
	settledAt time.Time
}

// measureInstability begins anew when a host is added, and while one is down for maintenance.
func (w *membershipWatch) measureInstability(isStable bool, members []cluster.Host) time.Duration {
	isInMaintenance := slices.ContainsFunc(
		members,
		func(h cluster.Host) bool { return h.Presence == api.PresenceMaintenance },
	)
	if isStable || isInMaintenance || len(members) > w.members {
		w.settledAt = time.Now()
	}

	w.members = max(w.members, len(members))

	return time.Since(w.settledAt)
}

// findSuspendedPlanning asks the planner, so that it covers each of its reasons but those of findMissingData.
func (c *Checker) findSuspendedPlanning(now *state.Snapshot) (found findings) {
	if !c.opts.State.IsAlive(maxViewAge) {
		found.add(PlanningSuspended, "it plans no migrations: its agent no longer samples the guests")
		return found
	}

	if c.damage.Mesh == nil {
		return nil
	}

	host, policy := now.Host, c.opts.State.Policy()
	unstableFor := c.membership.measureInstability(host.View.Stable, c.opts.Hosts.List())
	host.Paused = ""
	host.View.Stable = unstableFor < unstableDoubtTime
	if !c.opts.ReachesAPeer() { // only an answer of a peer lowers the score
		host.HealthScore = 0
	}

	refusals := slices.DeleteFunc(
		planner.CauseContention.OperatorRefusals(time.Now(), &host, &policy),
		func(r planner.Refusal) bool {
			return r.Kind == planner.RefuseMissingData && (len(host.Missing) > 0 || len(host.VMs) == 0)
		},
	)
	if len(refusals) == 0 {
		return nil
	}

	isOnlyUnstable := len(refusals) == 1 && !host.View.Stable

	return findings{{Code: PlanningSuspended, Text: "it plans no migrations: " + refusals[len(refusals)-1].Text,
		IsPremature: isOnlyUnstable && unstableFor < unstableProblemTime}}
}

// findUnmeasuredGuests leaves out the guests for which another problem stands.
func (c *Checker) findUnmeasuredGuests(now *state.Snapshot) (found findings) {
	if !now.Host.Complete {
		return nil
	}

	var guests []string
	var reason string
	moving := c.opts.Driver.Snapshot().MovingVMs()
	for i := range now.VMs {
		vm := &now.VMs[i]
		isExplained := vm.OverLimit || vm.Usage.Outage != resource.NoOutage || isHung(&vm.Domain) ||
			slices.Contains(moving, vm.Domain.ID)
		if why := whyUnmeasured(vm); why != "" && !isExplained {
			guests, reason = append(guests, vm.Domain.Name), cmp.Or(reason, why)
		}
	}

	for _, name := range now.Stateless {
		guests, reason = append(guests, name), cmp.Or(reason, "the hypervisor cannot tell whether it runs")
	}

	for _, other := range now.OtherGuests {
		if other.IsHidden {
			guests, reason = append(guests, other.Name), cmp.Or(reason, other.Advice)
		}
	}

	if len(guests) > 0 {
		found.add(GuestsUnmeasured, "it does not measure "+names.ListFew(guests)+": "+reason)
	}

	return found
}

// whyUnmeasured returns "" for a guest that is measured, is not meant to run, or has just started or arrived.
func whyUnmeasured(vm *vms.VM) string {
	if vm.Domain.State != platform.Running || vm.Domain.Incoming || vm.IsStarting {
		return ""
	}

	return cmp.Or(vm.WhyUnmeasured, vm.WhyUnanswered)
}

func findSamplerLimit(now *state.Snapshot) (found findings) {
	unmeasured := 0
	for i := range now.VMs {
		if now.VMs[i].OverLimit {
			unmeasured++
		}
	}

	if unmeasured > 0 {
		found.add(
			SamplerLimit,
			fmt.Sprintf("the sampler is at its limit, and does not measure %d of its VMs", unmeasured),
		)
	}

	return found
}

// findUnmeasuredPools leaves out a storage that has never answered and that no guest uses: many sites keep a former one
// configured. If guests wait for a shared storage, that is a problem of the cluster.
func (c *Checker) findUnmeasuredPools(now *state.Snapshot) (found findings) {
	for _, storage := range c.opts.Shared.ListStates() {
		if storage.Outage != resource.NoOutage {
			return nil
		}
	}

	for _, pool := range c.opts.ListStorage() {
		if pool.Unknown != api.SpaceNoAnswer {
			c.answeredPools[pool.Name] = true
			continue
		}

		isUsed := slices.ContainsFunc(
			now.Host.VMs,
			func(vm planner.VM) bool { return slices.Contains(vm.Pools, pool.Name) },
		)
		if isUsed || c.answeredPools[pool.Name] {
			found.addAbout(PoolUnmeasured, pool.Name, "storage "+pool.Name+" is not active, or does not answer")
		}
	}

	return found
}

// findLoweredMode leaves out a maintenance that an operator has begun on the platform.
func (c *Checker) findLoweredMode() (found findings) {
	lowered := c.opts.State.FindLoweredMode()
	if lowered != nil && lowered.Cause != c.opts.State.Info().Maintenance {
		found.add(ModeLowered, "it only advises, although its mode was set to "+lowered.Set+": "+lowered.Cause)
	}

	return found
}

// tokenNotice is how long before its expiry a token is a problem.
const tokenNotice = 14 * 24 * time.Hour

func (c *Checker) findLostPrivileges() (found findings) {
	if lost := c.opts.State.Info().LostPrivileges; len(lost) > 0 {
		found.add(PrivilegeLost, "its token has lost "+names.ListFew(lost))
	}

	info := c.opts.State.Info()

	switch hidden := info.HiddenPools; {
	case len(hidden) > 0:
		found.add(PoolHidden, "its token may no longer read the pool "+names.ListFew(hidden)+
			": the last rules still hold, but not for new guests")
	case info.HasUnreadPools:
		found.add(PoolUnread, "guests are in resource pools that its token may not read, "+
			"so their rules are unknown, and only drains and operators migrate them")
	}

	if at := info.TokenExpiresAt; !at.IsZero() && time.Until(at) < tokenNotice {
		found.add(TokenExpiring, "its API token expires on "+at.Local().Format(time.DateOnly))
	}

	return found
}

func (c *Checker) findGuestsLeftOff() (found findings) {
	if c.opts.ListLeftOff == nil {
		return nil
	}

	if off := c.opts.ListLeftOff(); len(off) > 0 {
		found.add(GuestsLeftOff, "after the failure of a host, these guests are still off: "+strings.Join(off, ", "))
	}

	return found
}

func (c *Checker) findBlockedMigrations() (found findings) {
	checker := c.opts.Driver.Features().Prerequisites
	if isConnected, _ := c.opts.Driver.Connected(); checker == nil || !isConnected {
		return nil
	}

	if err := checker.CheckMigrations(); err != nil {
		found.add(MigrationsBlocked, "no running VM can leave or arrive: "+err.Error())
	}

	return found
}

// findUncheckedFailover keeps the verdict unknown while n_plus_1_lost could not begin. Its causes are problems of their own.
func (c *Checker) findUncheckedFailover() findings {
	_, isKnown := c.opts.Failover.CountUnprotected()
	if isKnown || c.damage.Mesh == nil || c.opts.State.Config().Planner.WaivesFailover {
		c.failoverKnownAt = time.Now()
	}

	if time.Since(c.failoverKnownAt) < maxFailoverAge {
		return nil
	}

	return findings{{Code: Code(api.CauseNotChecked), Subject: string(FailoverLost), IsPremature: true,
		Text: "it cannot check whether its guests fit on the other hosts; see `headroom capacity`"}}
}
