package failure

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/agent/rules"
	"headroom/planner"
	"headroom/planner/packing"
)

// ListFates returns the present failures, with the fate of each guest that has not been recovered.
func (w *Watcher) ListFates(ctx context.Context, reports capacity.Reports) []api.HostFailure {
	hosts := w.opts.Hosts.List()
	failures := cluster.ListFailures(hosts)

	if len(failures) == 0 {
		return nil
	}

	release, err := w.checking.Acquire(ctx)
	if err != nil {
		return failures
	}
	defer release()

	fates := w.predictFates(ctx, reports, packing.FailedHosts{})

	for i, f := range failures {
		h, _ := cluster.Find(hosts, f.Host)
		if c := w.cases[h.ID]; c != nil && len(f.Guests) > 0 {
			failures[i] = w.addFates(c, fates)
		}
	}

	return failures
}

// predictFates packs the guests of all failed hosts together, so that no two are offered the same capacity.
// failed has only the operator's wishes.
func (w *Watcher) predictFates(
	ctx context.Context,
	reports capacity.Reports,
	failed packing.FailedHosts,
) []packing.Fate {
	failed.Sent = map[planner.VMID]string{}
	survivors, isCounted := reports.Received, map[planner.VMID]bool{}

	for _, report := range survivors {
		for i := range report.VMs {
			isCounted[report.VMs[i].Need.VM] = true
		}
	}

	for _, id := range slices.Sorted(maps.Keys(w.cases)) {
		c := w.cases[id]

		hasAnswered := slices.ContainsFunc(survivors, func(report *packing.HostReport) bool { return report.ID == id })
		if c.report == nil || c.Failure.Cause == api.FailureAgentOnly || hasAnswered {
			continue
		}

		lost := c.newLostReport(survivors)
		lost.VMs = w.listRemaining(c, isCounted, failed.Sent)
		reports.Received = append(slices.Clip(reports.Received), lost)
		failed.IDs = append(failed.IDs, id)
	}

	if len(failed.IDs) == 0 {
		return nil
	}

	return w.opts.Surveyor.NewComparer(&reports, nil).NewCluster(ctx).PredictFatesAfter(failed)
}

// addFates returns the failure of a case. Its guests with a place are in the order in which they should start.
func (w *Watcher) addFates(c *openCase, fates []packing.Fate) api.HostFailure {
	failure := w.describeCase(c).HostFailure
	findRank := func(g api.GuestFate) int { return findFate(fates, g) }

	for i, g := range failure.Guests {
		switch rank := findRank(g); {
		case g.State == api.GuestRecovered || g.Reason != "":
		case c.withoutQuorum != nil:
			failure.Guests[i].Fate, failure.Guests[i].Reason = api.FateStranded, "the cluster has lost its quorum"
		case rank >= 0:
			failure.Guests[i] = capacity.NewGuestFate(fates[rank], failure.Since)
			failure.Guests[i].Name, failure.Guests[i].State = g.Name, g.State
			c.correctForHA(&failure.Guests[i])
		default:
			failure.Guests[i].Reason = "its host had not told the others what it needs"
			c.correctForHA(&failure.Guests[i])
		}
	}

	slices.SortStableFunc(failure.Guests, func(a, b api.GuestFate) int {
		return cmp.Compare(uint(findRank(a)), uint(findRank(b))) // those without a rank come last
	})

	return failure
}

// findFate returns an index, or -1.
func findFate(fates []packing.Fate, g api.GuestFate) int {
	return slices.IndexFunc(fates, func(f packing.Fate) bool { return string(f.VM.Need.VM) == g.VM })
}

