package display

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/units"
)

// Diagnosis is an api.Diagnosis in words.
type Diagnosis struct {
	// Findings has the answer first. It is never empty.
	Findings []string
	Tables   []Table
	Notes    []string
}

// DescribeDiagnosis says why a VM was slow, or that the data shows no cause.
// A finding within one of the incidents that are shown beside it has no period of its own.
func DescribeDiagnosis(d *api.Diagnosis, shown ...api.ClusterIncident) (out Diagnosis) {
	for n := range d.Incidents {
		i := adoptCause(d.Incidents[n], shown)
		when, isInIncident := describeWhen(d, i, shown)
		verdict, evidence := describeIncident(d.Name, when, i)
		if i.Migration == nil && !isInIncident && (!i.From.After(d.From) || !i.To.Before(d.To)) {
			evidence += " This may extend beyond the period examined."
		}
		if n > 0 {
			out.Findings = append(out.Findings, "Also: "+verdict+" "+evidence)
		} else {
			out.Findings = append(out.Findings, verdict, evidence)
		}
		if len(i.Consumers) > 0 && len(out.Tables) == 0 {
			place := i.Host
			if len(i.Storages) > 0 {
				place = nameStorage(i)
			}
			out.Tables = append(out.Tables, tabulateNeighbours("Largest consumers on "+place, i.Consumers))
		}
	}
	if len(d.Incidents) == 0 {
		out.Findings = describeNoCause(d)
	}
	measured := 0.0
	for n := range d.Hosts {
		h := &d.Hosts[n]
		measured += h.MeasuredS
		if unusual := listFurtherUnusual(h, d.Incidents); len(unusual) > 0 {
			t := tabulateNeighbours("Unusual disk or network traffic on "+h.Host, unusual)
			t.Note = "These are means of the whole period. This alone proves no cause."
			out.Tables = append(out.Tables, t)
		}
		out.addDecisions(h, d.Incidents)
	}
	if all := d.To.Sub(d.From).Seconds(); measured > 0 && measured < 0.8*all {
		out.Notes = append(out.Notes, fmt.Sprintf("%s was measured for only %s of %s.", d.Name, RoughDuration(measured), RoughDuration(all)))
	}
	out.Notes = append(out.Notes, DescribeMissing(d.Missing)...)
	return out
}

// listFurtherUnusual leaves out the traffic for which an incident has a figure already.
func listFurtherUnusual(h *api.DiagnosedHost, incidents []api.Incident) []api.Neighbour {
	return slices.DeleteFunc(slices.Clone(h.Unusual), func(n api.Neighbour) bool {
		return slices.ContainsFunc(incidents, func(i api.Incident) bool {
			isSameVM := func(consumer api.Neighbour) bool { return consumer.VM == n.VM }
			return i.Host == h.Host && i.Resource == n.Resource && slices.ContainsFunc(i.Consumers, isSameVM)
		})
	})
}

func describeNoCause(d *api.Diagnosis) []string {
	period := Period(d.From, d.To)
	if len(d.Hosts) == 0 {
		return []string{fmt.Sprintf("There are no measurements of %s from %s.", d.Name, period),
			"The VM or its host's agent was not running, or that history is not available. Imported data has no CPU wait."}
	}
	findings := []string{fmt.Sprintf("The data shows no cause for %s being slow from %s.", d.Name, period)}
	for _, h := range d.Hosts {
		if h.HasOnlyPressure {
			return append(findings, "The statistics show only CPU and memory pressure on a full node, in means of 30 minutes. Agents measure more.")
		}

		findings = append(findings, fmt.Sprintf("On %s it used %s cores, and waited for a CPU %s of the time that it wanted to run.",
			h.Host, units.FormatCores(h.Cores), units.FormatPercent(h.WaitShare)))
		if h.OverheadCores >= 0.1 && h.OverheadCores > h.Cores/4 {
			findings = append(
				findings,
				fmt.Sprintf("QEMU's own threads used %s of these cores, as they do during a backup.", units.FormatCores(h.OverheadCores)),
			)
		}
		if unknown := listUnknownLosses(h.Loss); len(unknown) > 0 {
			findings = append(findings, fmt.Sprintf("Not measured on %s: contention for %s.", h.Host, strings.Join(unknown, ", ")))
		}
	}
	return append(findings, "Look next at the network beyond the host, and at single busy threads in the guest.")
}

func listUnknownLosses(loss *api.LostTime) (unknown []string) {
	known := maps.Collect(loss.Parts())
	for _, resource := range []api.Resource{api.ResourceMemory, api.ResourceDisk, api.ResourceNetwork} {
		if _, isKnown := known[resource]; !isKnown {
			unknown = append(unknown, string(resource))
		}
	}
	return unknown
}

