package failure

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

// outage is what this host has learned while another was unreachable. The journal stores it.
type outage struct {
	HostID planner.HostID `json:"host_id"`
	// Failure is the latest conclusion, without its guests.
	Failure api.HostFailure `json:"failure"`
	// RosterAt identifies the roster. A later one shows that the host has been back.
	RosterAt time.Time `json:"roster_at,omitzero"`
	IsFenced bool      `json:"fenced,omitempty"`
	// StatedAt is when an operator has stated that the host is powered off, and StatedOn on which host.
	StatedAt time.Time   `json:"stated_at,omitzero"`
	StatedOn string      `json:"stated_on,omitempty"`
	Guests   []lostGuest `json:"guests,omitempty"`
}

// lostGuest is a guest of the unreachable host. Its GuestFate has no Fate.
type lostGuest struct {
	api.GuestFate

	// IsOff is true if it was not running.
	IsOff bool `json:"off,omitempty"`
	// AwaitsFencing is true once HA was seen to have it started on the offline host.
	AwaitsFencing bool `json:"awaits_fencing,omitempty"`
	// HasMoved is true if the platform has it on another host.
	HasMoved bool `json:"moved,omitempty"`
	// Rules is the first platform.ListedGuest.Rules that was seen.
	Rules *string `json:"rules,omitempty"`
	// WasLost is true once it has run nowhere else while its host was known to have failed.
	WasLost bool `json:"lost,omitempty"`
	// IsAdopted is true once it is among this host's guests that are left off.
	IsAdopted bool `json:"adopted,omitempty"`
	// IsRecorded is true once it is among this host's migrations.
	IsRecorded bool `json:"recorded,omitempty"`
}

// evidence is what is known about one unreachable host now.
type evidence struct {
	host cluster.Host
	// report is from its roster; nil: there is none.
	report   *packing.HostReport
	rosterAt time.Time
	// members is nil unless the host's platform answers here, and has quorum. node is the host's name there.
	members *platform.Members
	node    string
	// withoutQuorum is set instead if the platform answers, but has no quorum.
	withoutQuorum *platform.Members
	// running has the hosts on which agents see guests run, by planner.VMID and by reference.
	running map[string]string
}

// setMembers takes the word of this host's platform if it has the unreachable host.
func (e *evidence) setMembers(members *platform.Members, ownPlatform string) {
	if members == nil || e.report != nil && e.report.Platform != ownPlatform {
		return
	}

	name := e.host.Name
	if e.report != nil {
		name = cmp.Or(e.report.Node, name)
	}

	for node := range members.Online {
		switch {
		case !names.SameHost(node, name):
		case members.HasQuorum:
			e.members, e.node = members, node
		default:
			e.withoutQuorum = members
		}
	}
}

func (e *evidence) isOnline() bool  { return e.members != nil && e.members.Online[e.node] }
func (e *evidence) isOffline() bool { return e.members != nil && !e.members.Online[e.node] }

func (e *evidence) listsGuests() bool { return e.members != nil && e.members.Guests != nil }

// findListed reports false if the platform does not list the guest, or lists none.
func (e *evidence) findListed(reference string) (platform.ListedGuest, bool) {
	if !e.listsGuests() {
		return platform.ListedGuest{}, false
	}

	listed, isListed := e.members.Guests[reference]

	return listed, isListed
}

// isOverBy reports whether the host has run since the outage began, although it is unreachable now.
func (o *outage) isOverBy(e *evidence) bool {
	hasNewRoster := !o.RosterAt.IsZero() && !o.RosterAt.Equal(e.rosterAt)
	return hasNewRoster || e.isOnline() && o.Failure.Cause.IsOfHost()
}

// update draws the conclusions from new evidence.
func (o *outage) update(e *evidence, now time.Time) {
	if o.RosterAt.IsZero() && e.report != nil {
		o.RosterAt = e.rosterAt
		o.addRoster(e)
	}

	if e.listsGuests() {
		o.addListed(e)
	}

	o.Failure.AreGuestsUnknown = e.report == nil && !e.listsGuests() && len(o.Guests) == 0
	o.updateCause(e, now)

	for i := range o.Guests {
		o.Guests[i].updateState(e, o.Failure.Cause)
	}

	slices.SortStableFunc(o.Guests, func(a, b lostGuest) int { return names.Compare(a.Name, b.Name) })
}

// findGuest returns the guest with a reference, or else with a name, and adds it if there is none.
func (o *outage) findGuest(reference, name string) (g *lostGuest, isNew bool) {
	i := slices.IndexFunc(o.Guests, func(g lostGuest) bool { return reference != "" && g.Reference == reference })
	if i < 0 {
		i = slices.IndexFunc(o.Guests, func(g lostGuest) bool {
			return g.Name == name && (g.Reference == "" || reference == "")
		})
	}

	if isNew = i < 0; isNew {
		i, o.Guests = len(o.Guests), append(o.Guests, lostGuest{})
		o.Guests[i].Name = cluster.CleanText(cmp.Or(name, reference), cluster.MaxName)
	}

	g = &o.Guests[i]
	g.Reference = cmp.Or(g.Reference, cluster.CleanText(reference, cluster.MaxName))

	return g, isNew
}

