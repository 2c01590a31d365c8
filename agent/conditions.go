package agent

import (
	"headroom/agent/capacity"
	"headroom/internal/ha"
	"headroom/planner"
)

// readConditions collects what a survey of the cluster depends on, besides the planner's view of this host.
func (a *Agent) readConditions() capacity.Conditions {
	info := a.state.Info()

	conditions := capacity.Conditions{
		Acceptances:       a.findings.ListAcceptances(),
		HistoryChanges:    a.analysis.CountChanges(),
		Votes:             info.Votes,
		StaysOn:           a.maintenance.Shutdown.WhyStaysOn(),
		HypervisorVersion: info.Version,
	}

	for r, shortage := range a.state.Published().Shortages.Full {
		conditions.IsFull[r] = shortage.Holds
	}

	if power := a.power.DescribeForReport(); power != nil {
		conditions.MaySleep = power.MaySleep
	}

	evacuator := a.driver.Features().HA
	if evacuator == nil {
		return conditions
	}

	manager, guests := evacuator.DescribeHA()
	if manager != nil {
		conditions.HAScheduler, conditions.HAOpen = manager.Scheduler, manager.Open
	}

	conditions.HAResources = map[planner.VMID]*ha.Resource{}
	for id, guest := range guests {
		conditions.HAResources[id] = guest.Resource
	}

	return conditions
}