// correctForHA lets what HA does now outrank what was predicted of it.
func (c *openCase) correctForHA(g *api.GuestFate) {
	switch listed, _ := c.findListed(g.Reference); {
	case listed.HA == platform.NotUnderHA:
	case listed.HA == platform.HAWithoutNode:
		g.Fate, g.Host, g.DataLossS, g.Reason = api.FateStranded, "", nil, "its HA rules leave no node"
	case listed.HA == platform.HAGaveUp || c.members.IsHADisarmed:
		g.Fate, g.Host, g.DataLossS, g.Reason = api.FateStranded, "", nil, "HA does not recover it now"
	case g.Fate != api.FateStranded && g.Fate != api.FateHA:
		g.Fate, g.Host, g.DataLossS, g.Reason = api.FateHA, "", nil, "HA's choice is not known"
	}
}

// newLostReport returns the report of the roster, with the nodes that HA can choose now.
func (c *openCase) newLostReport(survivors []*packing.HostReport) *packing.HostReport {
	report := *c.report
	report.ID, report.Name, report.Zone = c.host.ID, c.host.Name, c.host.Zone

	for _, other := range survivors {
		if report.HA != nil && other.HA != nil && other.Platform == report.Platform {
			manager := *report.HA
			manager.Open, report.HA = other.HA.Open, &manager
		}
	}

	return &report
}

// listRemaining returns the guests of a roster that are not counted yet, and counts them. It adds to sent those that
// are on their way, and take capacity at their new nodes.
func (w *Watcher) listRemaining(
	c *openCase,
	isCounted map[planner.VMID]bool,
	sent map[planner.VMID]string,
) (remaining []packing.VM) {
	for _, vm := range c.report.VMs {
		i := slices.IndexFunc(c.Guests, func(g lostGuest) bool { return g.VM == string(vm.Need.VM) })
		if i < 0 || c.Guests[i].IsOff || vm.Arrives || isCounted[vm.Need.VM] {
			continue
		}

		g := &c.Guests[i]
		listed, isListed := c.findListed(vm.Reference)

		switch {
		case g.HasMoved && isListed && listed.HA != platform.HAGaveUp && c.members.Online[listed.Node]:
			sent[vm.Need.VM] = listed.Node
		case g.HasMoved || g.State == api.GuestRecovered:
			continue
		case isListed:
			applyListing(&vm, listed)
		}

		if isListed {
			w.applyPresentRules(&vm, g.Rules != nil && *g.Rules != listed.Rules)
		}

		isCounted[vm.Need.VM] = true
		remaining = append(remaining, vm)
	}

	return remaining
}

// applyListing corrects a guest of the roster by what the platform says of it now.
func applyListing(vm *packing.VM, listed platform.ListedGuest) {
	if !listed.IsContainer && listed.MemoryMiB > float64(vm.Need.Memory)+1 {
		vm.Need.Memory, vm.Need.Occupied = planner.MiB(listed.MemoryMiB), 0
	}

	switch {
	case listed.HA == platform.HAWithoutNode || listed.HA == platform.HAGaveUp:
		vm.Stays = "HA does not recover it"
	case listed.HA != platform.NotUnderHA: // HA removes a lock itself
	case listed.Lock != "":
		vm.HA, vm.Stays = nil, cmp.Or(vm.Stays, "it is locked ("+cluster.CleanText(listed.Lock, cluster.MaxName)+")")
	default:
		vm.HA = nil
	}
}

// applyPresentRules replaces those of the roster. A sign of Terraform only counts if the tags have changed, since the
// roster knows whether an operator has accepted an older one.
func (w *Watcher) applyPresentRules(vm *packing.VM, haveTagsChanged bool) {
	advisor := w.opts.Driver.Features().Restarts
	if advisor == nil {
		return
	}

	dom := advisor.ReadRules(vm.Reference, vm.Need.Name)
	vm.Need.Rules = rules.NewPolicy(&dom.Metadata).Rules
	vm.Need.Alias = cmp.Or(dom.Alias, vm.Need.Alias)

	if haveTagsChanged && dom.Terraform.FindHoldingSign() != "" {
		vm.IsHeldForTerraform = true
	}

	if problem := dom.Metadata.RulesProblem; problem != "" && vm.HA == nil {
		vm.Stays = cmp.Or(vm.Stays, "a rule is not understood: "+cluster.CleanText(problem, cluster.MaxText))
	}
}
