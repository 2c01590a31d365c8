package historytext

import (
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/text/display"
	"headroom/internal/measure"
)

var loadHead = []string{"Memory used", "Needed", "Allocated", "Peak CPU use", "Demand"}

// explainLoad takes where the reader can check the measured figures, and the length of a step.
func explainLoad(source, step string) string {
	return "Memory used and CPU use (busiest " + step + ") are measured, as in " + source + ". " +
		"The guests' needed memory is calculated, and so is demand, which counts a core's second thread as a quarter of a core."
}

// MemoryCells are the guests' shares of the memory that their host has for them.
type MemoryCells struct{ Needed, Allocated string }

// DescribeMemory takes nil for a zone, or from an agent of an earlier release.
func DescribeMemory(u *api.MemoryUse) MemoryCells {
	if u == nil || u.UsableMiB <= 0 {
		return MemoryCells{display.Absent, display.Absent}
	}
	formatShare := func(mib float64) string { return measure.Percent(mib / u.UsableMiB) }
	return MemoryCells{display.IfKnown(u.NeededMiB, formatShare), formatShare(u.AllocatedMiB)}
}

// listLoadCells returns the cells below loadHead.
func listLoadCells(host string, a *api.Assessment, c *api.Capacity) []string {
	i := slices.IndexFunc(a.Balance, func(b api.HostBalance) bool { return b.Host == host })
	if i < 0 {
		return slices.Repeat([]string{display.Absent}, len(loadHead))
	}

	b, needed := &a.Balance[i], display.Absent
	for _, h := range c.Hosts {
		if h.Name == host {
			needed = DescribeMemory(h.Memory).Needed
		}
	}
	return []string{display.IfKnown(b.MemoryUse, measure.Percent), needed, describeChange(b.MemoryBefore, &b.Memory),
		display.IfKnown(b.PeakCPUUse, measure.Percent), describeChange(b.PeakCPUBefore, b.PeakCPU)}
}

func tabulateHosts(r *api.ClusterReport, a *api.Assessment, c *api.Capacity) Table {
	step := "5 minutes"
	if r.From.AddDate(0, 0, 31).Before(r.At) {
		step = "step"
	}
	t := Table{Title: "Hosts", Head: slices.Concat([]string{"Host", "Mode"}, loadHead, []string{"CPU not provided"}), Note: explainLoad("top", step)}
	if a.Benefit != nil {
		t.Note += " Before each arrow is an estimate without headroom's migrations."
	}

	for _, h := range r.Hosts {
		mode, lacked := display.Absent, display.Absent
		if h.Report != nil {
			mode, lacked = h.Report.Mode, display.CoreTime(h.Report.ContentionCS)
		}
		t.addRow("", slices.Concat([]string{h.Name, mode}, listLoadCells(h.Name, a, c), []string{lacked})...)
	}
	return t
}

func describeChange(before, after *float64) string {
	if before == nil || after == nil || measure.Percent(*before) == measure.Percent(*after) {
		return display.IfKnown(after, measure.Percent)
	}
	return measure.Percent(*before) + " → " + measure.Percent(*after)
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
			cells := []string{display.GuestName(c.Name, c.IsContainer), describeWait(&c), measure.Percent(c.WorstWaitShare), display.Minute(*c.WorstAt)}
			t.Rows = append(t.Rows, Row{Cells: cells, VM: c.ID, At: *c.WorstAt})
		}
	}
	return t
}

func tabulateGrowing(list []api.GrowingVM) Table {
	t := Table{Title: "VMs whose memory use grows", Head: []string{"VM", "Memory", "Growth per day", "Full around"}}
	for _, g := range list {
		t.addRow(g.VM, g.Name, measure.Size(g.MemoryMiB), measure.Size(g.MiBPerDay), g.FullAt.Local().Format(time.DateOnly))
	}
	return t
}
