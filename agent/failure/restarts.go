package failure

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/internal/names"
	"headroom/planner/packing"
)

const (
	// commandLifetime is how long the capacity and the statement behind a command count as current.
	commandLifetime = 15 * time.Minute
	// slotLifetime also covers the start of a guest whose command is run at the last moment.
	slotLifetime = commandLifetime + 2*time.Minute
	// holdTimeout is for all slots of one statement.
	holdTimeout = 20 * time.Second
	// haPatience is how long after a failure the commands wait for HA, which usually takes two minutes.
	haPatience = 10 * time.Minute
)

// StatePoweredOff lets the guests of a host count as down until it returns, and says how to start them elsewhere.
// Only this answer has commands, so none rests on an earlier statement or on the word of another host.
func (w *Watcher) StatePoweredOff(ctx context.Context, s api.PowerOffStatement) (api.RestartPlan, error) {
	release, err := w.checking.Acquire(ctx)
	if err != nil {
		return api.RestartPlan{}, err
	}
	defer release()

	w.opts.Driver.ForgetDomains()
	_, _ = w.opts.Driver.HostInfo(ctx) // after an error, the platform's word is missing, and no command is printed
	w.opts.RefreshInventory()          // the operator may just have restored the quorum, without which this host has no capacity
	w.testimony = testimony{}
	w.checkHosts(ctx)

	c, err := w.findCase(s.Host)
	if err != nil {
		return api.RestartPlan{}, err
	}

	c.StatedAt, c.StatedOn = time.Now().UTC(), w.opts.Name
	c.update(&c.evidence, c.StatedAt)
	w.publishCases()
	w.saveState()

	reports, err := w.newSurvey(ctx)
	if err != nil {
		return api.RestartPlan{}, err
	}

	fates := w.predictFates(ctx, reports, packing.FailedHosts{First: c.HostID, MayShare: s.Force})
	plan := api.RestartPlan{Failure: w.addFates(c, fates), Commands: []string{}}

	isDown := func(g api.GuestFate) bool { return g.State == api.GuestDown }
	// Without a quorum there is only the roster, which lacks a guest that has just started.
	mayHaveGuestsDown := slices.ContainsFunc(plan.Failure.Guests, isDown) || c.withoutQuorum != nil
	if w.opts.Driver.Features().Restarts == nil || !mayHaveGuestsDown {
		return plan, nil
	}

	if why := c.whyUnconfirmed(); why != "" {
		plan.Notes = []string{"No commands are printed: " + why}
		return plan, nil
	}

	w.addCommands(ctx, &plan, c, s, fates)
	plan.Notes = append(plan.Notes, w.adviseOnLocks(c, plan.Failure.Guests)...)

	if !s.Force {
		plan.Notes = append(plan.Notes, w.adviseOnForce(ctx, reports, c, plan.Failure.Guests)...)
	}

	return plan, nil
}

// adviseOnForce names the guests that only anti-affinity keeps down.
func (w *Watcher) adviseOnForce(
	ctx context.Context,
	reports capacity.Reports,
	c *openCase,
	guests []api.GuestFate,
) (notes []string) {
	isStranded := func(g api.GuestFate) bool { return g.Fate == api.FateStranded }
	if !slices.ContainsFunc(guests, isStranded) {
		return nil
	}

	forcedFates := w.predictFates(ctx, reports, packing.FailedHosts{First: c.HostID, MayShare: true})

	var freed []string

	for _, forced := range w.addFates(c, forcedFates).Guests {
		wasStranded := func(g api.GuestFate) bool { return g.VM == forced.VM && isStranded(g) }
		if awaitsOperator(forced) && slices.ContainsFunc(guests, wasStranded) {
			freed = append(freed, forced.Name)
		}
	}

	if len(freed) == 0 {
		return nil
	}

	return []string{"To restart " + names.ListFew(freed) + " against anti-affinity, add --force."}
}

// findCase refuses a statement that the evidence contradicts.
func (w *Watcher) findCase(name string) (*openCase, error) {
	hosts := w.opts.Hosts.List()

	h, isKnown := cluster.Find(hosts, name)
	if !isKnown {
		return nil, fmt.Errorf("host %.80q: %w; `headroom members` lists the hosts", name, api.ErrNotFound)
	}

	switch c := w.cases[h.ID]; {
	case h.CanAnswer():
		return nil, fmt.Errorf("%w: %s is not powered off: its agent answers", api.ErrConflict, h.Name)
	case c == nil:
		return nil, fmt.Errorf("%w: %s has not failed: %v", api.ErrConflict, h.Name, cluster.ExplainAbsence(h))
	case c.isOnline():
		const text = "%w: %s is not powered off: %s calls it online; if you have just cut its power, try again"
		return nil, fmt.Errorf(text, api.ErrConflict, h.Name, c.members.Manager)
	default:
		return c, nil
	}
}

// whyUnconfirmed continues a sentence; empty: the platform confirms that the host is offline.
func (c *openCase) whyUnconfirmed() string {
	switch m := c.withoutQuorum; {
	case m != nil:
		return m.Manager + " has lost its quorum, and no guest can start without it. " + m.QuorumRemedy +
			" Then repeat this statement."
	case !c.isOffline() || !c.listsGuests():
		return "the platform does not confirm that the host is offline; see `headroom doctor`."
	}

	return ""
}