// addRoster leaves out a guest that was migrating to the host, and still runs on its source.
func (o *outage) addRoster(e *evidence) {
	report := e.report

	for i := range names.First(report.VMs, maxGuests) {
		vm := &report.VMs[i]
		if vm.Arrives && e.running[string(vm.Need.VM)] != "" {
			continue
		}

		g, _ := o.findGuest(vm.Reference, vm.Need.Name)
		g.VM = cluster.CleanText(string(vm.Need.VM), cluster.MaxName)
		g.Name = cluster.CleanText(vm.Need.Name, cluster.MaxName)
	}

	for _, name := range report.Containers {
		o.findGuest("", name)
	}

	for _, name := range report.ShutOff {
		if g, isNew := o.findGuest("", name); isNew {
			g.IsOff = true
		}
	}
}

// addListed lets the platform correct the roster, which is as old as the agent's last word.
func (o *outage) addListed(e *evidence) {
	for _, reference := range slices.Sorted(maps.Keys(e.members.Guests)) {
		listed := e.members.Guests[reference]
		if listed.Node != e.node || len(o.Guests) >= maxGuests {
			continue
		}

		g, _ := o.findGuest(reference, listed.Name)
		g.Rules = cmp.Or(g.Rules, &listed.Rules)

		if listed.State != "" {
			g.IsOff = listed.State == platform.ShutOff
		}
	}

	o.Guests = slices.DeleteFunc(o.Guests, func(g lostGuest) bool {
		listed, isListed := e.findListed(g.Reference)
		if !isListed { // it was deleted, or the platform's own entry stands for it
			return true
		}

		// A guest that leaves a running host has migrated, and one on another failed host is listed there.
		hasMigrated := e.isOnline() || g.State != api.GuestRecovered && !e.members.Online[listed.Node]

		return listed.Node != e.node && hasMigrated
	})

	for i := range o.Guests {
		o.noteFencing(&o.Guests[i], e)
	}
}

// noteFencing concludes from a running guest of HA that its host was fenced, and so that all its guests have stopped.
// That the guest is elsewhere proves nothing by itself: it may have migrated before.
func (o *outage) noteFencing(g *lostGuest, e *evidence) {
	listed, _ := e.findListed(g.Reference)
	g.HasMoved = listed.Node != e.node

	switch {
	case !e.isOffline():
		g.AwaitsFencing = false
	case g.HasMoved:
		o.IsFenced = o.IsFenced || g.AwaitsFencing && listed.HA != platform.NotUnderHA
	default:
		g.AwaitsFencing = listed.HA == platform.HAStarted && !e.members.IsHADisarmed
		o.IsFenced = o.IsFenced || listed.HA == platform.HAWithoutNode
	}
}

func (o *outage) updateCause(e *evidence, now time.Time) {
	f := &o.Failure
	if f.Cause == api.FailureAgentOnly && e.isOffline() {
		f.Since = now
	}

	switch {
	case !o.StatedAt.IsZero():
		f.Cause, f.Text = api.FailurePoweredOff, "it is powered off, as an operator has stated on "+o.StatedOn
	case o.IsFenced:
		f.Cause, f.Text = api.FailureFenced, "it is offline, and HA has fenced it"
	case e.isOffline():
		f.Cause, f.Text = api.FailureOffline, e.members.Manager+" calls it offline"
	case e.isOnline():
		f.Cause = api.FailureAgentOnly
		f.Text = "its agent is stopped or unreachable, but " + e.members.Manager + " calls the host online"
	case f.Cause != api.FailureOffline && e.withoutQuorum != nil:
		f.Cause = api.FailureUnknown
		f.Text = "it is unreachable, and " + e.withoutQuorum.Manager + " has lost its quorum"
	case f.Cause != api.FailureOffline:
		f.Cause = api.FailureUnknown
		f.Text = "its agent is stopped or unreachable, and it is not known whether the host runs"
	}
}

func (g *lostGuest) updateState(e *evidence, cause api.FailureCause) {
	listed, isListed := e.findListed(g.Reference)
	runsOn := cmp.Or(e.running[g.VM], e.running[g.Reference])
	wasRecovered := g.State == api.GuestRecovered
	g.Reason = ""

	if isListed && listed.Node == e.node {
		runsOn, wasRecovered = "", false
	} else if isListed {
		isSettled := listed.HA == platform.NotUnderHA || listed.HA == platform.HAStarted
		if isSettled && listed.State == platform.Running {
			runsOn = cmp.Or(runsOn, listed.Node)
		}

		g.Reason = "it has moved to " + listed.Node + ", but does not run there"
		wasRecovered = wasRecovered && listed.HA != platform.HAGaveUp
	}

	switch {
	case runsOn != "" || wasRecovered:
		g.State, g.Host, g.Reason = api.GuestRecovered, cmp.Or(runsOn, g.Host), ""
	case cause.IsProven():
		g.State, g.Host = api.GuestDown, ""
	default:
		g.State, g.Host = api.GuestUnknown, ""
	}

	g.WasLost = g.WasLost || g.State != api.GuestRecovered && cause.IsOfHost()
}

// describe returns the conclusions for the inventory.
func (o *outage) describe() *cluster.Failure {
	out := &cluster.Failure{HostFailure: o.Failure}
	out.Guests = []api.GuestFate{}

	for _, g := range o.Guests {
		if !g.IsOff && o.Failure.Cause != api.FailureAgentOnly {
			out.Guests = append(out.Guests, g.GuestFate)
		}

		if g.State != api.GuestRecovered && !g.HasMoved {
			out.Defined = append(out.Defined, g.Name)
		}
	}

	return out
}

// isIncident leaves out a stopped agent, and the reboot of an empty host.
func (o *outage) isIncident() bool {
	return o.Failure.Cause.IsOfHost() && slices.ContainsFunc(o.Guests, func(g lostGuest) bool { return !g.IsOff })
}
