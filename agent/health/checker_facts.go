package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/agent/resource"
	"headroom/agent/state"
	"headroom/planner/packing"
)

// DescribeHost returns the facts from which the reporter finds the problems between hosts.
func (c *Checker) DescribeHost() HostFacts {
	settings, now := c.opts.State.Config(), c.opts.State.Published()
	facts := HostFacts{RunningVMs: map[string]string{}, Settings: map[string]string{
		"agent.mode":                string(c.opts.State.Policy().Mode),
		"planner.strategy":          settings.Planner.Strategy,
		"planner.memory_overcommit": fmt.Sprint(settings.Planner.MemoryOvercommit),
		"planner.waive_n_plus_1":    fmt.Sprint(settings.Planner.WaivesFailover),
		"events.notify_url_file":    "not set",
	}}
	if c.opts.State.FindLoweredMode() != nil { // that is a problem of its own, or a maintenance
		delete(facts.Settings, "agent.mode")
	}

	if settings.Events.NotifyURLFile != "" { // a host without a target depends on its peers
		facts.Settings["events.notify_url_file"] = "set"
	}

	facts.SharedPools = slices.DeleteFunc(c.opts.ListStorage(), func(p api.StoragePool) bool { return !p.IsShared })
	facts.SharedStorages = c.describeSharedStorages(now)
	if !settings.Planner.WaivesFailover {
		count, isKnown := c.opts.Failover.CountUnprotected()
		facts.IsFailoverUnknown = !isKnown
		facts.UnprotectedVMs = count.Short
		facts.FitsAtMeasuredUse = count.FitsAtMeasuredUse
		facts.EndangeredVMs, facts.OverfilledHost = count.Endangered, count.Overfilled
		facts.ShortZones = c.opts.Failover.ListShortZones()
		facts.Votes = c.opts.State.Info().Votes
	}

	facts.Ceph = c.opts.Shutdown.DescribeCeph()
	facts.UnknownRunway = c.opts.Failover.WhyRunwayStaysUnknown()
	if r := c.opts.Failover.LatestRunway(); r != nil {
		facts.HasRunwayTimedOut = r.TimedOut == api.RunwayPartDates
		if r.State == api.RunwayEnds && time.Until(r.Trends[0].EndsAt) < shortRunway {
			facts.ShortRunway = "at the present growth, " + r.Trends[0].DescribeEnd()
		}
	}

	if len(now.Host.Missing) > 0 { // the list of VMs may be outdated
		return facts
	}

	moving := c.opts.Driver.Snapshot().MovingVMs()
	for i := range now.VMs[:min(len(now.VMs), maxVMs)] {
		if vm := &now.VMs[i].Domain; vm.State == platform.Running && !vm.Incoming && !slices.Contains(moving, vm.ID) {
			facts.RunningVMs[vm.ID] = packing.CutText(vm.Name, maxReportedVMName)
			facts.addWrittenDisks(vm)
		}
	}

	return facts
}

// minWitnessIOPS is the least I/O by which a host can tell that a storage serves it as usual.
const minWitnessIOPS = 1

func (c *Checker) describeSharedStorages(now *state.Snapshot) (all []StorageFacts) {
	states := c.opts.Shared.ListStates()
	for _, name := range slices.Sorted(maps.Keys(states)) {
		facts := describeStorageUse(now, name)
		if state := states[name]; state.Outage != resource.NoOutage {
			c.addOutage(&facts, state)
		}

		facts.VictimCount = len(facts.Victims)
		facts.keepLargest()
		all = append(all, facts)
	}

	return all
}

func describeStorageUse(now *state.Snapshot, name string) StorageFacts {
	facts := StorageFacts{Name: name}
	var servedIOPS, delay float64
	for i := range now.VMs {
		vm := &now.VMs[i]
		for _, use := range vm.Usage.Shared {
			if use.Storage != name {
				continue
			}

			entry := StorageVM{Name: packing.CutText(vm.Domain.Name, maxReportedVMName), Load: use.Load, IOPS: use.IOPS,
				BytesPerSecond: use.Bytes[resource.Out] + use.Bytes[resource.In], Loss: use.Loss}
			facts.Load += use.Load
			facts.Consumers = append(facts.Consumers, entry)
			if use.Loss >= resource.NoticeableLoss {
				facts.Victims = append(facts.Victims, entry)
			}

			if use.IsServedAsUsual {
				servedIOPS += use.IOPS
			}

			delay = max(delay, use.Delay)
		}
	}

	isCongested := slices.ContainsFunc(
		now.Resources.Pools,
		func(p resource.Pool) bool { return p.IsShared && p.Name == name && p.IsContended },
	)
	switch {
	case isCongested && delay >= resource.NoticeableLoss:
		facts.State = StorageIsSlow
	case servedIOPS >= minWitnessIOPS && delay < resource.NoticeableLoss:
		facts.State = StorageIsNormal
	}

	return facts
}

// addOutage makes all VMs on the storage its victims. Those that are known to wait come first.
func (c *Checker) addOutage(facts *StorageFacts, state resource.SharedState) {
	if state.Outage == resource.Hung {
		facts.State = StorageIsHung
		facts.HungSince = state.Since
		facts.IsInferred = state.IsInferred
	}

	facts.Victims = nil
	for _, id := range state.VMs {
		victim := StorageVM{Name: packing.CutText(c.opts.State.FindVMName(id), maxReportedVMName)}
		if slices.Contains(state.Stalled, id) {
			victim.Loss = 1
		}

		facts.Victims = append(facts.Victims, victim)
	}
}