// describeEffect says what an incident did to a VM, as the end of a sentence.
func describeEffect(vm string, i *api.Incident) string {
	const siblingLoss = 0.05
	lost := fmt.Sprintf(", and %s lost %s of its time", vm, units.FormatPercent(i.LostShare))
	switch {
	case i.IsPressure:
		return fmt.Sprintf(", and the %s pressure of %s was %s", i.Resource.Describe(), vm, units.FormatPercent(i.LostShare))
	case i.Resource == api.ResourceCPU && i.LostShare > i.WaitShare+siblingLoss:
		return lost + ", by estimate, as its threads shared cores with others"
	case i.Resource == api.ResourceCPU:
		return fmt.Sprintf(", and %s waited for a CPU %s of the time that it wanted to run", vm, units.FormatPercent(i.WaitShare))
	case i.Resource == api.ResourceMemory:
		return fmt.Sprintf(", and memory of %s was read back from disk", vm)
	case i.LostShare == 0:
		return ""
	case i.DiskLatencyS > 0:
		return lost + " at a latency of " + formatLatency(i.DiskLatencyS)
	}
	return lost + ", by estimate"
}

func isPartOf(i *api.Incident, whole *api.ClusterIncident) bool {
	isSame := whole.Resource == i.Resource && slices.Contains(whole.Hosts, i.Host) && i.Cause != api.IncidentOwnLimit

	return isSame && i.From.Before(whole.To) && i.To.After(whole.From)
}

// adoptCause gives a finding the culprits of the incident that is shown beside it. The finding has examined another
// period, so it could name others.
func adoptCause(i api.Incident, shown []api.ClusterIncident) *api.Incident {
	canDiffer := i.Cause == api.IncidentNeighbour || i.Cause == api.IncidentOverload

	for _, whole := range shown {
		cause := whole.Diagnosis
		if !canDiffer || !isPartOf(&i, &whole) || cause == nil || cause.IsShared != i.IsShared {
			continue
		}

		if cause.Cause == api.IncidentNeighbour || cause.Cause == api.IncidentOverload {
			i.Cause, i.Consumers = cause.Cause, cause.Consumers
			break
		}
	}

	return &i
}

// classifyCulprits tells a VM's own load from that of its neighbours.
func classifyCulprits(vm string, i *api.Incident) string {
	isItself := func(n api.Neighbour) bool { return n.IsCause && n.Name == vm }
	isOther := func(n api.Neighbour) bool { return n.IsCause && n.Name != vm }

	switch {
	case !slices.ContainsFunc(i.Consumers, isItself):
		return "a noisy neighbour"
	case slices.ContainsFunc(i.Consumers, isOther):
		return "its own load and a noisy neighbour"
	}

	return "its own load"
}

// describeWhen begins a sentence with the time of a finding.
func describeWhen(d *api.Diagnosis, i *api.Incident, shown []api.ClusterIncident) (when string, isInIncident bool) {
	for _, whole := range shown {
		if !isPartOf(i, &whole) {
			continue
		}

		if whole.From.Before(d.From) || whole.To.After(d.To) && !whole.IsOngoing {
			return "In the examined part of the incident", true
		}
		return "During the incident", true
	}

	when = "From " + Period(i.From, i.To)
	if i.AffectedS < 0.8*i.To.Sub(i.From).Seconds() {
		when += ", for " + RoughDuration(i.AffectedS) + " in total"
	}
	return when, false
}

// describeIncident returns the cause in one sentence, and the figures that show it.
func describeIncident(vm, when string, i *api.Incident) (verdict, evidence string) {
	if i.Migration != nil {
		return describeMigrationIncident(vm, i.Migration)
	}
	if i.IsShared {
		return describeStorageIncident(vm, when, i)
	}
	used := formatAmount(i.Resource, i.Used)
	if i.Limit > 0 {
		used += " of " + formatAmount(i.Resource, i.Limit)
	}
	if i.SwapInBps > 0 {
		used += ", and the guest read " + units.FormatRate(i.SwapInBps) + " from its swap (check its balloon too)"
	}
	if i.Cause == api.IncidentOwnLimit {
		return fmt.Sprintf("%s was at its own %s limit.", vm, i.Resource.Describe()),
			fmt.Sprintf("%s, it used %s. A migration would not help: enlarge the VM, or raise its limit.", when, used)
	}
	evidence = fmt.Sprintf("%s, the load on %s was %s", when, i.Host, used) + describeEffect(vm, i)
	verdict = fmt.Sprintf("%s waited for %s on %s", vm, i.Resource.Describe(), i.Host)
	switch i.Cause {
	case api.IncidentNeighbour:
		return verdict + " because of " + classifyCulprits(vm, i) + ": " + describeCulprits(i) + ".", evidence + "."
	case api.IncidentHostLoad:
		if m := i.Copy; m != nil {
			return fmt.Sprintf("%s because of the migration of %s from %s to %s.", verdict, m.VMName, m.From, m.To),
				when + ", the VMs used " + used + describeCopyLoad(m) + describeEffect(vm, i) + "."
		}
		if i.HostShare > 0 {
			return fmt.Sprintf("%s because the host itself caused %s of the load.", verdict, units.FormatPercent(i.HostShare)),
				when + ", the VMs used " + used + describeEffect(vm, i) + ". Look for backups, scrubs, migrations or unlisted containers there."
		}
		return fmt.Sprintf("%s because the host itself used %s cores.", verdict, IfKnown(i.HostCores, units.FormatRoughCores)),
			evidence + ". Look for backups, storage daemons or unlisted containers there, and for steal time if the host is itself a VM."
	case api.IncidentOverload:
		if i.Used < fullShare*i.Limit {
			return verdict + " during peaks of the host's load.", evidence + ". That load is a mean. No single neighbour stands out."
		}
		return verdict + " because the host was overloaded.", evidence + ". No single neighbour stands out from its usual load."
	}
	advice := "Check its CPU pinning, and processes on the same CPUs."
	if i.Resource != api.ResourceCPU {
		advice = "Look for traffic of the host itself, and for a degraded device."
	}
	return verdict + ", and the data does not show why.", evidence + ". " + advice
}

