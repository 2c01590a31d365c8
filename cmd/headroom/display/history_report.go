package display

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

const (
	// negligibleWait is the CPU wait that is not worth a claim, in core-seconds.
	negligibleWait = 60
	// shortestVerdict is how long a cluster must have been measured to say that there is nothing to gain.
	shortestVerdict = 12 * time.Hour
)

// Report is an api.ClusterReport in words.
type Report struct {
	Title string
	Overview
	Tables []Table
	// Notes say what the tables leave out.
	Notes []string
	// Findings and Limits change no decision: further details, and the assumptions.
	Findings, Limits []string
}

// totals are the sums over the hosts that answered.
type totals struct {
	longestMeasuredS float64
	contention       float64
	avoidable        float64 // by following the advice
	moved, advised   int
	isIncomplete     bool
}

func sumHosts(hosts []api.HostReport) (t totals) {
	for _, h := range hosts {
		if h.Report == nil {
			t.isIncomplete = true
			continue
		}
		t.longestMeasuredS = max(t.longestMeasuredS, h.Report.MeasuredS)
		t.contention += h.Report.ContentionCS
		t.avoidable += h.Report.Advised.AvoidedCS
		t.moved += h.Report.Moved.Moves - h.Report.Moved.Failed
		t.advised += h.Report.Advised.Moves
	}
	return t
}

// NewReport describes a report, with the runway, if any, in place of the memory trend. Each list of VMs has at most so many rows.
func NewReport(r *api.ClusterReport, capacity *api.Capacity, rows int) Report {
	a, sums := cmp.Or(r.Assessment, &api.Assessment{}), sumHosts(r.Hosts)
	out := Report{Title: formatTitle(r, a), Overview: describeState(capacity, nil)}
	out.setRisks(verdict.JudgeRisks(capacity, r), riskWriter{problems: r.Problems, report: r})
	out.addBenefit(a, sums, r.At)

	waited, slowed, _ := a.ListGuests()
	for _, h := range r.Hosts {
		out.addHost(&h)
	}

	out.Tables = append([]Table{tabulateHosts(r, a, capacity)}, out.addPlan(a)...)
	out.addActivity(a)
	out.addSizes(a)
	out.addGrowth(capacity.Runway, a.Trend)
	out.addLimit("Time lost to memory and network is an estimate.")
	out.addLimit("Unless the platform counts it as used, a suggested memory size leaves no extra space for the guest's page cache.")

	out.addRecoveryTables(capacity, rows)
	out.addTables(rows, TabulateRecord(capacity.PastWeeks))
	out.addTables(rows, TabulateFailureIncidents(a.Failures), tabulateReportedIncidents(a.Incidents, true))
	out.addTables(rows, tabulateAdvice(listOtherAdvice(a)), TabulateMigrations(a.Migrations, GapsInVerdict), tabulateSlowed(slowed), tabulateWaits(waited))
	out.addTables(rows, tabulateSizes(a, "90 days")...)
	out.labelGuests(r.Guests)
	return out
}

func (r *Report) labelGuests(guests []api.NumberedGuest) {
	ids := IndexVMIDs(guests)
	for i, t := range r.Tables {
		r.Tables[i] = ids.LabelTable(t)
	}
}

func formatTitle(r *api.ClusterReport, a *api.Assessment) string {
	name := r.Name
	if slices.ContainsFunc(a.Balance, func(h api.HostBalance) bool { return h.IsSimulated }) {
		name += " (simulated hosts)"
	}
	return fmt.Sprintf("Cluster %s, %s", name, Period(r.From, r.At))
}

func (r *Report) addTables(rows int, tables ...Table) {
	for _, t := range tables {
		t.limitRows(rows)
		if len(t.Rows) > 0 {
			r.Tables = append(r.Tables, t)
		}
	}
}

func (r *Report) addGain(format string, args ...any) {
	r.Benefit = append(r.Benefit, fmt.Sprintf(format, args...))
}

func (r *Report) addFinding(format string, args ...any) {
	r.Findings = append(r.Findings, fmt.Sprintf(format, args...))
}

func (r *Report) addLimit(format string, args ...any) {
	r.Limits = append(r.Limits, fmt.Sprintf(format, args...))
}

// IsClear reports whether the difference between two estimates of CPU wait stands out from their error.
func IsClear(b *api.Benefit) bool {
	return b != nil && max(b.SavedCS, -b.SavedCS) >= max(negligibleWait, 0.02*b.WithoutCS)
}

