package display

import (
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/shell"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

// SummariseIncidents returns one sentence about a list. guest is the name that it was asked for, or empty.
// period ends the sentence, as in "in the last 7 days".
func SummariseIncidents(list *api.IncidentList, guest, period string) string {
	if len(list.Failures) == 0 {
		return summariseContention(list, guest, period)
	}
	failures := Count(len(list.Failures), "host failure") + " " + period + "."
	if len(list.Incidents) == 0 {
		return failures
	}
	return failures + " " + summariseContention(list, guest, period)
}

func summariseContention(list *api.IncidentList, guest, period string) string {
	count := len(list.Incidents)
	switch {
	case count == 0:
		return describeNoIncidents(list, guest, period)
	case guest != "":
		summary := fmt.Sprintf("%s was slow %s %s", guest, countTimes(count), period)
		if sums, isListed := verdict.FindSlowedGuest(list.Guests, guest); isListed {
			summary += ", for " + verdict.DescribeIncidentTime(sums.SlowS) + " in total"
		}
		return summary + "."
	}
	return fmt.Sprintf("%s slowed %s %s.", Count(count, "incident"), Count(len(list.Guests), "guest"), period)
}

func describeNoIncidents(list *api.IncidentList, guest, period string) string {
	const completeShare = 0.9
	none := "No incident was found"
	if guest != "" {
		none = "No incident slowed " + guest
	}

	switch {
	case list.MeasuredS == 0:
		return "Incidents are unknown: no lost time was measured " + period + "."
	case len(list.Missing) > 0:
		return none + " on the hosts that answered."
	case list.MeasuredS < completeShare*list.To.Sub(list.From).Seconds():
		return fmt.Sprintf("%s in the %s that were measured.", none, RoughDuration(list.MeasuredS))
	}
	return none + " " + period + "."
}

func countTimes(count int) string {
	switch count {
	case 1:
		return "once"
	case 2:
		return "twice"
	}
	return fmt.Sprintf("%d times", count)
}

// findGuest returns the guest with a name or UUID, or else the victim.
func findGuest(i *api.ClusterIncident, name string) api.SlowedGuest {
	if guest, isListed := verdict.FindSlowedGuest(i.Guests, name); isListed {
		return guest
	}
	return verdict.FindVictim(i)
}

// TabulateIncidents lists incidents. With the name of a guest, the loss is that guest's.
func TabulateIncidents(incidents []api.ClusterIncident, guest string, gaps Gaps) Table {
	nameSlowed := func(i api.ClusterIncident) string {
		if i.GuestCount > 1 {
			return fmt.Sprintf("%s and %d more", findGuest(&i, guest).Name, i.GuestCount-1)
		}

		return findGuest(&i, guest).Name
	}

	describeWorstLoss := func(i api.ClusterIncident) string {
		if guest != "" {
			return units.FormatPercent(findGuest(&i, guest).WorstShare)
		}

		return units.FormatPercent(i.WorstShare)
	}

	columns := Columns[api.ClusterIncident]{
		{
			Head:    "Start",
			Cell:    func(i api.ClusterIncident) string { return Minute(i.From) },
			Subject: func(i api.ClusterIncident) Subject { return AboutIncident(&i, guest) },
		},
		{Head: "Length", Cell: describeLengthSoFar},
		{Head: "Host", Cell: func(i api.ClusterIncident) string { return names.ListFew(i.Hosts) }},
		{Head: "Resource", Cell: func(i api.ClusterIncident) string { return verdict.NameResource(&i) }},
		{Head: "Slowed", Cell: nameSlowed},
		{Head: "Worst loss", Cell: describeWorstLoss},
		{Head: "Cause", Cell: func(i api.ClusterIncident) string { return verdict.DescribeIncidentCause(&i) }},
		{Head: "Response", Cell: func(i api.ClusterIncident) string { return verdict.DescribeResponses(&i) }},
	}

	return columns.Tabulate(incidents, gaps)
}

// AboutIncident returns the subject of an incident for the guest with that name, or for the one that lost most.
func AboutIncident(i *api.ClusterIncident, guest string) Subject {
	return Subject{VM: findGuest(i, guest).VM, Period: api.Period{From: i.From, To: i.To}, IsIncident: true}
}

func describeLengthSoFar(i api.ClusterIncident) string {
	if i.IsOngoing {
		return verdict.DescribeIncidentLength(&i) + ", ongoing"
	}

	return verdict.DescribeIncidentLength(&i)
}

// TabulateSlowedGuests lists what each guest has lost in an incident.
func TabulateSlowedGuests(i *api.ClusterIncident) Table {
	findSubject := func(g api.SlowedGuest) Subject {
		return Subject{VM: g.VM, Period: api.Period{From: i.From, To: i.To}, IsIncident: true}
	}
	columns := Columns[api.SlowedGuest]{
		{Head: "VM", Cell: func(g api.SlowedGuest) string { return g.Name }, Subject: findSubject},
		{Head: "Worst loss", Cell: func(g api.SlowedGuest) string { return units.FormatPercent(g.WorstShare) }},
		{Head: "Time lost", Cell: func(g api.SlowedGuest) string { return RoughDuration(g.LostS) }},
	}

	t := columns.Tabulate(i.Guests, GapsInVerdict)
	t.Title = "Guests slowed by " + verdict.NameResource(i) + " contention"

	if unlisted := i.GuestCount - len(i.Guests); unlisted > 0 {
		t.Note = Count(unlisted, "further guest") + " lost less."
	}

	return t
}

// AdviseOnIncident returns the command that explains an incident. guest may be empty.
func AdviseOnIncident(i *api.ClusterIncident, guest string) string {
	at := i.From.Add(min(i.To.Sub(i.From)/2, verdict.ExplainedTime))
	return formatExplain(findGuest(i, guest).Name, at)
}

func formatExplain(guest string, at time.Time) string {
	return shell.FormatCommand("headroom explain", "--at "+shell.Quote(Minute(at)), guest)
}

// tabulateReportedIncidents leaves out the responses if no agent could have made any.
func tabulateReportedIncidents(incidents []api.ClusterIncident, hasAgents bool) Table {
	t := TabulateIncidents(incidents, "", GapsInVerdict)
	t.Title = "Incidents of the last week"
	if !hasAgents {
		t.Title = "Incidents, by the guests' pressure"
		t = t.WithoutColumns("Response")
	}
	return t
}

// describeOverloads tells what a placement changes, as the end of a sentence such as "This prevents an estimated …".
// It returns "" unless that is an improvement.
func describeOverloads(e api.OverloadEstimate) string {
	savedMinutes := int((e.Without.SlowS-e.With.SlowS)/60 + 0.5)
	switch prevented := e.Without.Incidents - e.With.Incidents; {
	case savedMinutes <= 0:
		return ""
	case prevented <= 0:
		return fmt.Sprintf("%d of %d slow minutes", savedMinutes, int(e.Without.SlowS/60+0.5))
	case e.With.Incidents == 0:
		return fmt.Sprintf("%s with %s", Count(prevented, "incident"), Count(savedMinutes, "slow minute"))
	default:
		return fmt.Sprintf("%d of %d incidents, and %s", prevented, e.Without.Incidents, Count(savedMinutes, "slow minute"))
	}
}
