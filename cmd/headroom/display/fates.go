package display

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/shell"
)

// TabulateFates lists what would become of each guest of a host that failed now.
func TabulateFates(l api.Loss) Table {
	return tabulateGuests("If "+l.Name+" fails", l.Fates)
}

// TabulateFailure lists the guests of an unreachable host.
func TabulateFailure(f api.HostFailure) Table {
	return tabulateGuests("Guests of "+f.Host, f.Guests)
}

var fateColumns = Columns[api.GuestFate]{
	{Head: "Guest", Cell: labelFate},
	{Head: "State", Cell: func(g api.GuestFate) string { return OrAbsent(string(g.State)) }, IsOptional: true},
	{Head: "Restart", Cell: func(g api.GuestFate) string { return OrAbsent(fateWords[g.Fate]) }, IsOptional: true},
	{Head: "Host", Cell: func(g api.GuestFate) string { return OrAbsent(g.Host) }, IsOptional: true},
	{Head: "Data lost", Cell: func(g api.GuestFate) string { return OrAbsent(describeDataLoss(g)) }, IsOptional: true},
	{Head: "Note", Cell: func(g api.GuestFate) string { return OrAbsent(describeFateNote(g)) }, IsOptional: true},
}

func tabulateGuests(title string, guests []api.GuestFate) Table {
	return fateColumns.Tabulate(guests, GapsInVerdict).WithTitle(title)
}

func labelFate(g api.GuestFate) string { return LabelGuest(g.Name, names.FindVMID(g.Reference)) }

var fateWords = map[api.Fate]string{
	api.FateHA:       "by HA",
	api.FateOperator: "by an operator",
	api.FateStranded: "not possible",
}

func describeDataLoss(g api.GuestFate) string {
	if g.DataLossS == nil {
		return ""
	}

	return "up to " + RoughDuration(*g.DataLossS)
}

func describeFateNote(g api.GuestFate) string {
	if g.Reason == "" && g.IsHeldForTerraform {
		return "held for Terraform"
	}

	return g.Reason
}

// SummariseFates counts the guests by their fates, as in "2 by HA, 1 by an operator".
func SummariseFates(guests []api.GuestFate) string {
	counts := map[api.Fate]int{}
	for _, g := range guests {
		counts[g.Fate]++
	}

	var parts []string

	for _, fate := range []api.Fate{api.FateHA, api.FateOperator, api.FateStranded} {
		if counts[fate] > 0 {
			parts = append(parts, fmt.Sprint(counts[fate], " ", fateWords[fate]))
		}
	}

	return strings.Join(parts, ", ")
}

// SummariseStates counts the guests of an unreachable host, as in "2 down, 1 recovered".
func SummariseStates(guests []api.GuestFate) string {
	counts := map[api.GuestState]int{}
	for _, g := range guests {
		counts[g.State]++
	}

	var parts []string

	for _, state := range []api.GuestState{api.GuestDown, api.GuestUnknown, api.GuestRecovered} {
		if counts[state] > 0 {
			parts = append(parts, fmt.Sprint(counts[state], " ", state))
		}
	}

	return strings.Join(parts, ", ")
}

var failureColumns = Columns[api.HostFailure]{
	{Head: "Start", Cell: func(f api.HostFailure) string { return Minute(f.Since) }},
	{Head: "Length", Cell: describeFailureLength},
	{Head: "Host", Cell: func(f api.HostFailure) string { return f.Host }},
	{Head: "Recovered", Cell: func(f api.HostFailure) string { return OrAbsent(names.ListFew(labelFates(f, true))) }},
	{
		Head: "Not recovered",
		Cell: func(f api.HostFailure) string { return OrAbsent(strings.Join(labelFates(f, false), ", ")) },
	},
}

// TabulateFailureIncidents lists failures of hosts, with what was last known of their guests.
// It names all that were not recovered.
func TabulateFailureIncidents(failures []api.HostFailure) Table {
	return failureColumns.Tabulate(failures, GapsInVerdict).WithTitle("Host failures")
}

