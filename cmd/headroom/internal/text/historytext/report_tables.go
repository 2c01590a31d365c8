package historytext

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/text/display"
)

func tabulateHosts(hosts []api.HostReport, a *api.Assessment) Table {
	t := Table{Title: "Hosts", Head: []string{"Host", "Mode", "Memory allocated", "Peak CPU", "CPU not provided"}}
	t.Note = "Peak CPU is the busiest 5 minutes, or a longer step in a report of more than 31 days."
	if a.Benefit != nil {
		t.Note += " Each pair is the load without and with headroom's migrations."
	}
	for _, h := range hosts {
		if h.Report == nil {
			t.addRow("", h.Name, display.Absent, display.Absent, display.Absent, display.Absent)
			continue
		}
		memory, cpu := display.Absent, display.Absent
		if i := slices.IndexFunc(a.Balance, func(b api.HostBalance) bool { return b.Host == h.Name }); i >= 0 {
			b := &a.Balance[i]
			memory, cpu = describeChange(b.MemoryBefore, &b.Memory), describeChange(b.PeakCPUBefore, b.PeakCPU)
		}
		t.addRow("", h.Name, h.Report.Mode, memory, cpu, display.CoreTime(h.Report.ContentionCS))
	}
	return t
}

func describeChange(before, after *float64) string {
	if before == nil || after == nil {
		return display.IfKnown(after, display.Percent)
	}
	return display.Percent(*before) + " → " + display.Percent(*after)
}

func tabulateAdvice(list []api.Advice) Table {
	t := Table{Title: "Advice", Head: []string{"VM", "First given", "From", "To", "State", "Cause"}}
	for _, a := range list {
		t.addRow(a.VM, a.VMName, display.Minute(a.First), a.From, a.To, string(a.State), NamePurpose(a.Purpose)+": "+a.Why)
	}
	return t
}

func tabulateSlowed(list []api.Consumer) Table {
	t := Table{Title: "VMs that lost most time to contention", Head: []string{"VM", "Lost time", "CPU", "Memory", "Disk", "Network"},
		Note: "`headroom history VM` shows when."}
	for _, c := range list {
		cells := []string{display.GuestName(c.Name, c.IsContainer)}
		for _, share := range ListLossShares(c.Loss) {
			cells = append(cells, display.IfKnown(share, display.LossShare))
		}
		t.addRow(c.ID, cells...)
	}
	return t
}

func tabulateWaits(list []api.Consumer) Table {
	t := Table{Title: "VMs that waited most for CPU", Head: []string{"VM", "Total wait", "Worst wait", "Worst at"},
		Note: "`headroom explain VM --at TIME` names the cause."}
	for _, c := range list {
		if c.WorstAt != nil {
			cells := []string{display.GuestName(c.Name, c.IsContainer), describeWait(&c), display.Percent(c.WorstWaitShare), display.Minute(*c.WorstAt)}
			t.Rows = append(t.Rows, Row{Cells: cells, VM: c.ID, At: *c.WorstAt})
		}
	}
	return t
}

func tabulateOversized(list []api.OversizedVM) Table {
	t := Table{Title: "Oversized VMs", Head: []string{"VM", "Size", "Peak use", "Suggested size", "History"},
		Note: explainSuggestion("90 days")}
	describeSize := func(vcpus int, memory float64) string {
		return display.Count(vcpus, "vCPU") + ", " + display.Memory(memory)
	}
	for _, o := range list {
		peak := display.Cores(o.PeakCores) + " cores"
		if o.PeakMiB != nil {
			peak += ", " + display.Memory(*o.PeakMiB)
		}
		t.addRow(o.VM, o.Name, describeSize(o.VCPUs, o.MemoryMiB), peak, describeSize(o.SuggestedVCPUs, o.SuggestedMiB), fmt.Sprintf("%.0f days", o.Days))
	}
	return t
}

func explainSuggestion(period string) string {
	return "The suggestion is the peak of up to " + period + " plus 30 %. It does not cover rarer peaks, or the guest's page cache."
}

func tabulateGrowing(list []api.GrowingVM) Table {
	t := Table{Title: "VMs whose memory use grows", Head: []string{"VM", "Memory", "Growth per day", "Full around"}}
	for _, g := range list {
		t.addRow(g.VM, g.Name, display.Memory(g.MemoryMiB), display.Memory(g.MiBPerDay), g.FullAt.Local().Format(time.DateOnly))
	}
	return t
}
