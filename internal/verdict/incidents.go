package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/incidenttext"
	"headroom/internal/plural"
)

// addIncidents describes the one that has cost most time, and counts the others.
func (r *risks) addIncidents(incidents []api.ClusterIncident) {
	if len(incidents) == 0 {
		return
	}

	worst := slices.MaxFunc(incidents, func(a, b api.ClusterIncident) int { return cmp.Compare(a.LostS, b.LostS) })
	text := incidenttext.Describe(&worst)
	if len(incidents) > 1 {
		text += fmt.Sprintf(" That was the worst of %s.", plural.Count(len(incidents), "incident"))
	}

	middle := worst.From.Add(min(worst.To.Sub(worst.From)/2, incidenttext.ExplainedTime))
	*r = append(*r, api.VerdictCause{Code: api.CauseIncident, Host: worst.Hosts[0], Subject: incidenttext.FindVictim(&worst).Name, At: middle, Text: text})
}

// listRecentWaits stands in for the incidents of an earlier release, which knows only each guest's worst five minutes of CPU wait.
func listRecentWaits(a *api.Assessment, now time.Time) (incidents []api.ClusterIncident) {
	const leastWait = 60 // core-seconds
	waited, _, _ := a.ListGuests()
	for _, c := range waited {
		if c.WorstAt == nil || now.Sub(*c.WorstAt) >= api.IncidentAge || c.WaitCS < leastWait || len(c.Hosts) == 0 {
			continue
		}

		incidents = append(incidents, api.ClusterIncident{From: *c.WorstAt, To: c.WorstAt.Add(api.ImportStep), Hosts: c.Hosts, Resource: api.ResourceCPU,
			Guests: []api.SlowedGuest{{VM: c.ID, Name: c.Name}}, GuestCount: 1, LostS: c.WaitCS, WorstShare: c.WorstWaitShare})
	}
	return incidents
}
