package maintenance

import (
	"errors"
	"time"

	"headroom/agent/capacity"
	"headroom/agent/driver"
	"headroom/planner"
	"headroom/planner/packing"
)

// ReportBuilder is a capacity.Reporter. Set its fields before the first report.
type ReportBuilder struct {
	Reservations    *capacity.Reservations
	Drainer         *Drainer
	Policy          func() planner.Policy
	DescribePower   func() *packing.Power
	DescribeMachine func() packing.Machine
	// AddIdentities adds how the platform names the host and its guests, and their replicas; nil: nothing does.
	AddIdentities func(*packing.HostReport)
	Shutdown      *ShutdownJudge   // nil: nothing is known to keep the host on
	Evacuator     driver.Evacuator // nil: the platform has no HA manager
}

// BuildReport returns this host's capacity report. Without all its data it has none.
func (b *ReportBuilder) BuildReport() (*packing.HostReport, error) {
	now := time.Now()
	h, holds := b.Reservations.HostWithHolds(now)
	if len(h.Missing) > 0 {
		return nil, errors.New("missing data: " + h.Missing[0])
	}
	report := packing.NewHostReport(h, holds, b.Policy(), now)
	report.Power = b.DescribePower()
	report.Machine = b.DescribeMachine()
	if b.Shutdown != nil {
		report.StaysOn = b.Shutdown.WhyStaysOn()
		report.SpareVoters = b.Shutdown.countSpareVoters()
		report.Votes = b.Shutdown.tallyVotes()
	}
	b.Drainer.addToReport(report)
	b.addHA(report)
	if b.AddIdentities != nil {
		b.AddIdentities(report)
	}
	return report, nil
}

func (b *ReportBuilder) addHA(report *packing.HostReport) {
	if b.Evacuator == nil {
		return
	}

	manager, guests := b.Evacuator.DescribeHA()
	if manager == nil {
		return
	}

	manager.OwnMiB = new(report.MeasureOwnMemory())
	report.HA = manager
	for i := range report.VMs {
		vm := &report.VMs[i]
		vm.HA = guests[vm.Need.VM].Resource
		vm.Configured = guests[vm.Need.VM].Configured
	}
}

// BuildDegradedReport is BuildReport, but a host that lacks data reports its last known VMs, and is closed to others.
func (b *ReportBuilder) BuildDegradedReport() (*packing.HostReport, error) {
	now := time.Now()
	h, holds := b.Reservations.HostWithHolds(now)
	if len(h.Missing) == 0 || len(h.VMs) == 0 { // it may never have listed its VMs
		return b.BuildReport()
	}
	report := packing.NewHostReport(h, holds, b.Policy(), now)
	report.Machine = b.DescribeMachine()
	b.Drainer.addToReport(report)
	report.Closed = "missing data: " + h.Missing[0]
	report.IsDegraded = true
	return report, nil
}