func (r *Report) addBenefit(a *api.Assessment, sums totals, now time.Time) {
	saved := cmp.Or(a.Benefit, &api.Benefit{}).SavedCS
	isClear := IsClear(a.Benefit)
	r.addOverloads("headroom's migrations prevented", a.Benefit)
	r.addOverloads("The placement of headroom's plan would have prevented", a.PlanBenefit)
	switch {
	case isClear && saved > 0:
		r.addGain("headroom's migrations saved an estimated %s of CPU wait.", CoreTime(saved))
	case isClear:
		r.addGain("headroom's migrations added an estimated %s of CPU wait.", CoreTime(-saved))
	}
	hasOtherEffect := r.addSavedTime("headroom's migrations", a.Benefit)
	r.addAvoidableWait(a.PlanBenefit, sums)
	r.addAdviceBenefit(a, sums)
	if r.addSavedTime("The placement of headroom's plan would have", a.PlanBenefit) || hasOtherEffect {
		r.addLimit("The benefit for memory, disk and network is the lost time of all VMs together, and can be several times too low. " +
			"It omits bursts, and a shortage that another placement would cause on only one of a host's disks or uplinks.")
	}
	isEarly := a.Benefit != nil && len(a.Migrations) > 0 && now.Sub(a.Migrations[len(a.Migrations)-1].Ended) < time.Hour
	r.addContention(sums, !isClear && !isEarly && (a.Benefit != nil || sums.moved == 0))
	switch {
	case a.Benefit != nil:
		if !isClear && isEarly && !hasOtherEffect {
			r.addGain("It is too early to estimate the benefit of the migrations.")
		} else if !isClear && !isEarly && sums.contention >= negligibleWait {
			r.addGain("The migrations have made no measurable difference to that so far.")
		}
		r.addLimit("The benefit assumes that without headroom each VM would have had the same demand, and would have stayed where it was " +
			"at the start of the period or where an operator put it. It uses today's host sizes, and omits the cost of the copies.")
	case sums.moved > 0:
		r.addLimit("The benefit is not estimated, because that needs the history of every host that took part in a migration.")
	}
}

func (r *Report) addOverloads(subject string, benefit *api.Benefit) {
	prevented := describeOverloads(cmp.Or(benefit, &api.Benefit{}).Overloads)
	if prevented != "" {
		r.addGain("%s an estimated %s.", subject, prevented)
	}
}

// addSavedTime reports whether a placement makes a clear difference for memory, disk or network.
func (r *Report) addSavedTime(subject string, benefit *api.Benefit) (isClear bool) {
	add := func(resource api.Resource, seconds float64) {
		verb := "saved"
		if seconds < 0 {
			verb, seconds = "cost", -seconds
		}
		if seconds >= negligibleWait {
			r.addGain("%s %s VMs an estimated %s of %s contention.", subject, verb, RoughDuration(seconds), resource)
			isClear = true
		}
	}
	if benefit != nil {
		add(api.ResourceMemory, benefit.SavedTime.Memory)
		add(api.ResourceDisk, benefit.SavedTime.Disk)
		add(api.ResourceNetwork, benefit.SavedTime.Network)
	}
	return isClear
}

// addAvoidableWait says if more migrations than those of the plan could have saved clearly more.
func (r *Report) addAvoidableWait(plan *api.Benefit, sums totals) {
	const clearlyMore = 1.2
	if plan != nil && plan.AvoidableCS >= clearlyMore*max(negligibleWait, plan.SavedCS, sums.avoidable) {
		r.addGain("Up to %s of the measured CPU wait was avoidable, because other hosts had free capacity. That may take more than one plan.",
			CoreTime(plan.AvoidableCS))
	}
}

// addAdviceBenefit gives the benefit of the whole plan, or that of earlier advice if its contention has passed.
func (r *Report) addAdviceBenefit(a *api.Assessment, sums totals) {
	planned := cmp.Or(a.PlanBenefit, &api.Benefit{}).SavedCS
	switch {
	case planned >= max(negligibleWait, sums.avoidable-1): // the sum includes it, but for rounding
		r.addGain("The placement of headroom's plan would have saved an estimated %s of CPU wait.", CoreTime(planned))
		r.addLimit("The benefit of the plan assumes that its VMs had run on their destinations throughout the period.")
	case sums.avoidable >= negligibleWait:
		r.addGain("Following headroom's advice at once would have saved an estimated %s of CPU wait.", CoreTime(sums.avoidable))
		r.addLimit("The benefit of advice assumes that the destination would have served the VM in full. It covers one migration for each shortage.")
	default:
		return
	}
	r.addLimit("A full host hides part of its VMs' demand, so that benefit can be off by a factor of 2 or more.")
}

// addPlan returns the tables of a plan that awaits an operator.
func (r *Report) addPlan(a *api.Assessment) []Table {
	if a.PlanProblem != "" {
		r.Notes = append(r.Notes, "The cluster's plan is missing: "+a.PlanProblem+".")
	}
	if !AwaitsOperator(a.Plan) {
		r.Notes = slices.Concat(r.Notes, describeAbsentFromPlan(a.Plan), DescribeIncompletePlan(a.Plan))
		return nil
	}
	plan := DescribePlan(a.Plan)
	plan.Steps = plan.Steps.WithoutColumns(ScoreColumns...)
	plan.Steps.Title = "Steps of the plan"
	r.addStep(urgentContention, plan.Summary+" "+plan.HowToApply)
	r.Notes = slices.Concat(r.Notes, plan.Reasons, plan.Notes)
	return []Table{plan.Steps, plan.Hosts}
}

