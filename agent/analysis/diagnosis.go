package analysis

import (
	"cmp"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	model "headroom/agent/resource"
)

const (
	// limitShare of a limit counts as having reached it.
	limitShare = 0.9
	// fullShare of its CPUs is the least load at which a host explains a wait.
	fullShare = 0.75
	// minHostShare of the CPUs is the least that the host itself must use to be the cause.
	minHostShare = 0.1
)

// diagnosisMetrics are those that a diagnosisCase needs.
var diagnosisMetrics = slices.Concat(allMetrics, contentionMetrics,
	[]api.Metric{MetricMajorFaults, MetricOverhead, MetricDiskDemand, MetricSwapIn, MetricAtIOLimit},
	[]api.Metric{MetricOwnDisk, MetricOwnNetwork},
	sharedWaitMetrics, []api.Metric{MetricSharedLoad, MetricStorageRx, MetricStorageTx})

// diagnosedGuest is a VM with what the host has measured of it.
type diagnosedGuest struct {
	Entry catalogEntry
	Table usageTable
}

// diagnosisCase is the history of one host in the period of a question.
type diagnosisCase struct {
	HostName string
	Grid     timeGrid
	// Resources has the present capacities of the host.
	Resources model.Host
	Host      usageTable
	Victim    diagnosedGuest
	// Guests are all VMs that the host has measured, including the victim.
	Guests []diagnosedGuest
	// HasOnlyPressure is true for a manager's statistics, whose losses are pressure figures, and which have no CPU wait.
	HasOnlyPressure bool
	// Copies are the migrations from and to the host.
	Copies []api.PastMigration
	// ReadBaseline returns the week before the period in steps of coarseStep, for a VM or history.HostKey.
	ReadBaseline func(id string) usageTable
}

// stepSet lists steps of the grid, in order.
type stepSet []int

func (c *diagnosisCase) selectSteps(isAffected func(step int) bool) (steps stepSet) {
	for step, seconds := range c.Victim.Table.Seconds {
		if seconds > 0 && isAffected(step) {
			steps = append(steps, step)
		}
	}
	return steps
}

func (c *diagnosisCase) sumSeconds(steps stepSet) (seconds float64) {
	for _, step := range steps {
		seconds += c.Victim.Table.Seconds[step]
	}
	return seconds
}

// meanOver returns the mean while the victim was measured in some steps. Unknown values count as 0.
func (c *diagnosisCase) meanOver(steps stepSet, values api.Values) (mean float64) {
	for _, step := range steps {
		mean += orZero(values.At(step)) * c.Victim.Table.Seconds[step]
	}
	return orZero(mean / c.sumSeconds(steps))
}

func (c *diagnosisCase) victimMeans(metric api.Metric) api.Values {
	return c.Victim.Table.Measured[metric].Mean
}

func (c *diagnosisCase) sizeAt(step int) guestSize {
	return c.Victim.Entry.SizeAt(c.Grid.StartOf(step))
}

func (c *diagnosisCase) waitShareOver(steps stepSet) float64 {
	return waitShare(c.meanOver(steps, c.victimMeans(api.MetricCPU)), c.meanOver(steps, c.victimMeans(api.MetricCPUWait)))
}

// Summarize returns the victim's means, and the unusual traffic of its neighbours.
func (c *diagnosisCase) Summarize() api.DiagnosedHost {
	steps := c.selectSteps(func(int) bool { return true })
	var lost lostTime
	for _, step := range steps {
		lost.AddStep(c.Victim.Table, step)
	}
	return api.DiagnosedHost{
		Host: c.HostName, MeasuredS: c.sumSeconds(steps), VCPUs: c.sizeAt(0).VCPUs,
		Cores: c.meanOver(steps, c.victimMeans(api.MetricCPU)), WaitShare: c.waitShareOver(steps),
		OverheadCores: c.meanOver(steps, c.victimMeans(MetricOverhead)), Loss: lost.Shares(),
		Unusual: c.findUnusualTraffic(steps), HasOnlyPressure: c.HasOnlyPressure,
	}
}

// FindIncidents returns all that has slowed the victim down, except for migrations.
func (c *diagnosisCase) FindIncidents() []api.Incident {
	return slices.Concat(
		c.findCPUWait(),
		c.findOwnCPULimit(),
		c.findOwnMemoryLimit(),
		c.findOwnIOLimit(),
		c.findSwapping(),
		c.findStorageIncidents(),
		c.findSaturation(api.ResourceDisk, c.Host.Measured.UseOf(api.ResourceDisk).Mean),
		c.findSaturation(api.ResourceNetwork, c.findBusierDirection()),
	)
}

func (c *diagnosisCase) newIncident(cause api.IncidentCause, resource api.Resource, steps stepSet) api.Incident {
	return api.Incident{
		Cause: cause, Resource: resource, Host: c.HostName, Limit: c.findCapacity(resource), LostShare: c.meanOver(steps, c.victimLoss(resource)),
		From: c.Grid.StartOf(steps[0]), To: c.Grid.StartOf(steps[len(steps)-1] + 1),
		AffectedS: c.sumSeconds(steps), WaitShare: c.waitShareOver(steps), Consumers: []api.Neighbour{}, IsPressure: c.HasOnlyPressure,
	}
}