func describeFailureLength(f api.HostFailure) string {
	if f.Until.IsZero() {
		return RoughDuration(time.Since(f.Since).Seconds()) + ", ongoing"
	}

	return RoughDuration(f.Until.Sub(f.Since).Seconds())
}

func labelFates(f api.HostFailure, areRecovered bool) (labels []string) {
	for _, g := range f.Guests {
		if (g.State == api.GuestRecovered) == areRecovered {
			labels = append(labels, labelFate(g))
		}
	}

	return labels
}

// findFailure returns the zero value if nothing is known of the host.
func findFailure(c *api.Cluster, host string) api.HostFailure {
	if i := slices.IndexFunc(c.Failures, func(f api.HostFailure) bool { return f.Host == host }); i >= 0 {
		return c.Failures[i]
	}

	return api.HostFailure{}
}

// shortenForHeadline counts the guests of an unreachable host if they are too many to name.
func shortenForHeadline(c *api.Cluster, p api.HealthProblem) api.HealthProblem {
	const maxNamed = 5

	if f := findFailure(c, p.Host); p.Code == "host_unreachable" && len(f.Guests) > maxNamed {
		p.Text = f.Text + "; its guests: " + SummariseStates(f.Guests)
	}

	return p
}

// adviseOnMissingHost returns the next step of a capacity check to which a host has not answered.
func adviseOnMissingHost(c *api.Capacity) string {
	host := c.Silent[0].Host

	if c.Silent[0].Reason == api.MissingMaintenance {
		return "When " + host + " is back from its maintenance, run `headroom undrain --return` on it. " + judgeRemainingHosts(
			c,
		)
	}

	i := slices.IndexFunc(c.Failures, func(f api.HostFailure) bool { return f.Host == host && f.Cause.IsProven() })
	if i < 0 {
		return "Find out why " + host + " is missing, and check again."
	}

	if slices.ContainsFunc(c.Failures[i].Guests, func(g api.GuestFate) bool { return g.Fate == api.FateOperator }) {
		return "Restart the guests of " + host + " with `" + formatStatement(host) + "`, and repair that host."
	}

	return "Repair " + host + ", and check again."
}

func formatStatement(host string) string {
	return shell.Join("headroom", "health", "--powered-off", host)
}

// DescribeLostGuest says what has become of a guest of an unreachable host, by its name, UUID or vmid, and what to do.
// It returns "" for any other.
func DescribeLostGuest(failures []api.HostFailure, word string) string {
	for _, f := range failures {
		for _, g := range f.Guests {
			isNamed := strings.EqualFold(g.Name, word) || strings.EqualFold(g.VM, word) ||
				names.MatchesReference(g.Reference, word)
			statement := "`" + formatStatement(f.Host) + "`"

			switch {
			case !isNamed || word == "" || g.State == api.GuestRecovered:
			case g.Reason != "":
				return labelFate(g) + " was on the failed host " + f.Host + ": " + g.Reason
			case g.State == api.GuestDown:
				return labelFate(g) + " is down with its host " + f.Host + "; to restart it elsewhere, run " + statement
			default:
				return labelFate(g) + " is on the unreachable host " + f.Host + ", and may still run there; " +
					"if that host has failed, cut its power and run " + statement
			}
		}
	}

	return ""
}

// judgeRemainingHosts is for a cluster whose missing host was drained, and so has no guests.
func judgeRemainingHosts(c *api.Capacity) string {
	isShort := func(l api.Loss) bool { return !l.Fits || len(l.Endangered) > 0 || l.Overfilled != nil }

	switch {
	case slices.ContainsFunc(c.Silent, func(h api.SilentHost) bool { return h.Reason != api.MissingMaintenance }):
		return "Find out why the other hosts are missing."
	case slices.ContainsFunc(c.Hosts, isShort) || len(c.NeededForQuorum) > 0:
		return "Until then, the other hosts cannot tolerate a further failure."
	}

	return "Until then, the other hosts have the capacity for a further failure."
}