func (w *Watcher) addCommands(
	ctx context.Context,
	plan *api.RestartPlan,
	c *openCase,
	s api.PowerOffStatement,
	fates []packing.Fate,
) {
	if !slices.ContainsFunc(plan.Failure.Guests, awaitsOperator) {
		return
	}

	if awaited := w.listAwaited(c.members); len(awaited) > 0 {
		plan.Notes = []string{"No commands are printed: HA has yet to recover " + names.ListFew(awaited) +
			"; run this command again in a minute."}

		return
	}

	consented, notes := checkConsents(plan.Failure.Guests, s)
	held, refusals := w.holdDestinations(ctx, c, consented, fates, s.Force)
	plan.Notes = append(notes, refusals...)

	if len(held) == 0 {
		return
	}

	advisor := w.opts.Driver.Features().Restarts
	restarts := platform.Restarts{
		FailedNode: c.node,
		StatedAt:   c.StatedAt,
		ValidUntil: c.StatedAt.Add(commandLifetime),
		Guests:     held,
	}

	described, err := advisor.DescribeRestarts(restarts)
	if err == nil {
		plan.Commands, err = described.FormatScript()
	}

	if err != nil {
		plan.Commands, plan.Notes = []string{}, append(plan.Notes, "No commands are printed: "+err.Error()+".")
		return
	}

	plan.Restarts, plan.ValidUntil = described, restarts.ValidUntil

	for _, g := range held {
		if advice := advisor.AdviseOnMedia(c.node, g); advice != "" {
			plan.Notes = append(plan.Notes, advice)
		}
	}
}

func awaitsOperator(g api.GuestFate) bool { return g.Fate == api.FateOperator }

// checkConsents returns the guests that may get a command, and what the others need.
func checkConsents(guests []api.GuestFate, s api.PowerOffStatement) (consented []api.GuestFate, notes []string) {
	var replicated, held []string

	for _, g := range guests {
		if !awaitsOperator(g) {
			continue
		}

		lacksDataConsent := g.DataLossS != nil && !s.AcceptsDataLoss
		if lacksDataConsent {
			replicated = append(replicated, g.Name)
		}

		if g.IsHeldForTerraform && !s.AcceptsTerraform {
			held = append(held, g.Name)
		} else if !lacksDataConsent {
			consented = append(consented, g)
		}
	}

	return consented, describeConsents(replicated, held)
}

// holdDestinations reserves a slot for each guest, so that nothing takes its place while its command is valid.
// A guest without a slot gets no command.
func (w *Watcher) holdDestinations(
	ctx context.Context,
	c *openCase,
	guests []api.GuestFate,
	fates []packing.Fate,
	mayShare bool,
) (held []platform.Restart, notes []string) {
	ctx, cancel := context.WithTimeout(ctx, holdTimeout)
	defer cancel()

	request := capacity.RestartRequest{HostID: c.HostID, HostName: c.Failure.Host, All: fates, Lasts: slotLifetime}
	request.MayShare = mayShare

	for _, g := range guests {
		request.Fates = append(request.Fates, fates[findFate(fates, g)])
	}

	refusals := w.opts.Reservations.HoldRestarts(ctx, request)
	refused := map[string][]string{}

	for i, g := range guests {
		fate := request.Fates[i]

		if err := refusals[fate.VM.Need.VM]; err != nil {
			why := g.Host + " has not reserved the capacity: " + cluster.CleanText(err.Error(), cluster.MaxText)
			refused[why] = append(refused[why], g.Name)

			continue
		}

		held = append(held, platform.Restart{
			Reference: g.Reference,
			Name:      g.Name,
			Node:      fate.To.FindNode(),
			Volumes:   fate.VM.Volumes,
		})
	}

	for _, why := range slices.Sorted(maps.Keys(refused)) {
		notes = append(notes, "No command is printed for "+names.ListFew(refused[why])+", because "+why+
			". Start the other guests, and repeat this statement.")
	}

	return held, notes
}

// listAwaited names the guests that HA has yet to recover from any node. HA goes first, because it ignores the slots,
// and each guest that an operator starts would change where it sends its own.
func (w *Watcher) listAwaited(members *platform.Members) (awaited []string) {
	if members.IsHADisarmed {
		return nil
	}

	isOverdue := map[string]bool{}
	for _, c := range w.cases {
		isOverdue[c.node] = time.Since(c.offlineSince) >= haPatience
	}

	for reference, g := range members.Guests {
		isDue := g.HA == platform.HAStarted || g.HA == platform.HABusy
		if isOnline, isNode := members.Online[g.Node]; isDue && isNode && !isOnline && !isOverdue[g.Node] {
			awaited = append(awaited, cluster.CleanText(cmp.Or(g.Name, reference), cluster.MaxName))
		}
	}

	slices.SortFunc(awaited, names.Compare)

	return awaited
}

// adviseOnLocks leaves out the guests of HA, which removes their locks itself.
func (w *Watcher) adviseOnLocks(c *openCase, guests []api.GuestFate) (notes []string) {
	for _, g := range guests {
		listed, _ := c.findListed(g.Reference)
		if listed.Lock == "" || listed.Node != c.node || listed.HA != platform.NotUnderHA {
			continue
		}

		locked := platform.Restart{Reference: g.Reference, Name: g.Name}
		if advice := w.opts.Driver.Features().Restarts.AdviseOnLock(c.node, locked, listed.Lock); advice != "" {
			notes = append(notes, advice)
		}
	}

	return notes
}

func describeConsents(replicated, held []string) (notes []string) {
	if len(replicated) > 0 {
		notes = append(notes, "A start from a replica loses the latest data for good. To get the commands for "+
			names.ListFew(replicated)+", add --accept-data-loss.")
	}

	if len(held) > 0 {
		notes = append(notes, "Terraform may destroy a guest that it finds on another node. To get the commands for "+
			names.ListFew(held)+", prepare their resources first, and add --accept-terraform.")
	}

	return notes
}