// splitEpisodes cuts steps at long pauses, because each episode may have another cause. It keeps the longest ones.
func (c *diagnosisCase) splitEpisodes(steps stepSet) (episodes []stepSet) {
	const maxPause, maxEpisodes, minSeconds = 15 * time.Minute, 5, 10
	start := 0
	for i := 1; i <= len(steps); i++ {
		if i == len(steps) || time.Duration(steps[i]-steps[i-1])*c.Grid.Step > maxPause {
			episodes = append(episodes, steps[start:i])
			start = i
		}
	}
	episodes = slices.DeleteFunc(episodes, func(e stepSet) bool { return c.sumSeconds(e) < minSeconds })
	slices.SortStableFunc(episodes, func(a, b stepSet) int { return cmp.Compare(len(b), len(a)) })
	return episodes[:min(len(episodes), maxEpisodes)]
}

// lacksCPU reports whether a VM has noticeably waited for a CPU in a step, or has lost as much to the CPU as makes an incident.
func lacksCPU(vm metricColumns, step int) bool {
	used, waited := vm[api.MetricCPU].Mean.At(step), vm[api.MetricCPUWait].Mean.At(step)
	return isNoticeableWait(used, waited) || vm[api.MetricLostCPU].Mean.At(step) >= slowShare
}

func (c *diagnosisCase) findCPUWait() (incidents []api.Incident) {
	used := c.victimMeans(api.MetricCPU)
	steps := c.selectSteps(func(step int) bool {
		// The kernel counts throttling by the VM's own limit as waiting, too.
		limit := c.sizeAt(step).CPULimit
		isThrottled := limit > 0 && used.At(step) >= limitShare*limit
		return !isThrottled && lacksCPU(c.Victim.Table.Measured, step)
	})
	for _, episode := range c.splitEpisodes(steps) {
		incidents = append(incidents, c.explainCPUWait(episode))
	}
	return incidents
}

func (c *diagnosisCase) explainCPUWait(steps stepSet) api.Incident {
	incident := c.newIncident(api.IncidentUnexplained, api.ResourceCPU, steps)
	vms, ownValues := c.Host.Measured[api.MetricCPU], c.Host.Measured[api.MetricHostCPU].Mean
	own := c.meanOver(steps, ownValues)
	if slices.ContainsFunc(steps, func(step int) bool { return isKnownValue(ownValues.At(step)) }) {
		incident.HostCores = &own
	}
	processor := c.Resources.Processor
	incident.Used = processor.Deliver(c.meanOver(steps, vms.Mean) + own)
	suspects := c.listSuspects(api.ResourceCPU, steps)
	if c.meanOver(steps, vms.Peak)+own < fullShare*processor.FullSpeedCores {
		incident.Consumers = listConsumers(suspects)
		return incident
	}
	usualOwn := findQuantile(c.ReadBaseline(history.HostKey).Measured[api.MetricHostCPU].Mean, 0.5)
	ownIncrease := max(0, own-orZero(usualOwn))
	blamed := blameSuspects(&incident, suspects, ownIncrease)
	isHostUnusual := ownIncrease >= minHostShare*incident.Limit && ownIncrease > blamed
	if isHostUnusual || blamed == 0 && own >= incident.Limit/2 {
		incident.Cause = api.IncidentHostLoad
	}
	return incident
}

// newMigrationIncident returns the incident of a migration of the victim.
func newMigrationIncident(m api.PastMigration) api.Incident {
	return api.Incident{Cause: api.IncidentMigration, Host: m.From, From: m.Started, To: m.Ended,
		AffectedS: m.Ended.Sub(m.Started).Seconds(), Consumers: []api.Neighbour{}, Migration: &m}
}

// sortIncidents puts first what has cost the VM most time, close to the middle of the period.
func sortIncidents(incidents []api.Incident, from, to time.Time) {
	// assumedSlowdown is for the causes whose effect is not measured.
	const assumedSlowdown = 0.2
	middle, near := from.Add(to.Sub(from)/2), to.Sub(from).Seconds()/10
	relevanceOf := func(i api.Incident) float64 {
		distance := max(0, i.From.Sub(middle), middle.Sub(i.To)).Seconds() / near
		slowdown := max(i.WaitShare, i.LostShare, assumedSlowdown)
		if i.Cause == api.IncidentUnexplained && i.LostShare > 0 { // a nearly idle VM has a high waitShare, and loses little
			slowdown = i.LostShare
		}
		return max(time.Minute.Seconds(), i.AffectedS) * slowdown / (1 + distance*distance)
	}
	slices.SortStableFunc(incidents, func(a, b api.Incident) int { return cmp.Compare(relevanceOf(b), relevanceOf(a)) })
}
