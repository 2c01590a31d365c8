package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/internal/blocker"
	"headroom/internal/rulekind"
)

// Cause is why a VM migrates. Decisions and migration records store these words.
type Cause string

// The causes.
const (
	CauseManual     Cause = "manual"     // an operator migrates this VM
	CauseDrain      Cause = "drain"      // an operator empties the host
	CauseReturn     Cause = "return"     // the VM returns to the host that it left in a drain
	CauseSleep      Cause = "sleep"      // the host empties itself in order to power off
	CauseFollow     Cause = "follow"     // the VM follows another one of its affinity group
	CauseRule       Cause = "rule"       // a placement rule is violated
	CauseMemory     Cause = "memory"     // the host has allocated more memory than it may
	CauseContention Cause = "contention" // the host lacks a resource, or is forecast to
	CauseMakeRoom   Cause = "make-room"  // the VM frees capacity for one of an overloaded host, for N+1 or for a drain
	CauseSpace      Cause = "space"      // a local storage pool is nearly full, or fills up
	CausePreference Cause = "preference" // another host meets more of the VM's preferences
	CauseBalance    Cause = "balance"    // load balancing
)

// Restrictions says what can hold back the migrations of one cause. Hard rules, such as pins and
// CPU compatibility, apply to all causes.
type Restrictions struct {
	// Priority orders the migrations of one host; 1 goes first. Within a priority, the net gain decides.
	Priority int
	// Mode is true if the mode of the VM or its host must permit the migration.
	Mode bool
	// Pause, QuietHours and Cooldown are true if the migration waits until these have ended.
	Pause, QuietHours, Cooldown bool
	// Failover is true if the migration must not cost the cluster N+1.
	Failover bool
}

type causeRow struct {
	cause Cause
	Restrictions
}

