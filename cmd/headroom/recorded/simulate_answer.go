package recorded

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"text/tabwriter"

	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
	"headroom/planner/simulate"
)

const (
	// noticeable is the least work, in core-seconds, that is worth a sentence.
	noticeable = 1
	// negligibleShare is the share of their demand that VMs may lack at a site with nothing to resolve: 9 s of a day.
	negligibleShare = 0.0001
	// tieShare is by how much two policies may differ and still do equally well.
	tieShare = 0.1
	barWidth = 20

	minuteFormat = "2006-01-02 15:04"
)

func (a *siteAnswer) write(w *tabwriter.Writer, s *recordedSite) {
	cli.WriteRow(w, fmt.Sprintf("%d VMs on %s, from %s to %s UTC. The preceding %.3g hours were used for training.", len(s.VMs), describeHosts(s.Hosts),
		a.From.Format(minuteFormat), a.To.Format(minuteFormat), a.From.Sub(s.From).Hours()))
	caveat := s.MemoryCaveat()
	cli.WriteRow(w, addCaveat(describeMemory(s, a.Results.withoutMigrations()), caveat))
	cli.WriteRow(w)
	for _, sentence := range a.Results.describe(caveat) {
		cli.WriteRow(w, sentence)
	}
	for _, each := range []contest{a.Results, a.TrialResults} {
		if each != nil {
			cli.WriteRow(w)
			each.writeTable(w, s.HostMemoryMiB() > 0)
			cli.WriteRow(w, addCaveat(each.describeEnough(), caveat))
			if each.ofHeadroom().HasEndedEarly {
				cli.WriteRow(w, "headroom's run was stopped once that was certain. Use --json to run it to the end.")
			}
		}
	}
	cli.WriteRow(w)
	cli.WriteRow(w, fmt.Sprintf("Hosts are enough if the VMs lose less than %g %% of their CPU demand. This does not include a spare host.", 100*enoughShare))
	if a.LeastHosts > 1 {
		cli.WriteRow(w, fmt.Sprintf("Any balancer needs at least %d hosts%s.", a.LeastHosts, caveat))
	}
	cli.WriteRow(w, "LOST is CPU wait plus migration overhead. GAP is the mean difference between the most and least loaded host.")
	cli.WriteRow(w, "\n"+strings.Join(a.aboutSurplus, "\n"))
	if len(a.Assumed) > 0 {
		cli.WriteRow(w)
		cli.WriteRow(w, "Assumptions:")
	}
	for _, sentence := range a.Assumed {
		cli.WriteRow(w, "- "+sentence)
	}
}

// addCaveat appends a clause to the first sentence of a verdict.
func addCaveat(verdict, caveat string) string {
	if first, rest, ok := strings.Cut(verdict, ". "); ok {
		return first + caveat + ". " + rest
	}
	return strings.TrimSuffix(verdict, ".") + caveat + "."
}

func describeMemory(s *recordedSite, still *simulate.Result) string {
	if s.HostMemoryMiB() == 0 {
		return fmt.Sprintf("The VMs have %s of memory and fit on any host.", units.FormatSize(s.VMMemoryMiB()))
	}
	return fmt.Sprintf("The VMs have %s of the hosts' %s of memory: %s, and %.0f %% on the fullest host.",
		units.FormatSize(s.VMMemoryMiB()), units.FormatSize(s.HostMemoryMiB()), units.FormatPercent(s.VMMemoryMiB()/s.HostMemoryMiB()), still.FullestMemory)
}

// describe says how much there is to gain, and who gains it.
func (c contest) describe(caveat string) []string {
	still := c.withoutMigrations()
	first := fmt.Sprintf("Without migrations, the VMs wait %s for CPU: %s of their demand.",
		display.CoreTime(still.Lost()), display.Share(still.Lost()/still.Demand))
	switch {
	case still.Lost() < noticeable:
		first = "Without migrations, no VM waits for a CPU. There is no contention to resolve: migrations can only balance the load."
	case still.Lost() < negligibleShare*still.Demand:
		first += " There is almost no contention to resolve."
	}
	return []string{first,
		fmt.Sprintf("The best of %d baselines, %s, %s", len(simulate.Rivals()), c.ofBestBaseline().Policy, describeEffect(c.ofBestBaseline(), still)),
		"headroom " + describeEffect(c.ofHeadroom(), still), addCaveat(compareWithBaseline(c.ofHeadroom(), c.ofBestBaseline()), caveat)}
}

