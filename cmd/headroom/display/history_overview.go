package display

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/shell"
	"headroom/internal/verdict"
)

// Overview opens a report and a capacity check. Each list has the most urgent sentence first.
type Overview struct {
	State, Risks, Benefit []string
	// Verdict is what Risks says, and Failover what the first sentence of State does.
	Verdict  api.Verdict
	Failover api.VerdictState
	steps    []nextStep
}

// urgency orders the next steps.
type urgency int

const (
	urgentOutage urgency = iota
	urgentFailover
	urgentContention
	urgentGrowth
	urgentSaving
	urgentNever
)

type nextStep struct {
	urgency urgency
	text    string
}

func (o *Overview) addStep(u urgency, text string) {
	if text != "" {
		o.steps = append(o.steps, nextStep{u, text})
	}
}

// ListSteps returns what to do next, in order of urgency.
func (o Overview) ListSteps() (texts []string) {
	for _, step := range slices.SortedStableFunc(slices.Values(o.steps), func(a, b nextStep) int { return cmp.Compare(a.urgency, b.urgency) }) {
		texts = append(texts, step.text)
	}
	return texts
}

// ListParagraphs returns State for a page, whose headline is only the first sentence.
func (o Overview) ListParagraphs() []string {
	if len(o.State) == 0 || !strings.Contains(o.State[0], ". ") {
		return o.State
	}

	headline, rest, _ := strings.Cut(o.State[0], ". ")
	return append([]string{headline + ".", rest}, o.State[1:]...)
}

// ListLines returns the overview for a terminal.
func (o Overview) ListLines() (lines []string) {
	addSection := func(label string, sentences []string) {
		for _, sentence := range sentences {
			lines = append(lines, fmt.Sprintf("%-9s%s", label, sentence))
			label = ""
		}
	}

	steps := o.ListSteps()
	for i := range steps {
		steps[i] = fmt.Sprintf("%d. %s", i+1, steps[i])
	}
	if len(steps) == 0 {
		steps = []string{o.DescribeNoSteps()}
	}

	addSection("State:", o.State)
	addSection("Risks:", o.Risks)
	addSection("Next:", steps)
	addSection("Benefit:", o.Benefit)
	return lines
}

// NewOverview sums up a capacity check of agents.
func NewOverview(c *api.Capacity) Overview {
	o := describeState(c, nil)
	o.setRisks(verdict.JudgeRisks(c, nil), riskWriter{problems: c.Problems, report: &api.ClusterReport{}})
	return o
}

// describeState returns an overview without risks. doubts are those of an assessment.
func describeState(c *api.Capacity, doubts []string) (o Overview) {
	if len(c.Hosts) == 0 && len(c.Silent) == 0 {
		o.State, o.Failover = []string{verdict.NotChecked}, api.VerdictUnknown
		o.addStep(urgentFailover, "Check N+1 with `headroom capacity`.")
		return o
	}

	o.State = slices.Concat([]string{c.Summary()}, c.ExplainScenario(), c.ExplainExpected(), doubts)
	o.Failover = cmp.Or(c.Verdict.State, c.JudgeFailover().State)
	if len(doubts) > 0 {
		o.addStep(urgentFailover, "Clear up what is uncertain before you rely on this verdict.")
	}

	o.addFailoverStep(c)
	o.addUsualPeakStep(c)
	if c.Runway != nil && !c.LacksPlaces() {
		o.addRunway(c)
		if !c.Comeback.IsShort() {
			o.State = append(o.State, c.ExplainComeback()...)
		}
	}
	if len(doubts)+len(c.Verdict.ListUnknowns()) == 0 {
		o.addSpareHosts(c)
	}
	o.State = append(o.State, describeAge(c.AgeS)...)
	return o
}

// addUsualPeakStep also takes the colour of a plain OK from the headline.
func (o *Overview) addUsualPeakStep(c *api.Capacity) {
	const step = "Add capacity or shrink guests, unless that load has ended for good."

	switch {
	case !c.FailsAtUsualPeak():
		return
	case len(c.Expected.Uncordons) > 0:
		o.addStep(urgentFailover, "Uncordon "+names.ListFew(c.Expected.Uncordons)+" before that load returns.")
	case c.Scenario != nil:
		o.addStep(urgentFailover, step)
	default:
		o.addStep(urgentFailover, step+" Try it with `headroom capacity --add-hosts 1`.")
	}

	if o.Failover == api.VerdictOK {
		o.Failover = api.VerdictUnknown
	}
}