// fullShare of a limit is the least mean load that is called an overload.
const fullShare = 0.75

func describeCopyLoad(m *api.PastMigration) string {
	if m.SpeedBps == nil {
		return " beside the copy"
	}
	return ", the copy added " + units.FormatRate(*m.SpeedBps)
}

func describeMigrationIncident(vm string, m *api.PastMigration) (verdict, evidence string) {
	evidence = fmt.Sprintf("The migration began at %s and took %s", Minute(m.Started), Seconds(m.Ended.Sub(m.Started).Seconds()))
	if m.DowntimeMS != nil {
		evidence += ", with " + Seconds(*m.DowntimeMS/1000) + " of downtime"
	}
	return fmt.Sprintf("%s was being migrated from %s to %s.", vm, m.From, m.To), evidence + ". Cause: " + describeMigrationCause(m) + "."
}

func describeCulprits(i *api.Incident) string {
	var culprits []string
	for _, n := range i.Consumers {
		used := describeUse(n)
		switch {
		case !n.IsCause:
		case !n.IsNew && n.Usual == nil:
			culprits = append(culprits, fmt.Sprintf("%s used %s, more than usual", nameNeighbour(n), used))
		case n.IsNew:
			culprits = append(culprits, fmt.Sprintf("%s was new on the host and used %s", nameNeighbour(n), used))
		default:
			culprits = append(culprits, fmt.Sprintf("%s used %s instead of its usual %s", nameNeighbour(n), used, formatAmount(n.Resource, *n.Usual)))
		}
	}
	return strings.Join(culprits, ", and ")
}

func nameNeighbour(n api.Neighbour) string {
	if n.Host == "" {
		return n.Name
	}
	return n.Name + " on " + n.Host
}

func describeUse(n api.Neighbour) string {
	switch {
	case n.IOPS < 1:
		return formatAmount(n.Resource, n.Used)
	case n.Used == 0: // the kernel does not count the bytes of network disks
		return IOPS(n.IOPS) + " IOPS"
	}
	return fmt.Sprintf("%s (%s IOPS)", units.FormatRate(n.Used), IOPS(n.IOPS))
}

var neighbourColumns = Columns[api.Neighbour]{
	{Head: "VM", Cell: nameNeighbour, Subject: func(n api.Neighbour) Subject { return Subject{VM: n.VM} }},
	{Head: "Resource", Cell: func(n api.Neighbour) string { return n.Resource.Describe() }},
	{Head: "Used", Cell: describeUse},
	{Head: "Usual", Cell: describeUsualUse},
}

func tabulateNeighbours(title string, list []api.Neighbour) Table {
	return neighbourColumns.Tabulate(list, GapsInVerdict).WithTitle(title)
}

func describeUsualUse(n api.Neighbour) string {
	return IfKnown(n.Usual, func(amount float64) string { return formatAmount(n.Resource, amount) })
}

var pastDecisionColumns = Columns[api.PastDecision]{
	{Head: "Since", Cell: func(d api.PastDecision) string { return Minute(d.At) }},
	{Head: "ID", Cell: func(d api.PastDecision) string { return d.ID }},
	{Head: "Decision", Cell: func(d api.PastDecision) string { return d.Summary }},
}

func (d *Diagnosis) addDecisions(h *api.DiagnosedHost, incidents []api.Incident) {
	t := pastDecisionColumns.Tabulate(h.Decisions, NoGaps).WithTitle("What headroom decided on " + h.Host)
	if h.MoreDecisions {
		t.Note = "`headroom decisions` lists further ones."
	}
	wasContended := slices.ContainsFunc(incidents, func(i api.Incident) bool {
		return i.Host == h.Host && !i.IsShared && i.Cause != api.IncidentOwnLimit && i.Cause != api.IncidentMigration
	})
	if len(t.Rows) > 0 {
		d.Tables = append(d.Tables, t)
	} else if wasContended && !h.HasOnlyPressure {
		d.Notes = append(d.Notes, h.Host+" has no record of a decision at that time.")
	}
}

func formatAmount(r api.Resource, amount float64) string {
	switch r {
	case api.ResourceCPU:
		if amount < 1 {
			return units.FormatCores(amount) + " cores"
		}
		return fmt.Sprintf("%.1f cores", amount)
	case api.ResourceMemory:
		return units.FormatSize(amount)
	}
	return units.FormatRate(amount)
}
