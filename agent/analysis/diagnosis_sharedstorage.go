package analysis

import (
	"cmp"
	"slices"

	"headroom/agent/api"
	model "headroom/agent/resource"
)

// findStorageIncidents returns the times in which the victim's shared storage was hung, full or slow.
// blameStorageUsers completes the last kind.
func (c *diagnosisCase) findStorageIncidents() (incidents []api.Incident) {
	for _, cause := range []api.IncidentCause{api.IncidentStorageHung, api.IncidentStorageFull, api.IncidentOverload} {
		steps := c.selectSteps(func(step int) bool { return c.findStorageCause(step) == cause })
		for _, episode := range c.splitEpisodes(steps) {
			incident := c.newIncident(cause, api.ResourceDisk, episode)
			incident.IsShared = true
			incident.Storages = c.Victim.Entry.SharedStorages
			incident.Limit = 0
			if cause == api.IncidentOverload {
				incident.LostShare = c.meanOver(episode, c.victimMeans(MetricSharedDelay))
				incident.DiskLatencyS = c.meanOver(episode, c.victimMeans(api.MetricDiskLatency))
			}
			incidents = append(incidents, incident)
		}
	}
	return incidents
}

// findStorageCause returns "" if shared storage did not hold the victim back in a step.
func (c *diagnosisCase) findStorageCause(step int) api.IncidentCause {
	isDelayed := c.victimMeans(MetricSharedDelay).At(step) >= model.NoticeableLoss
	hasOutage := func(metric api.Metric) bool {
		outage := c.victimMeans(metric)
		// The requests that have waited complete just after an outage.
		return outage.At(step) > 0 || isDelayed && outage.At(step-1) > 0
	}
	switch {
	case hasOutage(MetricSharedFull):
		return api.IncidentStorageFull
	case hasOutage(MetricSharedHung):
		return api.IncidentStorageHung
	case isDelayed:
		return api.IncidentOverload
	}
	return ""
}

// storageUser is what a VM did on shared storage during an incident on any host.
type storageUser struct {
	api.Neighbour
	// Load is in the unit of disk demand. Its median and its ceiling are those of the times in which the storage was calm.
	Load    float64 `json:"load"`
	Median  float64 `json:"median"`
	Ceiling float64 `json:"ceiling"`
	// HasHistory is false if too few such times are known.
	HasHistory bool `json:"has_history"`
}

// ListStorageUsers returns the host's largest users of an incident's storages. It needs no victim.
func (c *diagnosisCase) ListStorageUsers(incident *api.Incident) (users []storageUser) {
	first, end := c.Grid.StepsWithin(incident.From, incident.To)
	guests := map[string]*diagnosedGuest{}
	for i := range c.Guests {
		guest := &c.Guests[i]
		measured := guest.Table.Measured
		findMean := func(values api.Values) float64 {
			var sum, seconds float64
			for step := first; step < end; step++ {
				sum += orZero(values.At(step) * guest.Table.Seconds.At(step))
				seconds += orZero(c.Host.Seconds.At(step))
			}
			return sum / max(1, seconds)
		}
		user := storageUser{Load: findMean(measured[MetricSharedLoad].Mean)}
		user.Neighbour = api.Neighbour{VM: guest.Entry.ID, Name: guest.Entry.Name, Resource: api.ResourceDisk,
			Used: findMean(measured.UseOf(api.ResourceDisk).Mean), IOPS: findMean(measured[api.MetricDiskIOPS].Mean)}
		isOnStorage := slices.ContainsFunc(guest.Entry.SharedStorages, func(name string) bool { return slices.Contains(incident.Storages, name) })
		if isOnStorage && user.Load > 0 {
			users = append(users, user)
			guests[user.VM] = guest
		}
	}
	users = keepLargestUsers(users)
	for i := range users {
		c.addCalmUse(&users[i], guests[users[i].VM], first)
	}
	return users
}

// keepLargestUsers sorts users by their load, and limits their number.
func keepLargestUsers(users []storageUser) []storageUser {
	slices.SortStableFunc(users, func(a, b storageUser) int { return cmp.Compare(b.Load, a.Load) })
	return users[:min(len(users), maxSuspects)]
}

// addCalmUse goes by the latest calmSteps before the onset in which the VM was not delayed.
func (c *diagnosisCase) addCalmUse(user *storageUser, guest *diagnosedGuest, onset int) {
	var loads, uses api.Values
	addSteps := func(vm metricColumns, end int) {
		used := vm.UseOf(api.ResourceDisk).Mean
		for step := end - 1; step >= 0 && len(loads) < calmSteps; step-- {
			if vm[MetricSharedDelay].Mean.At(step) < model.NoticeableLoss {
				loads = append(loads, vm[MetricSharedLoad].Mean.At(step))
				uses = append(uses, used.At(step))
			}
		}
	}
	addSteps(guest.Table.Measured, onset-1) // the step before the onset may have a part of the incident already
	baseline := c.ReadBaseline(user.VM)
	addSteps(baseline.Measured, len(baseline.Seconds)-1)
	if len(loads) == 0 {
		addSteps(guest.Table.Measured, onset)
	}
	user.HasHistory = len(loads) > 0
	user.IsNew = !user.HasHistory && c.isNewOnHost(guest, baseline, onset)
	user.Median = orZero(findQuantile(loads, 0.5))
	user.Ceiling = orZero(findQuantile(loads, ceilingQuantile))
	user.Usual = api.KnownOrNil(findQuantile(uses, 0.5))
}

// blameStorageUsers sets the cause and the consumers of an incident from the users on all hosts.
func blameStorageUsers(incident *api.Incident, victim string, users []storageUser) {
	var suspects []suspect
	for _, user := range keepLargestUsers(users) {
		s := suspect{Neighbour: user.Neighbour, load: user.Load, ceiling: user.Ceiling}
		s.IsCause = false
		if user.HasHistory || user.IsNew {
			s.increase = max(0, user.Load-user.Median)
		}
		suspects = append(suspects, s)
	}
	blameSuspects(incident, suspects, 0)
	isOtherCause := func(n api.Neighbour) bool { return n.IsCause && n.VM != victim }
	if incident.Cause == api.IncidentNeighbour && !slices.ContainsFunc(incident.Consumers, isOtherCause) {
		incident.Cause = api.IncidentOwnLoad
	}
}
