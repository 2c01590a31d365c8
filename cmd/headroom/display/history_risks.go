package display

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/verdict"
)

// Each group of risks has at most so many lines.
const (
	maxProblemLines = 5
	maxStorageLines = 3
	maxUnknownLines = 3
)

// riskWriter words the causes of a verdict on risks. It decides nothing.
type riskWriter struct {
	problems []api.HealthProblem
	// report is zero for a capacity check.
	report      *api.ClusterReport
	isAgentless bool
}

// setRisks renders a verdict, once the state is complete.
func (o *Overview) setRisks(v api.Verdict, w riskWriter) {
	o.Verdict = v
	isInState := func(c api.VerdictCause) bool { return slices.Contains(o.State, c.Text) }
	faults, unknowns := slices.DeleteFunc(v.ListFaults(), isInState), slices.DeleteFunc(v.ListUnknowns(), isInState)

	o.Risks = w.describeFaults(faults)
	var gaps []string
	for _, c := range unknowns {
		gaps = append(gaps, c.Text)
	}
	gaps = limitLines(gaps, maxUnknownLines, "Further gaps")

	switch isUnknown := len(v.ListUnknowns()) > 0; {
	case v.IsOK():
		o.Risks = []string{"None found."}
	case len(gaps) > 0 && v.State == api.VerdictUnknown:
		gaps[0] = "Unknown. " + gaps[0]
	case len(gaps) > 0:
		gaps[0] = "There may be more. " + gaps[0]
	case len(faults) == 0 && isUnknown:
		o.Risks = []string{"Unknown: see the state above."}
	case len(faults) == 0:
		o.Risks = []string{"Only the state above."}
	}
	o.Risks = append(o.Risks, gaps...)

	o.addRiskSteps(faults, w)
	o.addUnknownSteps(v.ListUnknowns())
}

func limitLines(lines []string, limit int, rest string) []string {
	if len(lines) <= limit {
		return lines
	}
	return append(lines[:limit], fmt.Sprintf("%s: %d.", rest, len(lines)-limit))
}

func (w riskWriter) findProblem(c api.VerdictCause) (api.HealthProblem, bool) {
	i := slices.IndexFunc(w.problems, func(p api.HealthProblem) bool { return p.AsCause().Text == c.Text })
	if i < 0 {
		return api.HealthProblem{}, false
	}
	return w.problems[i], true
}

func (w riskWriter) describeFaults(faults []api.VerdictCause) []string {
	var problems, failover, breaches, storages, others []string
	for _, c := range faults {
		p, isProblem := w.findProblem(c)
		switch {
		case isProblem:
			problems = append(problems, fmt.Sprintf("Open problem (%s): %s.", p.Severity, DescribeProblem(p)))
		case c.Code == api.CauseFailoverLost:
			failover = append(failover, c.Text)
		case c.Code == api.CauseRuleUnknownToHA:
			breaches = append(breaches, c.Text)
		case c.Code == api.CauseStorageSpaceLow || c.Code == api.CauseStorageUnmeasured:
			storages = append(storages, c.Text)
		default:
			others = append(others, w.describeFault(c))
		}
	}
	return slices.Concat(limitLines(problems, maxProblemLines, "Further open problems"), failover,
		limitLines(breaches, maxProblemLines, "Further rules that HA may break, which `headroom rules` lists"),
		limitLines(storages, maxStorageLines, "Further storage problems"), others)
}

// describeFault adds the reader's local time, and the figures of the report's tables.
func (w riskWriter) describeFault(c api.VerdictCause) string {
	switch c.Code {
	case api.CauseIncident:
		return "Around " + Minute(c.At) + ", " + c.Text
	case api.CauseContentionForecast:
		return "According to its current forecast, " + willBeShort(c.Host, c.Subject, c.At, w.report.At)
	case api.CauseGuestMemoryGrows:
		return fmt.Sprintf("At its present growth, %s uses all its memory around %s.", c.Subject, c.At.Local().Format(time.DateOnly))
	case api.CauseGuestsSlowed:
		slowed := verdict.ListSlowed(w.report.Assessment)
		vms := slices.DeleteFunc(slices.Clone(slowed), func(c api.Consumer) bool { return c.IsContainer })
		return fmt.Sprintf("%s lost time to contention, %s most (%s).", Guests(len(vms), len(slowed)-len(vms)), c.Subject, Loss(slowed[0].Loss))
	}
	return c.Text
}

func (o *Overview) addRiskSteps(faults []api.VerdictCause, w riskWriter) {
	subjects := map[api.CauseCode][]string{}
	hasProblem := false
	for _, c := range faults {
		if _, isProblem := w.findProblem(c); isProblem {
			hasProblem = true
			continue
		}

		subjects[c.Code] = append(subjects[c.Code], c.Subject)
		if c.Code == api.CauseIncident && !w.isAgentless {
			command := formatExplain(c.Subject, c.At)
			o.addStep(urgentContention, "See why "+c.Subject+" was slow with `"+command+"`.")
		}
	}

	addStep := func(code api.CauseCode, u urgency, format string) {
		if len(subjects[code]) > 0 {
			o.addStep(u, strings.Replace(format, "%s", names.ListFew(subjects[code]), 1))
		}
	}
	addStep(api.CauseStorageSpaceLow, urgentOutage, "Free or add space in storage %s.")
	addStep(api.CauseStorageUnmeasured, urgentOutage, "Check the storage that is inactive or does not answer: %s.")
	if hasProblem {
		o.addStep(urgentOutage, "Fix the open problems: `headroom health` has the remedies.")
	}
	o.addPeakSteps(subjects[api.CauseEarlierPeak])
	if len(subjects[api.CauseIncident]) == 0 {
		addStep(api.CauseGuestsSlowed, urgentContention, "See when %s was slow with `headroom history VM`.")
	}
	addStep(api.CauseGuestMemoryGrows, urgentContention, "Look for a memory leak in %s, or give it more memory.")
}

// addPeakSteps takes the subjects of earlier peaks: the usual one, a guest that is off, or none for imported history.
func (o *Overview) addPeakSteps(subjects []string) {
	for _, guest := range slices.Compact(subjects) {
		switch guest {
		case verdict.UsualPeak: // addUsualPeakStep has it
		case "":
			o.addStep(urgentGrowth, "Check whether that peak can return.")
		default:
			o.addStep(urgentGrowth, "Check whether the guests that are off, such as "+guest+", must be able to start after a host failure.")
		}
	}
}

// addUnknownSteps covers the gaps for which the state has no step.
func (o *Overview) addUnknownSteps(unknowns []api.VerdictCause) {
	var withoutHistory []string
	for _, c := range unknowns {
		if c.Code == api.CauseHistoryMissing {
			withoutHistory = append(withoutHistory, c.Host)
		}
	}

	if len(withoutHistory) > 0 {
		o.addStep(urgentFailover, "Repeat the report to include the history of "+names.ListFew(withoutHistory)+".")
	}
}

// DescribeNoSteps stands for an empty list of steps.
func (o Overview) DescribeNoSteps() string {
	switch o.Verdict.State {
	case api.VerdictOK:
		return "Nothing to do."
	case api.VerdictNotOK:
		return "Review the state and the risks above."
	}
	return "Check again once the cause above has ended."
}
