package top

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
)

// layout is how a column is drawn.
type layout struct {
	isNumber bool
	// minWidth is that of the narrowest window which shows the column.
	minWidth int
}

// column is a column of a list of T.
type column[T any] struct {
	display.Column[T]
	layout
}

// heading is what the drawing of a list knows of a column.
type heading struct {
	layout
	text string
}

var headings = [listCount][]heading{
	hostList:      listHeadings(hostColumns),
	vmList:        listHeadings(vmColumns),
	migrationList: listHeadings(listMigrationColumns(time.Time{})),
	decisionList:  listHeadings(listDecisionColumns(time.Time{})),
}

func listHeadings[T any](columns []column[T]) (list []heading) {
	for _, c := range columns {
		list = append(list, heading{c.layout, c.Head})
	}

	return list
}

func listCells[T any](columns []column[T], item T) (cells []string) {
	for _, c := range columns {
		cells = append(cells, c.Cell(item))
	}

	return cells
}

var hostColumns = slices.Concat(
	[]column[display.Host]{{Column: display.HostNameColumn}},
	embedOverview([]column[api.Overview]{
		{Column: display.GuestsColumn, isNumber: true, minWidth: 60},
		{
			Head:     "CPU",
			Cell:     func(o api.Overview) string { return drawBar(o.DemandCores, display.Peak(&o), o.UsableCores) },
			minWidth: 70,
		},
		{Head: "NEED(cores)", Cell: describeHostDemand, isNumber: true, minWidth: 40},
		{Column: display.PeakColumn, isNumber: true, minWidth: 100},
		{Column: display.VCPUsPerCoreColumn, isNumber: true, minWidth: 140},
		{
			Head:     "MEM USED",
			Cell:     func(o api.Overview) string { return display.UsedShare(o.Hardware) },
			isNumber: true,
			minWidth: 50,
		},
		{Head: "ALLOC", Cell: display.AllocatedColumn.Cell, isNumber: true, minWidth: 80},
		{
			Head:     "FREE SLOTS",
			Cell:     func(o api.Overview) string { return display.Slots(o.Slots[:min(3, len(o.Slots))]) },
			minWidth: 120,
		},
	}),
	[]column[display.Host]{{Head: "STATE", Cell: func(h display.Host) string { return h.StateText }}},
)

func embedOverview(columns []column[api.Overview]) (embedded []column[display.Host]) {
	for _, c := range columns {
		embedded = append(embedded, column[display.Host]{display.OfOverview(c.Column)[0], c.layout})
	}

	return embedded
}

func describeHostDemand(o api.Overview) string {
	return units.FormatRoughCores(o.DemandCores) + " of " + units.FormatRoughCores(o.UsableCores)
}

var vmColumns = []column[display.PlacedVM]{
	{Column: display.VMNameColumn},
	{Head: "HOST", Cell: func(vm display.PlacedVM) string { return vm.Host }, minWidth: 40},
	{Head: "CPU", Cell: drawVMBar, minWidth: 70},
	{Column: display.VMDemandColumn, isNumber: true},
	{
		Head:     "PEAK(P90)",
		Cell:     func(vm display.PlacedVM) string { return display.OptionalCores(vm.PeakP90Cores) },
		isNumber: true,
		minWidth: 60,
	},
	{
		Head:     "VCPUS",
		Cell:     func(vm display.PlacedVM) string { return fmt.Sprint(vm.VCPUs) },
		isNumber: true,
		minWidth: 60,
	},
	{Column: display.VMMemoryColumn, isNumber: true, minWidth: 80},
	{
		Head:     "RESIDENT",
		Cell:     func(vm display.PlacedVM) string { return display.OptionalMemory(vm.RSSMiB) },
		isNumber: true,
		minWidth: 100,
	},
	{Head: "STATE", Cell: func(vm display.PlacedVM) string { return describeVMState(&vm.OverviewVM) }, minWidth: 50},
}

func drawVMBar(vm display.PlacedVM) string {
	return drawBar(valueOf(vm.DemandCores), vm.PeakP90Cores, float64(vm.VCPUs))
}

func listMigrationColumns(now time.Time) []column[display.Entry] {
	return []column[display.Entry]{
		{Head: "TIME", Cell: func(m display.Entry) string { return display.Clock(m.At, now) }},
		{Head: "VM", Cell: func(m display.Entry) string { return m.VM }},
		{Head: "FROM", Cell: func(m display.Entry) string { return m.From }, minWidth: 50},
		{Head: "TO", Cell: func(m display.Entry) string { return m.To }},
		{Head: "HELPED", Cell: func(m display.Entry) string { return m.Effect.Word }, minWidth: 40},
		{Head: "WHY", Cell: func(m display.Entry) string { return m.Why }, minWidth: 70},
	}
}

func listDecisionColumns(now time.Time) []column[*api.Decision] {
	return []column[*api.Decision]{
		{Head: "TIME", Cell: func(d *api.Decision) string { return display.Clock(d.LastAt, now) }},
		{Head: "DECISION", Cell: describeDecision},
		{Head: "REASON", Cell: func(d *api.Decision) string { return d.Reason }, minWidth: 70},
	}
}

func describeDecision(d *api.Decision) string {
	if d.Answer == "" {
		return display.TitleOf(d)
	}

	return display.TitleOf(d) + " (" + d.Answer + ")"
}