// addFailoverStep adds what would restore N+1.
func (o *Overview) addFailoverStep(c *api.Capacity) {
	var bound []string
	lacksCapacity := c.LacksCapacity()
	for _, loss := range slices.Concat(c.Hosts, c.Zones) {
		for _, vm := range loss.Homeless {
			lacksCapacity = lacksCapacity || !vm.IsBound
			if vm.IsBound && !slices.Contains(bound, vm.Name) {
				bound = append(bound, vm.Name)
			}
		}
	}

	switch {
	case len(c.Silent) > 0:
		o.addStep(urgentOutage, adviseOnMissingHost(c))
	case len(c.NeededForQuorum) > 0 && (c.Remedy == nil || c.Remedy.Purchase == nil):
		o.addStep(urgentFailover, "Make the quorum independent of any single host.")
	case slices.ContainsFunc(c.Hosts, func(l api.Loss) bool { return l.HasTimedOut }):
		o.addStep(urgentFailover, "Find the slow host or storage, and check again.")
	}
	o.addStep(urgentFailover, describeBoundVMs(c.Unplaced))
	o.addStep(urgentFailover, c.DescribeRemedy())
	o.addRecoverySteps(c)
	if lacksCapacity && c.Comeback != nil {
		o.addStep(urgentFailover, "Guests that are off count in their usual hours. If one will not start again soon, free its memory: `"+
			shell.FormatCommand("headroom reserve", "--release", c.Comeback.Example)+"`")
	}
	switch {
	case c.Remedy != nil || !lacksCapacity || len(c.Silent) > 0:
	case c.HoldsAtMeasuredUse():
		o.addStep(urgentFailover, "Check which guests fill their memory when they boot. Shrink them, or restart them last after a failure.")
	case c.Runway != nil && c.Runway.RepairMigrations > 0:
		o.addStep(urgentFailover, "Look for the migrations that restore N+1 with `headroom plan`.")
	case c.Runway == nil || c.Runway.State != api.RunwayExhausted || c.Runway.Extension == nil:
		o.addStep(urgentFailover, "Shrink or stop VMs, or try hosts of another size with `headroom capacity --host-cores N --host-memory SIZE`.")
	}
	if len(bound) > 0 && len(c.Silent) == 0 {
		o.addStep(urgentFailover, "Check that these guests may stay down with their host: "+names.ListFew(bound)+".")
	}
}

// describeBoundVMs names those that lack a place for another cause than capacity; empty: there are none.
func describeBoundVMs(unplaced []api.HomelessVM) string {
	bound := slices.DeleteFunc(slices.Clone(unplaced), func(vm api.HomelessVM) bool { return !vm.IsBound })
	if len(bound) == 0 {
		return ""
	}

	text := fmt.Sprintf("More capacity gives %s no place: %s.", bound[0].Name, bound[0].Reason)
	if len(bound) > 1 {
		text += fmt.Sprintf(" Nor does it help %s.", Count(len(bound)-1, "further guest"))
	}
	return text
}

func (o *Overview) addRunway(c *api.Capacity) {
	r := c.Runway
	o.State = append(o.State, c.DescribeRunway())
	if margin := c.DescribeMargin(); margin != "" {
		o.State = append(o.State, margin)
	}
	if r.Reason != "" && !strings.Contains(r.Summary(), r.Reason) {
		o.State = append(o.State, "CPU and memory have no date: "+r.Reason+".")
	}

	const maxListed = 3
	for _, t := range r.Trends[:min(len(r.Trends), maxListed)] {
		if t.State == api.RunwayEnds && t.Resource == api.ResourceStorage && t.Limit-t.Level > lowStorageDays*t.PerDay {
			o.addStep(urgentGrowth, "Find out what grows in "+t.Name()+".")
		}
	}

	if slices.ContainsFunc(r.Trends, r.IsTight) {
		o.addStep(urgentGrowth, "Find out which guests are planned, and see what they need with `headroom capacity --growth 20`.")
	}

	switch {
	case c.Remedy == nil && r.State == api.RunwayExhausted:
		o.addStep(urgentFailover, r.DescribeRemedy())
	case !r.HasGrowth():
	case c.Remedy != nil && c.Remedy.Purchase != nil && r.Extension != nil:
		o.addStep(urgentGrowth, r.DescribeRemedy()+" That includes the purchase for N+1.")
	default:
		o.addStep(urgentGrowth, r.DescribeRemedy())
	}
}

// addSpareHosts advises giving up no host while the load grows.
func (o *Overview) addSpareHosts(c *api.Capacity) {
	if c.Surplus != nil && c.Surplus.HostHours > 0 && c.MayAdviseSpareHosts() {
		o.addStep(urgentSaving, c.Surplus.Explain(0)[0]+" `headroom capacity -v` has the conditions.")
	}
}

// A pool that is full within lowStorageDays is low on space.
const lowStorageDays = 14
