package sites

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/planner"
)

// Fault is a kind of broken invariant.
type Fault string

// The faults.
const (
	BrokenPreview Fault = "broken preview" // the dry run or place said yes, nothing changed, and the deed failed
	Contradiction Fault = "contradiction"  // two answers differ, and neither says why
	RuleBroken    Fault = "rule broken"    // also by a host with more memory allocated than it has
	MissedFit     Fault = "missed fit"     // an answer is no, and the exhaustive search finds a packing
	NotHome       Fault = "not home"       // a VM has not returned
	WrongReason   Fault = "wrong reason"   // a VM that stays, or a silent host, is not named, or with a false reason
	Restless      Fault = "restless"       // VMs move on after all is over
)

// Finding is one broken invariant.
type Finding struct {
	Fault Fault
	Text  string
	// Before has the last migrations until then. Agents run side by side, so a seed may not fail in the same way again.
	Before string
}

// Result is what came of a scenario.
type Result struct {
	Findings []Finding
	// Previews counts the deeds that were compared with their preview, and Packable the questions for
	// which the exhaustive search has found a packing.
	Previews, Packable int
	// Replanned counts the drains that differed from their dry run after a migration against contention.
	Replanned int
	// RoundMigrations counts the moves while each host was drained and returned in turn, and RoundVMs the VMs that could leave then.
	RoundMigrations, RoundVMs int
	// OptionalMigrations counts the migrations for load balancing or packing that were judged.
	OptionalMigrations int
	// Comparisons counts the answers that were checked for a Disagreement.
	Comparisons int
	// NominalFailoverLosses counts the approvals in an overloaded cluster after which only cores are lacking for N+1.
	NominalFailoverLosses int
}

// Count returns the number of findings of a kind.
func (r *Result) Count(f Fault) (n int) {
	for _, finding := range r.Findings {
		if finding.Fault == f {
			n++
		}
	}
	return n
}

// judge holds a site to the invariants.
type judge struct {
	*Site
	Result
	step Action // that is being played
	// mayPart has the VMs of which a dry run has said that their affinity or anti-affinity would not hold.
	mayPart map[string]bool
	// movesDisks is true while VMs with local disks may be away.
	movesDisks bool
	// previewedAt is the time of the latest dry run that a drain is compared with.
	previewedAt time.Time
	// deleted has the runners that no longer exist.
	deleted []string
}

func (j *judge) report(f Fault, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if !slices.ContainsFunc(j.Findings, func(known Finding) bool { return known.Fault == f && known.Text == text }) {
		j.Findings = append(j.Findings, Finding{f, text, j.describeLastMigrations()})
	}
}

func (j *judge) describeLastMigrations() string {
	const shown = 24
	all := j.ListMigrations()
	text := fmt.Sprintf("\t%s in step %q: %s\n", time.Now().Format(time.TimeOnly), j.step, j.DescribeLayout())
	for _, m := range all[max(0, len(all)-shown):] {
		text += fmt.Sprintf("\t%s %s from %s to %s for %s, %s: %s\n", m.Started.Local().Format(time.TimeOnly), m.VMName, m.From, m.To,
			m.Purpose, cmp.Or(m.Outcome, m.Phase), cmp.Or(m.Reason, m.Why, m.Cause))
	}
	return text
}

// formatJSON returns an answer as the socket gave it.
func formatJSON[T any](answer T) string {
	text, _ := json.Marshal(answer) // it was read from JSON
	return string(text)
}