func describeEffect(r, still *simulate.Result) string {
	if r.Migrations == 0 {
		return "would not have migrated any VM."
	}
	text := fmt.Sprintf("would have lost %s, with %s", display.CoreTime(r.Lost()), display.Count(r.Migrations, "migration"))
	switch change := 100 * (r.Lost()/still.Lost() - 1); {
	case still.Lost() < noticeable:
		return text + "."
	case change > 0:
		return text + fmt.Sprintf(": %.0f %% more than without migrations.", math.Ceil(change))
	default:
		return text + fmt.Sprintf(": %.0f %% less.", math.Floor(math.Abs(change)))
	}
}

// compareWithBaseline says who does better, and by how much if both lose something.
func compareWithBaseline(ours, baseline *simulate.Result) string {
	better, worse := ours, baseline
	if baseline.Lost() < ours.Lost() {
		better, worse = baseline, ours
	}
	switch gap := worse.Lost() - better.Lost(); {
	case gap < noticeable || gap < tieShare*worse.Lost():
		return fmt.Sprintf("headroom and %s do about equally well here.", baseline.Policy)
	case better.Lost() < noticeable:
		return fmt.Sprintf("%s does better than %s here.", better.Policy, worse.Policy)
	}
	return fmt.Sprintf("%s does better than %s here: headroom loses %.2f times as much.", better.Policy, worse.Policy, max(0.01, ours.Lost()/baseline.Lost()))
}

// contestant is a policy under the name that the answer gives it.
type contestant struct {
	*simulate.Result
	name string
}

func (c contest) writeTable(w *tabwriter.Writer, hasMemory bool) {
	most := max(noticeable, c.withoutMigrations().Lost(), c.ofBestBaseline().Lost(), c.ofHeadroom().Lost())

	// newColumn takes the cell of a run that has ended early.
	newColumn := func(head, early string, cell func(contestant) string) display.Column[contestant] {
		return display.Column[contestant]{Head: head, Cell: func(r contestant) string {
			if r.HasEndedEarly {
				return early
			}

			return cell(r)
		}}
	}
	drawBar := func(r contestant) string { return strings.Repeat("█", int(math.Ceil(barWidth*r.Lost()/most-0.01))) }
	describeShare := func(r contestant) string { return display.Share(r.Lost() / max(noticeable, r.Demand)) }
	describeMemoryGap := func(r contestant) string {
		if !hasMemory {
			return display.Absent
		}

		return fmt.Sprintf("%.0f %%", r.MemoryGap)
	}

	hosts := strings.ToUpper(display.Count(c.withoutMigrations().Hosts, "host"))
	columns := display.Columns[contestant]{
		{Head: "ON " + hosts, Cell: func(r contestant) string { return r.name }},
		newColumn("LOST", "too much", func(r contestant) string { return display.CoreTime(r.Lost()) }),
		newColumn("", "", drawBar),
		newColumn("OF DEMAND", "> "+display.Share(enoughShare), describeShare),
		newColumn("MIGRATIONS", display.Absent, func(r contestant) string { return strconv.Itoa(r.Migrations) }),
		newColumn("CPU GAP", display.Absent, func(r contestant) string { return fmt.Sprintf("%.0f %%", r.CPUGap) }),
		newColumn("MEMORY GAP", display.Absent, describeMemoryGap),
	}

	contestants := []contestant{{&c[0], "no migrations"}, {&c[1], c.ofBestBaseline().Policy}, {&c[2], "headroom"}}
	cli.WriteTable(w, columns.Tabulate(contestants, display.NoGaps))
}

// describeEnough says with which of the policies the hosts are enough.
func (c contest) describeEnough() string {
	hosts, baseline := fmt.Sprintf("%d hosts are", c.withoutMigrations().Hosts), c.ofBestBaseline().Policy
	if c.withoutMigrations().Hosts == 1 {
		hosts = "One host is"
	}
	switch still, theirs, ours := isEnough(c.withoutMigrations()), isEnough(c.ofBestBaseline()), isEnough(c.ofHeadroom()); {
	case still && ours:
		return hosts + " enough, even without migrations."
	case still:
		return hosts + " enough without migrations, but not with headroom."
	case theirs && ours:
		return fmt.Sprintf("%s enough with headroom or %s, but not without migrations.", hosts, baseline)
	case ours:
		return hosts + " enough with headroom, but not with any baseline."
	case theirs:
		return fmt.Sprintf("%s enough with %s, but not with headroom.", hosts, baseline)
	}
	return hosts + " not enough, with headroom or with any baseline."
}
