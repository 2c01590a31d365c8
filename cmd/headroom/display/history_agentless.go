package display

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

// NewAgentlessReport describes an assessment without agents. Each list has at most so many rows.
func NewAgentlessReport(r *api.AssessResult, rows int) Report {
	a, found := r.Report.Assessment, &r.Findings
	out := Report{Title: formatTitle(&r.Report, a), Overview: newAgentlessOverview(r, true)}
	out.addBalancing(a)
	out.addSizes(a)
	out.addMobility(found)
	out.Limits = append(ListAgentlessLimits(found), r.Capacity.Runway.ExplainBasis()...)
	if len(a.Incidents) == 0 {
		out.Notes = append(out.Notes, describeNoPressure(found))
	}
	if young := r.Capacity.YoungVMs + r.Capacity.YoungContainers; young > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("Guests with less than a week of statistics: %d. N+1 may miss their peaks.", young))
	}
	out.Tables = []Table{tabulateAssessedHosts(r)}
	var plan Plan
	if AwaitsOperator(a.Plan) {
		plan = DescribePlan(a.Plan)
		plan.Steps = plan.Steps.WithoutColumns(ScoreColumns...)
		plan.Steps.Title = "Migrations that headroom would advise"
		plan.Steps.Note = "Times assume copies at 500 MB/s, or at the cluster's limit. " +
			"How fast the VMs change their memory is unknown, so a busy one takes longer, with more downtime."
	}

	out.addRecoveryTables(&r.Capacity, rows)
	out.addTables(rows, tabulateReportedIncidents(a.Incidents, false))
	out.addTables(rows, tabulateImmobile(found.Immobile), tabulateHomeless(r), tabulateStorage(r.Capacity.Storage, found.FullStorages))
	out.addTables(rows, tabulateSizes(a, "a month")...)
	out.addTables(rows, plan.Steps)
	out.Tables = append(out.Tables, plan.Hosts)
	out.labelGuests(r.Report.Guests)
	return out
}

func describeNoPressure(f *api.AssessFindings) string {
	if f.HasPressure() {
		return "The guests' pressure figures show no incident."
	}
	return f.FindUnknown(api.SubjectPressure)
}

// NewAgentlessOverview ends with the step from an assessment to agents.
func NewAgentlessOverview(r *api.AssessResult) Overview { return newAgentlessOverview(r, false) }

func newAgentlessOverview(r *api.AssessResult, withReport bool) Overview {
	o := describeState(&r.Capacity, listDoubts(r))
	o.setRisks(verdict.JudgeAgentlessRisks(r, withReport), riskWriter{report: &r.Report, isAgentless: true})
	o.addStep(urgentNever, adviseInstallation(&r.Findings))
	return o
}

// listDoubts returns the sentences that qualify the N+1 verdict of an assessment.
func listDoubts(r *api.AssessResult) (sentences []string) {
	for _, c := range r.Capacity.Verdict.Causes {
		if c.Code == api.CauseAssumption {
			sentences = append(sentences, c.Text)
		}
	}
	return sentences
}

// ListAgentlessLimits says what an assessment rests on, and what only agents can measure.
func ListAgentlessLimits(f *api.AssessFindings) []string {
	limits := []string{fmt.Sprintf("No agent took part. This rests on the configuration and the statistics of %s (%s).",
		f.Platform, Guests(f.VMs, f.Containers))}
	for _, u := range f.Unknowns {
		if !u.AffectsFailover {
			limits = append(limits, u.Text)
		}
	}
	if f.HasPressure() {
		limits = append(limits, f.PressureLimits)
	}
	return append(limits,
		"Guests count by their memory peaks of the last week, but a restarted VM with its full size. Shut-off guests do not count.",
		"Only agents can measure: contention for disks and uplinks, CPU peaks shorter than 30 minutes, the speed of each host's cores, "+
			"the limits of disks and uplinks, and the duration of migrations.")
}

// plainHostName needs no quotes in a shell.
var plainHostName = regexp.MustCompile(`^\w[\w.-]*$`)

func adviseInstallation(f *api.AssessFindings) string {
	targets := "root@" + strings.Join(f.Hosts, " root@")
	if slices.ContainsFunc(f.Hosts, func(name string) bool { return !plainHostName.MatchString(name) }) {
		targets = "HOST..."
	}
	return "To measure and forecast contention, install agents, which only advise at first: `headroom install " + targets + "` (docs/guide/install.md)."
}

// DescribeSpareHosts says which hosts could be off, or why that is not known. err is that of asking for the capacity.
func DescribeSpareHosts(c *api.Capacity, err error, idleWatts float64) []string {
	const unknown = "Power saving cannot be estimated"
	switch sentences := c.ExplainSurplus(idleWatts); {
	case err != nil:
		return []string{fmt.Sprintf("%s: %v.", unknown, err)}
	case len(c.Silent) > 0:
		return []string{unknown + " without the data of " + c.Silent[0].Host + "."}
	case len(sentences) == 0 && !c.HasFailover():
		return []string{"No host is spare until N+1 holds."}
	case len(sentences) == 0:
		return []string{unknown + " while a host takes no VMs or has a planned drain, or with more than 64 hosts."}
	case c.Surplus.HostHours == 0:
		return sentences
	default:
		return append(sentences, c.Explain()...)
	}
}

