package display

import (
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
)

// hostLoad is the past load of a host, with its present memory and hardware if these are known.
type hostLoad struct {
	api.HostBalance
	memoryUse *api.MemoryUse
	hardware  *api.HostHardware
}

var loadColumns = Columns[hostLoad]{
	{Head: "Memory used", Cell: func(l hostLoad) string { return IfKnown(l.MemoryUse, units.FormatPercent) }},
	{Head: "Needed", Cell: func(l hostLoad) string { return DescribeMemory(l.memoryUse).Needed }},
	{Head: "Allocated", Cell: func(l hostLoad) string { return describeChange(l.MemoryBefore, &l.Memory) }},
	{Head: "vCPUs/core", Cell: func(l hostLoad) string { return VCPUsPerCore(l.hardware) }},
	{Head: "Peak CPU use", Cell: func(l hostLoad) string { return IfKnown(l.PeakCPUUse, units.FormatPercent) }},
	{Head: "Past peak demand", Cell: func(l hostLoad) string { return describeChange(l.PeakCPUBefore, l.PeakCPU) }},
}

// explainLoad takes where the reader can check the measured figures, and the length of a step.
func explainLoad(source, step string) string {
	return "Memory used and CPU use (busiest " + step + ") are measured, as in " + source + ". " +
		"The guests' needed memory is calculated, and so is demand, which counts a core's second thread as a quarter of a core. " +
		"These peaks are of the guests that the host had at that time."
}

// MemoryCells are the guests' shares of the memory that their host has for them.
type MemoryCells struct{ Needed, Allocated string }

// DescribeMemory takes nil for a zone.
func DescribeMemory(u *api.MemoryUse) MemoryCells {
	if u == nil || u.UsableMiB <= 0 {
		return MemoryCells{Absent, Absent}
	}
	formatShare := func(mib float64) string { return units.FormatPercent(mib / u.UsableMiB) }
	return MemoryCells{IfKnown(u.NeededMiB, formatShare), formatShare(u.AllocatedMiB)}
}

// findHostLoad returns nil for a host without history.
func findHostLoad(host string, a *api.Assessment, c *api.Capacity) *hostLoad {
	i := slices.IndexFunc(a.Balance, func(b api.HostBalance) bool { return b.Host == host })
	if i < 0 {
		return nil
	}

	load := &hostLoad{HostBalance: a.Balance[i]}

	for _, h := range c.Hosts {
		if h.Name != host || h.Memory == nil {
			continue
		}

		load.memoryUse, load.hardware = h.Memory, h.Hardware
		if load.MemoryBefore != nil {
			load.MemoryBefore = new(*load.MemoryBefore + h.Memory.Share() - load.Memory)
		}

		load.Memory = h.Memory.Share() // it has the reservations
	}

	return load
}

func tabulateHosts(r *api.ClusterReport, a *api.Assessment, c *api.Capacity) Table {
	step := "5 minutes"
	if r.From.AddDate(0, 0, 31).Before(r.At) {
		step = "step"
	}

	findReport := func(h api.HostReport) *api.Report { return h.Report }
	columns := slices.Concat(
		Columns[api.HostReport]{
			{Head: "Host", Cell: func(h api.HostReport) string { return h.Name }},
		},
		Embed(findReport, Column[api.Report]{Head: "Mode", Cell: func(r api.Report) string { return r.Mode }}),
		Embed(func(h api.HostReport) *hostLoad { return findHostLoad(h.Name, a, c) }, loadColumns...),
		Embed(findReport, Column[api.Report]{
			Head: "CPU not provided",
			Cell: func(r api.Report) string { return CoreTime(r.ContentionCS) },
		}),
	)

	t := columns.Tabulate(r.Hosts, NoGaps).WithTitle("Hosts")

	t.Note = explainLoad("top", step)
	if a.Benefit != nil {
		t.Note += " Before each arrow is an estimate without headroom's migrations."
	}

	return t
}

func describeChange(before, after *float64) string {
	if before == nil || after == nil || units.FormatPercent(*before) == units.FormatPercent(*after) {
		return IfKnown(after, units.FormatPercent)
	}
	return units.FormatPercent(*before) + " → " + units.FormatPercent(*after)
}

var adviceColumns = Columns[api.Advice]{
	{
		Head:    "VM",
		Cell:    func(a api.Advice) string { return a.VMName },
		Subject: func(a api.Advice) Subject { return Subject{VM: a.VM} },
	},
	{Head: "First given", Cell: func(a api.Advice) string { return Minute(a.First) }},
	{Head: "From", Cell: func(a api.Advice) string { return a.From }},
	{Head: "To", Cell: func(a api.Advice) string { return a.To }},
	{Head: "State", Cell: func(a api.Advice) string { return string(a.State) }},
	{Head: "Cause", Cell: func(a api.Advice) string { return NamePurpose(a.Purpose) + ": " + a.Why }},
}

func tabulateAdvice(list []api.Advice) Table {
	return adviceColumns.Tabulate(list, GapsInVerdict).WithTitle("Advice")
}

var lossColumns = Columns[api.LostTime]{
	{Head: "Lost time", Cell: func(l api.LostTime) string { return lossShare(l.Total) }},
	{Head: "CPU", Cell: func(l api.LostTime) string { return IfKnown(l.CPU, lossShare) }},
	{Head: "Memory", Cell: func(l api.LostTime) string { return IfKnown(l.Memory, lossShare) }},
	{Head: "Disk", Cell: func(l api.LostTime) string { return IfKnown(l.Disk, lossShare) }},
	{Head: "Network", Cell: func(l api.LostTime) string { return IfKnown(l.Network, lossShare) }},
}

func tabulateSlowed(list []api.Consumer) Table {
	findLoss := func(c api.Consumer) *api.LostTime { return c.Loss }
	columns := append(Columns[api.Consumer]{consumerName}, Embed(findLoss, lossColumns...)...)

	t := columns.Tabulate(list, GapsInVerdict).WithTitle("VMs that lost most time to contention")
	t.Note = "`headroom history VM` shows when."

	return t
}

var waitColumns = Columns[api.Consumer]{
	{
		Head:    "VM",
		Cell:    consumerName.Cell,
		Subject: func(c api.Consumer) Subject { return Subject{VM: c.ID, At: *c.WorstAt} },
	},
	{Head: "Total wait", Cell: describeWait},
	{Head: "Worst wait", Cell: func(c api.Consumer) string { return units.FormatPercent(c.WorstWaitShare) }},
	{Head: "Worst at", Cell: func(c api.Consumer) string { return Minute(*c.WorstAt) }},
}

func tabulateWaits(list []api.Consumer) Table {
	list = slices.DeleteFunc(slices.Clone(list), func(c api.Consumer) bool { return c.WorstAt == nil })

	t := waitColumns.Tabulate(list, GapsInVerdict).WithTitle("VMs that waited most for CPU")
	t.Note = "`headroom explain VM --at TIME` names the cause."

	return t
}

var growingColumns = Columns[api.GrowingVM]{
	{
		Head:    "VM",
		Cell:    func(g api.GrowingVM) string { return g.Name },
		Subject: func(g api.GrowingVM) Subject { return Subject{VM: g.VM} },
	},
	{Head: "Memory", Cell: func(g api.GrowingVM) string { return units.FormatSize(g.MemoryMiB) }},
	{Head: "Growth per day", Cell: func(g api.GrowingVM) string { return units.FormatSize(g.MiBPerDay) }},
	{Head: "Full around", Cell: func(g api.GrowingVM) string { return g.FullAt.Local().Format(time.DateOnly) }},
}