// causeTable is printed in docs/concepts/planning.md.
var causeTable = []causeRow{
	{CauseManual, Restrictions{Priority: 1}},
	{CauseDrain, Restrictions{Priority: 2, Pause: true}},
	{CauseSleep, Restrictions{Priority: 2, Mode: true, Pause: true, QuietHours: true, Cooldown: true, Failover: true}},
	{CauseReturn, Restrictions{Priority: 3, Mode: true, Pause: true}},
	{CauseFollow, Restrictions{Priority: 4, Mode: true, Pause: true, QuietHours: true}},
	{CauseRule, Restrictions{Priority: 5, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CauseMemory, Restrictions{Priority: 6, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CauseContention, Restrictions{Priority: 6, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CauseMakeRoom, Restrictions{Priority: 6, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CauseSpace, Restrictions{Priority: 6, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CausePreference, Restrictions{Priority: 7, Mode: true, Pause: true, QuietHours: true, Cooldown: true, Failover: true}},
	{CauseBalance, Restrictions{Priority: 7, Mode: true, Pause: true, QuietHours: true, Cooldown: true, Failover: true}},
}

// Restrictions returns the restrictions of a cause. An unknown cause has the strictest ones.
func (c Cause) Restrictions() Restrictions {
	i := slices.IndexFunc(causeTable, func(row causeRow) bool { return row.cause == c })
	if i < 0 {
		i = len(causeTable) - 1
	}
	return causeTable[i].Restrictions
}

// IsOptional reports whether nobody waits for such a migration, so that the guards of load balancing apply.
func (c Cause) IsOptional() bool { return c == CauseBalance || c == CausePreference }

// HostRefusals lists the reasons why a host starts no migration for this cause now, of whichever VM.
func (c Cause) HostRefusals(now time.Time, h *Host, p *Policy) []Refusal {
	var out refusalList
	applies := c.Restrictions()
	if applies.Pause && h.Paused != "" {
		out = append(out, refuse(RefusePaused, "%s", h.Paused))
	}
	if until := c.QuietUntil(now, 0, p.FindQuietPeriods(now)); !until.IsZero() {
		out = append(out, refuseForQuietHours(until))
	}
	if c == CauseManual { // the operator judges the state of the cluster
		return out
	}
	if missing := h.missingData(); len(missing) > 0 && c != CauseDrain {
		out = append(out, refuse(RefuseMissingData, "missing data: %s", summariseMissing(missing)))
	}
	if !h.View.Stable {
		out = append(out, refuse(RefuseUnhealthy, "the cluster is not stable: %s", cmp.Or(h.View.Why, "no reason given")))
	}
	if h.HealthScore > 0 {
		out = append(out, refuse(RefuseUnhealthy, "this agent responds to its peers too slowly (health score %d, must be 0)", h.HealthScore))
	}
	return out
}

// drainCause returns the cause for which the host is being emptied; empty: it is not.
func (h *Host) drainCause() Cause {
	switch {
	case !h.Draining:
		return ""
	case h.Drain.IsAutomatic:
		return CauseSleep
	}
	return CauseDrain
}

// cause returns the cause of a candidate's migration, as far as it is known without a destination.
func (c *candidate) cause() Cause { return cmp.Or(c.duty, c.Evaluation.causeOfGain()) }

// cause returns the cause of the migration to this destination.
func (o *option) cause() Cause {
	if o.c.duty == "" && o.c.joinsCompanion(o.dst.Offer) {
		return CauseRule
	}
	return cmp.Or(o.c.duty, o.causeOfGain())
}

// causeOfGain returns the cause of a migration that is made for its gain.
func (e *Evaluation) causeOfGain() Cause {
	switch {
	case e.PreferenceGain > 0:
		return CausePreference
	case e.EvenGain > 0:
		return CauseBalance
	case e.SpaceGain > 0:
		return CauseSpace
	case e.MemoryGain > 0:
		return CauseMemory
	case e.RoomGain > 0:
		return CauseMakeRoom
	}
	return CauseContention
}

// Some VMs have to leave whatever that gains: all of a host that is being drained, those whose
// owner's rule is broken here, and those that must follow a VM that has left.

// followTime is how long the VMs of a group have to follow the first one. After that it goes
// back to them.
const followTime = time.Hour

// Follower is a VM that must stay with one that has left, and so goes to the same host.
type Follower struct {
	VM     VMID      `json:"vm"`
	Leader VMID      `json:"leader"`
	To     HostID    `json:"to"`
	Until  time.Time `json:"until"`
	// IsApproved is true if an operator has approved the migration of the group. The VM then follows in any mode.
	IsApproved bool `json:"is_approved,omitempty"`
	// CopiesDisks is true if that approval includes the local disks.
	CopiesDisks bool `json:"copies_disks,omitempty"`
	// EndsShortage is true if the group leaves because the host runs out of memory. No automatic ceiling then splits it.
	EndsShortage bool `json:"ends_shortage,omitempty"`
}

// isObsolete reports whether a follower has left the host, or the migration of its leader has failed.
func (h *Host) isObsolete(f Follower) bool {
	decidedAt := f.Until.Add(-followTime)
	hasFailed := func(m PastMigration) bool { return m.VM == f.Leader && !m.OK && !m.At.Before(decidedAt) }
	return h.indexOfVM(f.VM) < 0 || slices.ContainsFunc(h.Learned.Recent, hasFailed)
}

// groupVMs returns the places of the VMs that are not migrating, in groups that must stay on one
// host. A drain moves each alone: its plan keeps a group together where a host has room for it.
func (r *Round) groupVMs() (groups [][]int) {
	vms := r.h.VMs
	done, bound := make([]bool, len(vms)), false
	for i := range vms {
		done[i] = slices.Contains(r.h.Outgoing, vms[i].ID) || r.h.IsArriving(vms[i].ID)
		bound = bound || len(vms[i].listNamed(rulekind.Require)) > 0 && !r.h.Draining
	}
	for i := range vms {
		if done[i] {
			continue
		}
		group := []int{i}
		done[i] = true
		for k := 0; bound && k < len(group); k++ {
			for j := range vms {
				if a, b := &vms[group[k]], &vms[j]; !done[j] && a.asRuled().isBoundTo(b.asRuled(), rulekind.Require) {
					group, done[j] = append(group, j), true
				}
			}
		}
		groups = append(groups, group)
	}
	return groups
}

// assignDuty notes why a candidate has to leave, and where to.
func (r *Round) assignDuty(c *candidate) {
	if r.h.Draining {
		c.duty = r.h.drainCause()
		r.assignStep(c)
		return
	}
	if r.Decision.Repair != "" {
		c.duty = CauseMakeRoom
		return
	}
	for _, vm := range c.vms {
		if i := slices.IndexFunc(r.State.Followers, func(f Follower) bool { return f.VM == vm.ID }); i >= 0 {
			if f := r.State.Followers[i]; r.h.indexOfVM(f.Leader) < 0 {
				c.duty, c.to = CauseFollow, f.To
				c.followsApproved = f.IsApproved
				c.needsConsent = f.CopiesDisks
				c.followsShortage = f.EndsShortage
				return
			}
		}
	}
	for _, vm := range c.vms {
		if why := r.whyMisplaced(vm); why != "" {
			c.duty, c.violation = CauseRule, why
			return
		}
	}
	c.apart = r.whyApart(c.vms[0])
}

// describeDuty says why a candidate has to leave; empty: it need not.
func (r *Round) describeDuty(c *candidate) string {
	switch c.duty {
	case CauseDrain:
		return "this host is being drained, and " + c.vms[0].displayName() + " leaves next"
	case CauseSleep:
		return "this host is being emptied to power off, and " + c.vms[0].displayName() + " leaves next"
	case CauseFollow:
		return c.vms[0].displayName() + " must stay with a VM that has moved to " + r.hostName(c.to)
	case CauseMakeRoom:
		return r.Decision.Repair.Describe()
	case CauseRule:
		return "a rule is broken: " + c.violation
	}
	return ""
}

// whyMisplaced says which rule forbids the VM to run on this host; empty: none does.
func (s *source) whyMisplaced(vm *VM) string {
	// A pin to the present host holds wherever the VM is.
	if refusals := hostRuleRefusals(unlessDefault(vm.Policy.Pin, PinHere), vm.Policy.Hosts, s.h.location()); len(refusals) > 0 {
		return vm.displayName() + " " + refusals[len(refusals)-1].Text
	}
	if vm.IsForcedGuest(s.h.ID) && vm.Home.IsClosed { // its anti-affinity is suspended
		return ""
	}
	if vm.ZoneRival != "" {
		return fmt.Sprintf("%s must not share a zone with %s", vm.displayName(), vm.ZoneRival)
	}
	own := vm.asRuled()
	for i := range s.h.VMs {
		other := &s.h.VMs[i]
		if other.IsForcedGuest(s.h.ID) && !vm.IsForcedGuest(s.h.ID) { // it is for that VM to leave
			continue
		}
		if own.lists.Count()+other.Policy.RuleLists().Count() == 0 || other.ID == vm.ID || slices.Contains(s.h.Outgoing, other.ID) {
			continue
		}
		if own.isBoundTo(other.asRuled(), rulekind.Forbid) {
			return fmt.Sprintf("%s must not share a host with %s", vm.displayName(), other.displayName())
		}
	}
	return ""
}

// whyApart says which VMs the VM must stay with, if none of them is here; empty: it need not look
// for them. After its own move it waits for them to follow.
func (s *source) whyApart(vm *VM) string {
	names := vm.listNamed(rulekind.Require)
	if len(names) == 0 || len(s.h.residentsNamed(names)) > 0 || s.now.Sub(vm.History.LastMoved) < followTime {
		return ""
	}
	return fmt.Sprintf("%s must stay with %s, which does not run here", vm.displayName(), strings.Join(names, " and "))
}

// listBrokenRules lists the rules that do not hold on this host.
func (s *source) listBrokenRules() (out []string) {
	for i := range s.h.VMs {
		vm := &s.h.VMs[i]
		if v := &vm.Policy; v.Pin == "" && len(v.Hosts)+len(vm.listNamed(rulekind.Forbid))+len(vm.listNamed(rulekind.Require)) == 0 {
			continue
		}
		if why := cmp.Or(s.whyMisplaced(vm), s.whyApart(vm)); why != "" {
			out = append(out, why)
		}
	}
	return out
}

// countCompanions counts the VMs of the host that a VM must stay with, and that will not come to
// it instead. Of two VMs that name each other, the one with the greater ID moves.
func (h *Host) countCompanions(need *Need) (n int) {
	required := need.listNamed(rulekind.Require)
	for i := 0; len(required) > 0 && i < len(h.VMs); i++ {
		vm := &h.VMs[i]
		comes := listContainsVM(vm.listNamed(rulekind.Require), need.ruleNames()) && vm.ID > need.VM && !need.Drain &&
			vm.Policy.Pin == "" && len(vm.FindBlockers(blocker.Optional)) == 0
		n += boolToInt(listContainsVM(required, vm.ruleNames()) && !comes && !slices.Contains(h.Outgoing, vm.ID))
	}
	return n
}