// checkRules checks what must hold at every moment.
func (j *judge) checkRules() {
	if j.World.CountPoolOverflows() > 0 {
		j.report(RuleBroken, "a copy has filled a storage pool")
	}
	bins := j.listBins()
	for _, b := range bins {
		if gib, _ := b.sumUse(); gib > b.GiB {
			j.report(RuleBroken, "%s has more memory allocated than it has", b.Name)
		}
		for _, vm := range b.vms {
			if why := vm.whyForbidden(b.Host); why != "" {
				j.report(RuleBroken, "%s", why)
			}
			if antiAffineVM := findAntiAffineVM(bins, vm, b); antiAffineVM != "" && !j.mayPart[vm.Name] && !j.mayPart[antiAffineVM] {
				j.report(RuleBroken, "%s must run apart from %s", min(vm.Name, antiAffineVM), max(vm.Name, antiAffineVM))
			}
			isBound := vm.IsPinned || vm.HasLocalDisk && !j.movesDisks
			if isBound && !slices.ContainsFunc(b.VMs, func(own VMSpec) bool { return own.Name == vm.Name }) {
				j.report(RuleBroken, "%s has left its host", vm.Name)
			}
		}
	}
}

// checkAffinity checks what must hold once the VMs have come to rest: of a group one leaves after the other.
func (j *judge) checkAffinity() {
	for name, vm := range j.vms {
		here, there := j.Where(name), j.Where(vm.With)
		if here != "" && there != "" && here != there && !j.mayPart[name] && !j.mayPart[vm.With] {
			j.report(RuleBroken, "%s must stay with %s", name, vm.With)
		}
	}
}

// The shares of the cores up to which the search fills a host. They leave room for the error of a forecast.
const (
	drainShare = 0.8
	lossShare  = 0.95
)

// checkFit compares an answer with the exhaustive search.
func (j *judge) checkFit(question string, fits bool, vms []VMSpec, bins []*bin, coreShare float64) {
	if len(vms) == 0 || len(vms) > searchLimit || !canPack(vms, bins, coreShare) {
		return
	}
	if j.Packable++; !fits {
		j.report(MissedFit, "%s says no, and there is a packing: %s", question, j.DescribeLayout())
	}
}

// checkDryRun checks the dry run of a host while some others are drained.
func (j *judge) checkDryRun(h *Host, plan *api.DrainPlan, drained ...*Host) {
	vms, fits := h.ListVMs(), true
	for _, vm := range vms {
		i := slices.IndexFunc(plan.Moves, func(m api.DrainMove) bool { return m.Name == vm.Name })
		if i < 0 {
			j.report(WrongReason, "the dry run of %s leaves out %s", h.Name, vm.Name)
			continue
		}
		m := plan.Moves[i]
		isTrue := vm.IsPinned && strings.Contains(m.Reason, "pinned") || vm.HasLocalDisk && strings.Contains(m.Reason, "disk")
		if vm.mayLeave() {
			fits = fits && m.To != ""
			isTrue = (m.To == "") == (m.Reason != "") && !strings.Contains(m.Reason, "pinned")
		}
		if !isTrue {
			j.report(WrongReason, "the dry run of %s says %s of %+v", h.Name, formatJSON(m), vm)
		}
	}
	leaving := slices.DeleteFunc(vms, func(vm VMSpec) bool { return !vm.mayLeave() })
	if !slices.ContainsFunc(drained, func(o *Host) bool { return len(o.ListVMs()) > 0 }) { // else their VMs come first
		j.checkFit(fmt.Sprintf("the dry run of %s (%s)", h.Name, formatJSON(plan.Moves)), fits, leaving, j.listBins(append(drained, h)...), drainShare)
	}
}

// checkAnswers asks each host for the capacity and for its dry run.
func (j *judge) checkAnswers() {
	first := Ask[api.Capacity](j.Hosts[0], "GET /capacity", nil)
	j.checkSurplus(first.Surplus)
	for _, h := range j.Hosts {
		loss, plan := h.AskLoss(), h.AskDryRun("")
		if other := findLoss(first, h.Name); other.Fits != loss.Fits {
			j.report(Contradiction, "about the loss of %s, %s says %s, and it says itself %s", h.Name, j.Hosts[0].Name, formatJSON(other), formatJSON(loss))
		}
		if loss.Drain == nil || loss.Drain.Empties != plan.Fits || loss.Fits != plan.Fits && len(loss.ExplainDrain()) == 0 {
			j.report(Contradiction, "about %s, capacity says %s, and the dry run %s", h.Name, formatJSON(loss), formatJSON(plan.Moves))
		}
		j.checkDryRun(h, &plan)
		if vms := h.ListVMs(); !slices.ContainsFunc(vms, func(vm VMSpec) bool { return !vm.mayLeave() }) {
			j.checkFit("capacity without "+h.Name, loss.Fits, vms, j.listBins(h), lossShare)
		}
	}
}