// listOtherAdvice returns the advice that the tables of the plan do not show.
func listOtherAdvice(a *api.Assessment) []api.Advice {
	return slices.DeleteFunc(slices.Clone(a.Advice), func(advice api.Advice) bool {
		return a.Plan != nil && advice.State == api.AdviceStanding && slices.ContainsFunc(a.Plan.Steps, func(s api.PlanStep) bool {
			return slices.ContainsFunc(s.Move.VMs, func(vm api.PlanName) bool { return vm.ID == advice.VM })
		})
	})
}

// addContention says what was measured. hadNoEffect is true if that is known not to be the merit of migrations.
func (r *Report) addContention(sums totals, hadNoEffect bool) {
	measured, noHost := RoughDuration(sums.longestMeasuredS), "No host"
	if sums.isIncomplete {
		noHost = "No host that answered"
	}
	switch {
	case sums.longestMeasuredS <= 0:
		r.addGain("Nothing was measured in this period.")
	case sums.contention >= negligibleWait:
		r.addGain("In %s, VMs waited for at least %s of CPU that their hosts could not provide.", measured, CoreTime(sums.contention))
	case !hadNoEffect:
		r.addGain("%s was short of CPU in %s.", noHost, measured)
	case sums.longestMeasuredS < 0.95*shortestVerdict.Seconds():
		r.addGain("%s was short of CPU in %s, which is too short for a conclusion.", noHost, measured)
	default:
		r.addGain("%s was short of CPU in %s, so migrations had no CPU wait to save.", noHost, measured)
	}
}

func (r *Report) addActivity(a *api.Assessment) {
	done, standing := map[string]int{}, map[string]int{}
	for _, m := range a.Migrations {
		if !m.Failed {
			done[NamePurpose(m.Purpose)]++
		}
	}
	for _, advice := range listOtherAdvice(a) {
		if advice.State == api.AdviceStanding {
			standing[NamePurpose(advice.Purpose)]++
		}
	}
	if len(done) > 0 {
		r.addFinding("Migrations by cause: %s.", listCounts(done))
	}
	if len(standing) > 0 {
		r.addStep(urgentContention, "Apply the standing advice ("+listCounts(standing)+") with `headroom approve VM`.")
	}
	if len(a.Migrations)+len(a.Advice) == 0 {
		r.addFinding("No migration was made or advised.")
	}
}

func listCounts(counts map[string]int) string {
	var parts []string
	for _, cause := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", cause, counts[cause]))
	}
	return strings.Join(parts, ", ")
}

func (r *Report) addGrowth(runway *api.Runway, t *api.MemoryTrend) {
	if runway != nil {
		r.Limits = append(r.Limits, runway.ExplainBasis()...)
		return
	}
	if t == nil {
		r.addLimit("A memory trend takes 7 days of history from every host.")
		return
	}
	allocated := fmt.Sprintf("Allocated memory is %s of %s", units.FormatSize(t.AllocatedMiB), units.FormatSize(t.CapacityMiB))
	if t.MiBPerDay == 0 {
		r.addFinding("%s, and has shown no steady growth in %d days.", allocated, t.Days)
		return
	}
	r.addFinding("%s, and grows by %s a week. At that rate, the memory reserve for N+1 %s, and all memory %s.", allocated, units.FormatSize(7*t.MiBPerDay),
		describeEnd(t, t.FailoverMiB, t.FailoverAt), describeEnd(t, t.CapacityMiB, t.FullAt))
	r.addLimit("The trend is a straight line through %d days. Its N+1 compares only sums of memory; `headroom capacity` checks each VM.", t.Days)
}

func describeEnd(t *api.MemoryTrend, limit float64, at *time.Time) string {
	switch {
	case t.AllocatedMiB >= limit:
		return "is exhausted already"
	case at == nil:
		return fmt.Sprintf("lasts for more than %d days", t.HorizonDays)
	}
	return "runs out around " + at.Local().Format("January 2006")
}

func (r *Report) addHost(h *api.HostReport) {
	own := h.Report
	if own == nil {
		return
	}
	if e := own.Earlier; e != nil {
		full := "" // some VMs may have no imported history, so a low sum proves nothing
		if e.FullS > 0 {
			full = " They left it nearly full or overloaded for " + RoughDuration(e.FullS) + "."
		}
		r.addFinding("Since %s, those VMs of %s that have imported history peaked at %s of its %s cores (%s).%s",
			e.From.Local().Format(time.DateOnly), h.Name, units.FormatRoughCores(e.PeakCores), units.FormatRoughCores(e.UsableCores), Minute(e.PeakAt), full)
	}
	if own.MeasuredFrom == nil {
		r.addLimit("%s has no measurements of this period.", h.Name)
		return
	}
	if own.MeasuredFrom.Sub(own.From) > own.At.Sub(own.From)/20 {
		r.addLimit("%s has measured only since %s.", h.Name, Minute(*own.MeasuredFrom))
	}
	if all := own.At.Sub(*own.MeasuredFrom).Seconds(); own.MeasuredS < 0.98*all {
		r.addLimit("The agent of %s was not running for %s.", h.Name, RoughDuration(all-own.MeasuredS))
	}
}
