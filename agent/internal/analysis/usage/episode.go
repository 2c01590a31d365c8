package usage

import (
	"time"

	"headroom/agent/api"
)

const (
	// episodeShare is the share of lost time from which a step belongs to an episode.
	episodeShare = 0.1
	// An incident has lasted for a step of the history, and has cost its guest a minute.
	leastIncidentTime = CoarseStep
	leastIncidentLoss = time.Minute
)

// lossResources are those of LossMetrics.
var lossResources = [len(LossMetrics)]api.Resource{api.ResourceCPU, api.ResourceMemory, api.ResourceDisk, api.ResourceNetwork}

// Episode is an unbroken run of steps in which a VM lost much of its time.
type Episode struct {
	From    time.Time `json:"from"`
	Seconds float64   `json:"seconds"`
	LostS   float64   `json:"lost_s"`
	// Resource is that of its first step.
	Resource api.Resource `json:"resource"`
}

// IsIncident reports whether the episode is long and deep enough to be reported.
func (e Episode) IsIncident() bool {
	return e.Seconds >= leastIncidentTime.Seconds() && e.LostS >= leastIncidentLoss.Seconds()
}

// extend returns the episode after one more step, which may end it.
func (e Episode) extend(table Table, g Grid, step int) Episode {
	share, resource := findLargestLoss(table.Measured, step)
	if share < episodeShare {
		return Episode{}
	}

	if e.Seconds == 0 {
		e.From, e.Resource = g.StartOf(step), resource
	}
	e.Seconds += table.Seconds.At(step)
	e.LostS += min(1, share) * table.Seconds.At(step)
	return e
}

func findLargestLoss(measured Columns, step int) (share float64, resource api.Resource) {
	used, waited := measured[api.MetricCPU].Mean.At(step), measured[api.MetricCPUWait].Mean.At(step)
	if IsNoticeableWait(used, waited) {
		share, resource = WaitShare(used, waited), api.ResourceCPU
	}

	for i, metric := range LossMetrics {
		if loss := measured[metric].Mean.At(step); loss > share && lossResources[i] != api.ResourceCPU {
			share, resource = loss, lossResources[i]
		}
	}
	return share, resource
}

// FindEpisode returns the worst one. Totals of an earlier release have only their worst step.
func (t *Totals) FindEpisode() Episode {
	if t.Episode.Seconds > 0 || t.Worst.CoreSeconds == 0 {
		return t.Episode
	}

	seconds := CoarseStep.Seconds()
	return Episode{From: t.Worst.At, Seconds: seconds, LostS: t.Worst.Share * seconds, Resource: api.ResourceCPU}
}

// addTotals adds those of a part of the period that ends at to.
func (a *Account) addTotals(part *Totals, to time.Time) {
	a.Totals.AddTotals(part)

	episode := part.FindEpisode()
	if episode.IsIncident() && to.Sub(episode.From) < api.IncidentAge && episode.LostS > a.Incident.LostS {
		a.Incident = episode
	}
}
