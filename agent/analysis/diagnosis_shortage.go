package analysis

import (
	"slices"

	"headroom/agent/api"
	"headroom/agent/history"
	model "headroom/agent/resource"
	"headroom/internal/units"
)

// minTraffic is what a VM must transfer to be affected by a saturated disk or network, in bytes per second.
const minTraffic = 10e3

// minOwnShare of the load on a disk or an uplink makes the host itself the cause. If no VM stands out, so does a share
// that is minOwnRise above the usual one.
const minOwnShare, minOwnRise = 0.45, 0.15

var ownShareOf = map[api.Resource]api.Metric{api.ResourceDisk: MetricOwnDisk, api.ResourceNetwork: MetricOwnNetwork}

var kindOf = map[api.Resource]units.Resource{
	api.ResourceCPU: units.CPU, api.ResourceMemory: units.Memory, api.ResourceDisk: units.Disk, api.ResourceNetwork: units.Network,
}

// findCapacity returns that of a resource in the unit of an incident; 0: it is not known.
func (c *diagnosisCase) findCapacity(resource api.Resource) float64 {
	if pool := c.Resources.Bottleneck(kindOf[resource]); pool.Unit != model.IOPS {
		return pool.Capacity
	}
	return 0
}

func (c *diagnosisCase) isConfigured(resource api.Resource) bool {
	return c.Resources.Bottleneck(kindOf[resource]).Source == model.Configured
}

func (c *diagnosisCase) victimLoss(resource api.Resource) api.Values {
	return c.victimMeans(lossMetrics[kindOf[resource]])
}

func (c *diagnosisCase) findSwapping() []api.Incident {
	faults, swapped, lost := c.victimMeans(MetricMajorFaults), c.victimMeans(MetricSwapIn), c.victimLoss(api.ResourceMemory)
	steps := c.selectSteps(func(step int) bool {
		hasSlowFaults := (faults.At(step) > 0 || c.HasOnlyPressure) && lost.At(step) >= model.NoticeableLoss
		return faults.At(step) >= model.SwapFaults || hasSlowFaults || swapped.At(step) >= model.GuestSwapBytes && lost.At(step) > 0
	})
	return c.explainShortage(api.ResourceMemory, steps, c.Host.Measured[api.MetricMemoryResident].Mean)
}

// findBusierDirection returns the load of the host's network, whose limit applies to each direction.
func (c *diagnosisCase) findBusierDirection() api.Values {
	load := c.Grid.NewValues()
	host := c.Host.Measured
	received := addValues(host[api.MetricNetRx].Mean, host[MetricStorageRx].Mean)
	sent := addValues(host[api.MetricNetTx].Mean, host[MetricStorageTx].Mean)
	for step := range load {
		load[step] = max(orZero(received.At(step)), orZero(sent.At(step)))
	}
	return load
}

// findSaturation goes by the victim's loss. Where that was not stored, or a limit is configured, a full host counts too.
func (c *diagnosisCase) findSaturation(resource api.Resource, load api.Values) []api.Incident {
	limit, own, lost := c.findCapacity(resource), c.Victim.Table.Measured.UseOf(resource).Mean, c.victimLoss(resource)
	steps := c.selectSteps(func(step int) bool {
		if resource == api.ResourceDisk && waitsForSharedStorage(c.Victim.Table.Measured, step) {
			return false // see findStorageIncidents
		}
		if resource == api.ResourceDisk && c.usesSharedStorage(&c.Victim) && lacksCPU(c.Victim.Table.Measured, step) {
			return false // only QEMU measures that latency, and its own CPU wait is part of it
		}
		isFull := limit > 0 && load.At(step) >= limitShare*limit && own.At(step) >= minTraffic
		return lost.At(step) >= model.NoticeableLoss || isFull && (c.isConfigured(resource) || !isKnownValue(lost.At(step)))
	})
	byCopies, others := c.separateCopies(resource, steps, load)
	return append(c.explainShortage(resource, others, load), byCopies...)
}

func (c *diagnosisCase) explainShortage(resource api.Resource, steps stepSet, load api.Values) (incidents []api.Incident) {
	for _, episode := range c.splitEpisodes(steps) {
		incident := c.newIncident(api.IncidentOverload, resource, episode)
		incident.Used = c.meanOver(episode, load)
		suspects := c.listSuspects(resource, episode)
		if resource == api.ResourceDisk {
			incident.DiskLatencyS = c.meanOver(episode, c.victimMeans(api.MetricDiskLatency))
			incident.IsShared = c.usesSharedStorage(&c.Victim)
			suspects = slices.DeleteFunc(suspects, func(s suspect) bool { return c.usesSharedStorage(s.guest) != incident.IsShared })
		}
		if incident.IsShared {
			incident.Limit = 0
		}
		blameSuspects(&incident, suspects, 0)
		if own := c.meanOver(episode, c.Host.Measured[ownShareOf[resource]].Mean); c.isHostCause(&incident, own) {
			blameHost(&incident, own)
		}
		if incident.Cause == api.IncidentOverload && c.staysBelowLimit(&incident, episode) {
			incident.Cause = api.IncidentUnexplained
		}
		incidents = append(incidents, incident)
	}
	return incidents
}

// staysBelowLimit reports whether even the peaks of a host's traffic deny an overload.
func (c *diagnosisCase) staysBelowLimit(incident *api.Incident, steps stepSet) bool {
	if incident.Resource == api.ResourceMemory {
		return false
	}
	peak := c.meanOver(steps, c.Host.Measured.UseOf(incident.Resource).Peak)
	return max(peak, incident.Used) < incident.Limit/2
}

func (c *diagnosisCase) isHostCause(incident *api.Incident, ownShare float64) bool {
	usual := findQuantile(c.ReadBaseline(history.HostKey).Measured[ownShareOf[incident.Resource]].Mean, 0.5)
	isOnlyChange := incident.Cause == api.IncidentOverload && ownShare-usual >= minOwnRise
	return !incident.IsShared && (ownShare >= minOwnShare || isOnlyChange)
}

func blameHost(incident *api.Incident, share float64) {
	incident.Cause, incident.HostShare = api.IncidentHostLoad, share
	for i := range incident.Consumers {
		incident.Consumers[i].IsCause = false
	}
}

// usesSharedStorage reports whether the storage of a VM is known, and none of it is local.
func (c *diagnosisCase) usesSharedStorage(guest *diagnosedGuest) bool {
	_, isKnown := guest.Table.Measured[api.MetricLostDisk]
	_, isLocal := guest.Table.Measured[MetricDiskDemand]
	return isKnown && !isLocal && !c.isConfigured(api.ResourceDisk)
}

// findLoad returns what a VM's use of a resource costs the host. Small disk requests cost more than their bytes.
func findLoad(vm metricColumns, resource api.Resource) api.Series {
	use := vm.UseOf(resource)
	iops, hasIOPS := vm[api.MetricDiskIOPS]
	if resource != api.ResourceDisk || !hasIOPS {
		return use
	}
	weigh := func(bytes, requests api.Values) api.Values {
		load := make(api.Values, len(requests))
		for step, rate := range requests {
			if load[step] = bytes.At(step); isKnownValue(rate) {
				load[step] = max(orZero(load[step]), rate*model.RequestBytes)
			}
		}
		return load
	}
	return api.Series{Mean: weigh(use.Mean, iops.Mean), Peak: weigh(use.Peak, iops.Peak)}
}
