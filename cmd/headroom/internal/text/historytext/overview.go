package historytext

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/names"
	"headroom/cmd/headroom/internal/text/display"
	"headroom/internal/agentless"
	"headroom/internal/storagetext"
)

// Overview opens a report and a capacity check. Each list has the most urgent sentence first.
type Overview struct {
	State, Risks, Benefit []string
	steps                 []nextStep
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

func (o *Overview) addRisk(format string, args ...any) {
	o.Risks = append(o.Risks, fmt.Sprintf(format, args...))
}

// ListSteps returns what to do next, in order of urgency.
func (o Overview) ListSteps() (texts []string) {
	for _, step := range slices.SortedStableFunc(slices.Values(o.steps), func(a, b nextStep) int { return cmp.Compare(a.urgency, b.urgency) }) {
		texts = append(texts, step.text)
	}
	return texts
}

// ListLines returns the overview for a terminal.
func (o Overview) ListLines() (lines []string) {
	addSection := func(label string, sentences []string) {
		for _, sentence := range sentences {
			lines = append(lines, fmt.Sprintf("%-9s%s", label, sentence))
			label = ""
		}
	}

	risks, steps := o.Risks, o.ListSteps()
	for i := range steps {
		steps[i] = fmt.Sprintf("%d. %s", i+1, steps[i])
	}
	if len(risks) == 0 {
		risks = []string{"None found beyond the state above."}
	}
	if len(steps) == 0 {
		steps = []string{"Nothing to do."}
	}

	addSection("State:", o.State)
	addSection("Risks:", risks)
	addSection("Next:", steps)
	addSection("Benefit:", o.Benefit)
	return lines
}

// NewOverview sums up a capacity check. assessed is nil if agents have answered.
func NewOverview(c *api.Capacity, assessed *agentless.Findings) (o Overview) {
	if len(c.Hosts) == 0 && len(c.Silent) == 0 {
		o.State = []string{"N+1 unknown: the capacity could not be checked."}
		o.addStep(urgentFailover, "Check N+1 with `headroom capacity`.")
		return o
	}

	o.State = []string{c.Summary()}
	for _, h := range c.Silent {
		o.addRisk("No data from %s: %s.", h.Host, h.Problem)
	}
	o.Risks = append(o.Risks, c.ExplainQuorum()...)
	if assessed != nil {
		o.State = append(o.State, ListDoubts(assessed)...)
	}
	isUncertain := len(o.State) > 1
	if isUncertain {
		o.addStep(urgentFailover, "Clear up what is uncertain before you rely on this verdict.")
	}

	o.addFailoverStep(c)
	o.addLowStorage(c.Storage, cmp.Or(assessed, &agentless.Findings{}).FullStorages)
	if c.Runway != nil && len(c.Unplaced) == 0 {
		o.addRunway(c.Runway)
		o.addPeaks(c)
	}
	if !isUncertain {
		o.addSpareHosts(c)
	}
	return o
}

// addFailoverStep covers the causes for which the runway has no remedy.
func (o *Overview) addFailoverStep(c *api.Capacity) {
	var bound []string
	lacksCapacity := len(c.Unplaced) > 0
	for _, loss := range slices.Concat(c.Hosts, c.Zones) {
		for _, vm := range loss.Homeless {
			lacksCapacity = lacksCapacity || !vm.IsBound
			if vm.IsBound && !slices.Contains(bound, vm.Name) {
				bound = append(bound, vm.Name)
			}
		}
	}

	hasRemedy := c.Runway != nil && len(c.Unplaced) == 0 && (c.Runway.State == api.RunwayExhausted || c.Runway.RepairMigrations > 0) &&
		c.Runway.DescribeRemedy() != ""
	switch {
	case len(c.Silent) > 0:
		o.addStep(urgentOutage, "Find out why "+c.Silent[0].Host+" is missing, and check again.")
	case len(c.NeededForQuorum) > 0:
		o.addStep(urgentFailover, "Make the quorum independent of any single host.")
	case slices.ContainsFunc(c.Hosts, func(l api.Loss) bool { return l.HasTimedOut }):
		o.addStep(urgentFailover, "Find the slow host or storage, and check again.")
	}
	if c.HoldsAtMeasuredUse() {
		o.addStep(urgentFailover, "Check which guests fill their memory when they boot. Shrink them, or restart them last after a failure.")
	} else if lacksCapacity && !hasRemedy && len(c.Silent) == 0 {
		o.addStep(urgentFailover, "Shrink or stop VMs, or add a host. The flag --add-hosts of `headroom capacity` shows how many restore N+1.")
	}
	if len(bound) > 0 && len(c.Silent) == 0 {
		o.addStep(urgentFailover, "Check that these guests may stay down with their host: "+names.ListFew(bound)+".")
	}
}

func (o *Overview) addRunway(r *api.Runway) {
	o.State = append(o.State, r.Summary())
	if r.Margin != nil && (r.State != api.RunwayExhausted || *r.Margin != api.GrowthMargin{}) {
		o.State = append(o.State, r.DescribeMargin())
	}
	if r.Reason != "" && !strings.Contains(r.Summary(), r.Reason) {
		o.State = append(o.State, "CPU and memory have no date: "+r.Reason+".")
	}

	const maxListed = 3
	for _, t := range r.Trends[:min(len(r.Trends), maxListed)] {
		if t.IsUnclear && r.State == api.RunwayEnds {
			o.addRisk("The growth of %s is unclear, so it may run out sooner.", t.Name())
		}
		isOvertaken := r.State == api.RunwayExhausted && t.Resource != api.ResourceStorage
		if t.State == api.RunwayEnds && !isOvertaken && !strings.Contains(r.Summary(), t.DescribeEnd()) {
			o.addRisk("At the present growth, %s.", t.DescribeEnd())
		}
		if t.State == api.RunwayEnds && t.Resource == api.ResourceStorage && t.Limit-t.Level > lowStorageDays*t.PerDay {
			o.addStep(urgentGrowth, "Find out what grows in "+t.Name()+".")
		}
	}

	if r.State == api.RunwayExhausted || r.RepairMigrations > 0 {
		o.addStep(urgentFailover, r.DescribeRemedy())
	} else {
		o.addStep(urgentGrowth, r.DescribeRemedy())
	}
}

func (o *Overview) addPeaks(c *api.Capacity) {
	if slices.ContainsFunc(c.Peaks, func(p api.StoredPeak) bool { return p.Level > p.Capacity }) {
		o.Risks = append(o.Risks, c.ExplainPeaks()...)
		o.addStep(urgentGrowth, "Check whether the earlier peak can return.")
	} else {
		o.State = append(o.State, c.ExplainPeaks()...)
	}
}

// addSpareHosts advises giving up no host while the load grows.
func (o *Overview) addSpareHosts(c *api.Capacity) {
	if c.Surplus != nil && c.Surplus.HostHours > 0 && (c.Runway == nil || !c.Runway.HasGrowth()) {
		o.addStep(urgentSaving, c.Surplus.Explain(0)[0]+" `headroom capacity -v` has the conditions.")
	}
}

// A pool that is full within lowStorageDays is low on space.
const lowStorageDays = 14

func (o *Overview) addLowStorage(pools []api.StoragePool, others []agentless.FullStorage) {
	const maxListed = 3
	var risks, low []string
	addStorage := func(name, host, state string) {
		if host != "" {
			name += " on " + host
		}
		risks = append(risks, "Storage "+name+" "+state+".")
		low = append(low, name)
	}

	for _, pool := range pools {
		if pool.Data.IsLow {
			addStorage(pool.Name, pool.Host, storagetext.DescribeSpace(&pool.Data))
		}
		if pool.Metadata != nil && pool.Metadata.IsLow {
			addStorage(pool.Name+" (metadata)", pool.Host, storagetext.DescribeSpace(pool.Metadata))
		}
	}
	for _, s := range others {
		addStorage(s.Name, s.Host, "is "+display.Percent(s.UsedShare)+" full")
	}
	if len(low) > 0 {
		o.addStep(urgentOutage, "Free or add space in storage "+names.ListFew(low)+".")
	}

	low = nil
	for _, pool := range pools {
		if pool.Unknown == api.SpaceNoAnswer {
			addStorage(pool.Name, pool.Host, "is not active, or does not answer")
		}
	}
	if len(low) > 0 {
		o.addStep(urgentOutage, "Check the storage that is inactive or does not answer: "+names.ListFew(low)+".")
	}

	o.Risks = append(o.Risks, risks[:min(len(risks), maxListed)]...)
	if len(risks) > maxListed {
		o.addRisk("Further storage problems: %d.", len(risks)-maxListed)
	}
}