// addBalancing says what the plan would change.
func (r *Report) addBalancing(a *api.Assessment) {
	switch {
	case a.Plan == nil:
		r.addGain("The effect of balancing is unknown: %s.", a.PlanProblem)
		return
	case len(a.Plan.Missing) > 0:
		r.addGain("The effect of balancing is only known for %d of %d hosts.", len(a.Plan.Hosts), len(a.Plan.Hosts)+len(a.Plan.Missing))
	case a.Plan.IsTruncated:
		r.addGain("The search for migrations has reached its limit, so there may be more.")
	case len(a.Plan.Steps) == 0:
		r.addGain("Balancing would change nothing at present: no possible migration is worth its cost.")
	}
	if len(a.Plan.Steps) == 0 {
		return
	}
	r.addGain("Balancing would migrate %s%s.", Count(len(a.Advice), "VM"), describeFullest(a.Plan.Hosts))
	if benefit := describePlanBenefit(a.Plan); benefit != "" {
		r.addGain("%s", benefit)
	}
	if a.Plan.RestoresFailover || slices.ContainsFunc(a.Plan.Steps, func(s api.PlanStep) bool { return s.Move.Repair != "" }) {
		r.addGain("These migrations would restore N+1.")
	}
	if a.Plan.LosesFailover != "" {
		r.addGain("%s.", a.Plan.LosesFailover)
	}

}

// describeFullest returns a clause about the highest loads that a plan changes; empty: it changes none.
func describeFullest(hosts []api.PlannedHost) string {
	var changes []string
	addChange := func(name string, shareOf func(api.PlannedLoad) *float64) {
		var before, after float64
		for _, h := range hosts {
			if shareOf(h.Before) != nil && shareOf(h.After) != nil {
				before, after = max(before, *shareOf(h.Before)), max(after, *shareOf(h.After))
			}
		}
		if units.FormatPercent(before) != units.FormatPercent(after) {
			changes = append(changes, fmt.Sprintf("the highest %s from %s to %s", name, units.FormatPercent(before), units.FormatPercent(after)))
		}
	}

	addChange("memory allocation", func(l api.PlannedLoad) *float64 { return l.Memory })
	addChange("present CPU demand", func(l api.PlannedLoad) *float64 { return l.CPU })
	if len(changes) == 0 {
		return ""
	}
	return ", and take " + strings.Join(changes, ", and ")
}

func (r *Report) addMobility(f *api.AssessFindings) {
	if len(f.Hosts) > 1 && len(f.Immobile) == 0 { // otherwise it is a risk
		r.Findings = append(r.Findings, verdict.DescribeMobility(f))
	}
}

func tabulateAssessedHosts(r *api.AssessResult) Table {
	var hosts []*api.Loss

	for _, b := range r.Report.Assessment.Balance {
		i := slices.IndexFunc(r.Capacity.Hosts, func(l api.Loss) bool { return l.Name == b.Host })
		if i >= 0 {
			hosts = append(hosts, &r.Capacity.Hosts[i])
		}
	}

	findLoad := func(l *api.Loss) *hostLoad { return findHostLoad(l.Name, r.Report.Assessment, &r.Capacity) }
	columns := slices.Concat(
		Columns[*api.Loss]{
			{Head: "Host", Cell: func(l *api.Loss) string { return l.Name }},
			{Head: "Guests", Cell: func(l *api.Loss) string { return fmt.Sprint(l.VMs + l.Containers) }},
		},
		Embed(findLoad, loadColumns...),
		Columns[*api.Loss]{
			{Head: "If it fails", Cell: func(l *api.Loss) string { return JudgeFailure(&r.Capacity, l).Text }},
		},
	)

	t := columns.Tabulate(hosts, GapsInVerdict).WithTitle("Hosts")
	t.Note = explainLoad("the node's summary", "average")

	return t
}

var immobileColumns = Columns[api.ImmobileGuest]{
	{Head: "Guest", Cell: func(g api.ImmobileGuest) string { return GuestName(g.Name, g.IsContainer) }},
	{Head: "Host", Cell: func(g api.ImmobileGuest) string { return g.Host }},
	{Head: "Reason", Cell: func(g api.ImmobileGuest) string { return g.Reason }},
}

// tabulateHomeless leaves out the guests that tabulateImmobile lists for the same reason.
func tabulateHomeless(r *api.AssessResult) Table {
	var guests []api.ImmobileGuest

	for _, loss := range r.Capacity.Hosts {
		for _, vm := range loss.Homeless {
			isSame := func(g api.ImmobileGuest) bool { return g.Name == vm.Name && g.Host == loss.Name }
			isListed := vm.IsBound && slices.ContainsFunc(r.Findings.Immobile, isSame)
			wouldFit := !vm.IsBound && loss.FitsAtMeasuredUse

			if !isListed && !wouldFit {
				guests = append(guests, api.ImmobileGuest{Name: vm.Name, Host: loss.Name, Reason: vm.Reason})
			}
		}
	}

	title := "Other guests that could not restart after the failure of their host"
	if len(r.Findings.Immobile) == 0 {
		title = "Guests that could not restart after the failure of their host"
	}

	return immobileColumns.Tabulate(guests, GapsInVerdict).WithTitle(title)
}

func tabulateImmobile(guests []api.ImmobileGuest) Table {
	return immobileColumns.Tabulate(guests, GapsInVerdict).WithTitle("Guests that cannot migrate")
}

// tabulateStorage lists those first that are low on space.
func tabulateStorage(pools []api.StoragePool, withoutGuests []api.FullStorage) Table {
	rows := verdict.ListStorageRows(pools, withoutGuests)
	low := slices.DeleteFunc(slices.Clone(rows), func(row verdict.PoolRow) bool { return !row.IsLow })
	others := slices.DeleteFunc(rows, func(row verdict.PoolRow) bool { return row.IsLow })

	return ListPoolColumns("Storage").Tabulate(append(low, others...), GapsInVerdict).WithTitle("Storage")
}
