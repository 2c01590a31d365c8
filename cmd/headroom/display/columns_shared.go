package display

import (
	"cmp"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

// This file has the columns that several of the commands, top and the pages show.

// ListPoolColumns returns those of storage pools. It takes the heading of their names.
func ListPoolColumns(head string) Columns[verdict.PoolRow] {
	return Columns[verdict.PoolRow]{
		{Head: head, Cell: func(p verdict.PoolRow) string { return p.Pool }},
		{Head: "Host", Cell: func(p verdict.PoolRow) string { return p.Host }},
		{Head: "Used", Cell: func(p verdict.PoolRow) string { return p.Used }},
		{Head: "Free", Cell: func(p verdict.PoolRow) string { return p.Free }},
		{Head: "Growth", Cell: func(p verdict.PoolRow) string { return p.Growth }},
		{Head: "Full in", Cell: func(p verdict.PoolRow) string { return p.FullIn }},
	}
}

// DrainColumns say where each guest of a drain would go.
var DrainColumns = Columns[api.DrainMove]{
	{
		Head:    "VM",
		Cell:    func(m api.DrainMove) string { return m.Name },
		Subject: func(m api.DrainMove) Subject { return aboutGuest(m.VM, m.Name) },
	},
	{Head: "To", Cell: func(m api.DrainMove) string { return OrAbsent(m.To) }},
	{Head: "Copy", Cell: func(m api.DrainMove) string { return OptionalSeconds(m.CopyS) }},
	{Head: "Note", Cell: func(m api.DrainMove) string { return OrAbsent(JoinNotes(m.Reason, m.Note)) }},
}

// ReturnColumns show the progress of a return.
var ReturnColumns = Columns[api.ReturningVM]{
	{
		Head:    "VM",
		Cell:    func(vm api.ReturningVM) string { return vm.Name },
		Subject: func(vm api.ReturningVM) Subject { return aboutGuest(vm.VM, vm.Name) },
	},
	{Head: "From", Cell: func(vm api.ReturningVM) string { return vm.Host }},
	{Head: "State", Cell: func(vm api.ReturningVM) string { return string(vm.State) }},
	{Head: "Why", Cell: func(vm api.ReturningVM) string { return OrAbsent(vm.Reason) }},
}

// aboutGuest gives a row the guest's vmid, but no link to its history.
func aboutGuest(id, name string) Subject {
	return Subject{Guests: []api.PlanName{{ID: id, Name: name}}}
}

// JoinNotes joins two notes, either of which may be empty.
func JoinNotes(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}

	return a + "; " + b
}

// These columns of a host are the same in `headroom cluster` and in top.
var (
	HostNameColumn = Column[Host]{
		Head: "HOST",
		Cell: func(h Host) string { return h.Name },
	}
	GuestsColumn = Column[api.Overview]{
		Head: "VMS",
		Cell: func(o api.Overview) string { return GuestCell(o.VMCount, o.ContainerCount) },
	}
	PeakColumn = Column[api.Overview]{
		Head: "PEAK(P90)",
		Cell: func(o api.Overview) string { return OptionalCores(Peak(&o)) },
	}
	VCPUsPerCoreColumn = Column[api.Overview]{
		Head: "VCPUS/CORE",
		Cell: func(o api.Overview) string { return VCPUsPerCore(o.Hardware) },
	}
	AllocatedColumn = Column[api.Overview]{
		Head: "ALLOCATED",
		Cell: func(o api.Overview) string { return AllocatedShare(o.MemoryUse) },
	}
)

// OfOverview returns columns for a list of hosts, of which some may not have answered.
func OfOverview(columns ...Column[api.Overview]) Columns[Host] {
	return Embed(func(h Host) *api.Overview { return h.Overview }, columns...)
}

// These columns of a VM, with their orders, are the same in top and on the page of all VMs.
var (
	VMNameColumn = Column[PlacedVM]{
		Head: "VM",
		Cell: func(vm PlacedVM) string {
			return GuestName(LabelGuest(vm.Name, names.FindVMID(vm.Reference)), vm.IsContainer)
		},
		SortKey: "name",
		Compare: func(a, b PlacedVM) int { return names.Compare(a.Name, b.Name) },
	}
	VMDemandColumn = Column[PlacedVM]{
		Head:    "NEED(cores)",
		Cell:    func(vm PlacedVM) string { return OptionalCores(vm.DemandCores) },
		SortKey: "cpu",
		Compare: LargestFirst(func(vm PlacedVM) *float64 { return vm.DemandCores }),
	}
	VMMemoryColumn = Column[PlacedVM]{
		Head:    "MEMORY",
		Cell:    func(vm PlacedVM) string { return units.FormatSize(vm.MemoryMiB) },
		SortKey: "memory",
		Compare: func(a, b PlacedVM) int { return cmp.Compare(b.MemoryMiB, a.MemoryMiB) },
	}
)

// CompareBusy puts the VM first that needs the larger share of its virtual CPUs.
func CompareBusy(a, b PlacedVM) int {
	return cmp.Compare(BusyPercent(&b.OverviewVM), BusyPercent(&a.OverviewVM))
}