// checkSurplus checks that the VMs of the hosts that could be off have places, also when one more host is lost.
func (j *judge) checkSurplus(s *api.Surplus) {
	if s == nil || len(s.Always)+len(s.Unconfirmed) == 0 {
		return
	}
	spare := slices.Concat(s.Always, s.Unconfirmed)
	var off []*Host
	var vms []VMSpec
	for _, name := range spare {
		h := j.FindHost(name)
		off, vms = append(off, h), append(vms, h.ListVMs()...)
		if h.ReservedGiB > 0 || slices.ContainsFunc(h.ListVMs(), func(vm VMSpec) bool { return !vm.mayLeave() }) {
			j.report(Contradiction, "capacity says that %s could be off, and it cannot be emptied", name)
		}
	}
	for _, lost := range j.listBins(off...) {
		others := j.listBins(lost.Host)
		isBound := func(vm VMSpec) bool {
			return !vm.mayLeave() || !slices.ContainsFunc(others,
				func(b *bin) bool { return vm.whyForbidden(b.Host) == "" && findAntiAffineVM(others, vm, b) == "" })
		}
		if slices.ContainsFunc(lost.vms, isBound) {
			lost.vms = nil // which others it holds back is not known here
		}
		all := slices.Concat(vms, lost.vms)
		if len(all) <= searchLimit && !canPack(all, j.listBins(append(off, lost.Host)...), 1) {
			j.report(Contradiction, "capacity says that %v could be off, and then %s cannot be lost: %s", spare, lost.Name, j.DescribeLayout())
		}
	}
}

// noteReplanning reports whether a drain differs from its dry run, and another host has migrated a VM against contention
// since. That changes the free capacity, so the drain may choose other destinations and move more VMs, but no fewer.
func (j *judge) noteReplanning(h *Host, plan *api.DrainPlan) bool {
	differs := func(m api.DrainMove) bool { return j.Locate(m.Name) != cmp.Or(m.To, h.Name) }
	isRelief := func(m api.Migration) bool {
		return planner.Cause(m.Purpose) == planner.CauseContention && !m.Started.Before(j.previewedAt)
	}
	if !slices.ContainsFunc(plan.Moves, differs) || !slices.ContainsFunc(j.ListSuccessfulMigrations(), isRelief) {
		return false
	}
	j.Replanned++
	return true
}

// checkDrained compares a drain that has come to rest with its dry run. With isExact each VM must be where that said.
func (j *judge) checkDrained(h *Host, plan *api.DrainPlan, isExact bool) {
	j.Previews++
	state := Ask[api.Drain](h, "GET /drain", nil)
	isExact = isExact && !j.noteReplanning(h, plan)
	for _, m := range plan.Moves {
		if at := j.Locate(m.Name); m.To != "" && (at == h.Name || isExact && at != m.To) {
			j.report(BrokenPreview, "the dry run of %s sent %s to %s; it runs on %s, and the drain says %q and has logged %q",
				h.Name, m.Name, m.To, at, state.Note, h.log.findLines(changedDestination))
			break
		}
	}
	left := h.ListVMs()
	if state.Done() != (len(left) == 0) {
		j.report(Contradiction, "%s has %d VMs, and says %s", h.Name, len(left), formatJSON(state))
	}
	if len(left) > 0 && !slices.ContainsFunc(left, func(vm VMSpec) bool { return strings.Contains(state.Note, vm.Name) }) {
		j.report(WrongReason, "the drain of %s names no VM that stays: %q", h.Name, state.Note)
	}
	j.checkAffinity()
}
