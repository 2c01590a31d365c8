package display

import (
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/units"
)

func (r *Report) addSizes(a *api.Assessment) {
	r.addStep(urgentContention, adviseOnVMs("Enlarge the VMs that reach their own limit", a.Undersized))
	r.addStep(urgentSaving, adviseShrinking(a.Oversized))
	r.addStep(urgentSaving, adviseOnVMs("Ask whether these idle VMs are still needed", a.Idle))
	r.addUnjudged(a)
}

func markProvisional(isProvisional bool) string {
	if isProvisional {
		return fmt.Sprintf(" (provisional: under %d days of history)", api.SettledSizeDays)
	}
	return ""
}

func adviseOnVMs(advice string, vms []api.SizedVM) string {
	if len(vms) == 0 {
		return ""
	}

	var list []string
	for _, vm := range vms {
		list = append(list, vm.Name)
	}
	return advice + ": " + names.ListFew(list) + markProvisional(!slices.ContainsFunc(vms, func(vm api.SizedVM) bool { return !vm.IsProvisional })) + "."
}

func adviseShrinking(vms []api.OversizedVM) string {
	if len(vms) == 0 {
		return ""
	}

	vcpus, memory, days := 0, 0.0, 0.0
	for _, vm := range vms {
		vcpus += vm.VCPUs - vm.SuggestedVCPUs
		memory += vm.MemoryMiB - vm.SuggestedMiB
		days = max(days, vm.Days)
	}
	var freed []string
	if vcpus > 0 {
		freed = append(freed, Count(vcpus, "vCPU"))
	}
	if memory > 0 {
		freed = append(freed, units.FormatSize(memory))
	}
	return fmt.Sprintf("Resizing %s would free %s%s.", Count(len(vms), "oversized VM"), strings.Join(freed, " and "),
		markProvisional(days < api.SettledSizeDays))
}

func (r *Report) addUnjudged(a *api.Assessment) {
	if a.SizedVMs < a.RunningVMs {
		r.Notes = append(r.Notes, fmt.Sprintf("The size of %s is not judged: that takes 7 days of history within the period.",
			Count(a.RunningVMs-a.SizedVMs, "VM")))
	}

	addReason := func(reason api.UnjudgedReason, text string) {
		var list []string
		for _, vm := range a.UnjudgedMemory {
			if vm.Reason == reason {
				list = append(list, vm.Name)
			}
		}
		if len(list) > 0 {
			r.Notes = append(r.Notes, "Memory size not judged, because "+text+": "+names.ListFew(list)+".")
		}
	}
	addReason(api.UnjudgedUnreported, "no balloon driver has reported the use for a week")
	addReason(api.UnjudgedPageCache, "the platform counts the page cache as used")
}

var (
	sizedName = Column[api.SizedVM]{
		Head:    "VM",
		Cell:    func(vm api.SizedVM) string { return vm.Name },
		Subject: func(vm api.SizedVM) Subject { return Subject{VM: vm.VM} },
	}
	sizedSize = Column[api.SizedVM]{
		Head: "Size",
		Cell: func(vm api.SizedVM) string { return describeSize(vm.VCPUs, vm.MemoryMiB) },
	}
	sizedHistory = Column[api.SizedVM]{
		Head: "History",
		Cell: func(vm api.SizedVM) string { return describeDays(vm.Days) },
	}

	undersizedColumns = Columns[api.SizedVM]{
		sizedName,
		sizedSize,
		{Head: "Evidence", Cell: func(vm api.SizedVM) string { return strings.Join(listSizeEvidence(vm), "; ") }},
		sizedHistory,
	}

	idleColumns = Columns[api.SizedVM]{
		sizedName,
		sizedSize,
		{Head: "Mean CPU use", Cell: func(vm api.SizedVM) string { return units.FormatCores(vm.Cores) + " vCPUs" }},
		{Head: "Mean traffic", Cell: func(vm api.SizedVM) string { return units.FormatRate(vm.NetworkBps) }},
		sizedHistory,
	}

	oversizedColumns = Columns[api.OversizedVM]{
		{
			Head:    "VM",
			Cell:    func(vm api.OversizedVM) string { return vm.Name },
			Subject: func(vm api.OversizedVM) Subject { return Subject{VM: vm.VM} },
		},
		{Head: "Size", Cell: func(vm api.OversizedVM) string { return describeSize(vm.VCPUs, vm.MemoryMiB) }},
		{Head: "Peak use", Cell: describePeakUse},
		{
			Head: "Suggested size",
			Cell: func(vm api.OversizedVM) string { return describeSize(vm.SuggestedVCPUs, vm.SuggestedMiB) },
		},
		{Head: "History", Cell: func(vm api.OversizedVM) string { return describeDays(vm.Days) }},
	}
)

// tabulateSizes takes how far back the peaks reach.
func tabulateSizes(a *api.Assessment, period string) []Table {
	_, _, growing := a.ListGuests()

	oversized := oversizedColumns.Tabulate(a.Oversized, GapsInVerdict).WithTitle("Oversized VMs")
	oversized.Note = "The suggestion is the peak of up to " + period + " plus 30 %. It does not cover rarer peaks."

	return []Table{
		growingColumns.Tabulate(growing, GapsInVerdict).WithTitle("VMs whose memory use grows"),
		undersizedColumns.Tabulate(a.Undersized, GapsInVerdict).WithTitle("Undersized VMs"),
		oversized,
		idleColumns.Tabulate(a.Idle, GapsInVerdict).WithTitle("Idle VMs"),
	}
}

func describePeakUse(vm api.OversizedVM) string {
	peak := units.FormatCores(vm.PeakCores) + " vCPUs"
	if vm.PeakMiB != nil {
		peak += ", " + units.FormatSize(*vm.PeakMiB)
	}

	return peak
}

func describeSize(vcpus int, memoryMiB float64) string {
	return Count(vcpus, "vCPU") + ", " + units.FormatSize(memoryMiB)
}

func describeDays(days float64) string {
	if days < api.SettledSizeDays {
		return fmt.Sprintf("%.0f days, provisional", days)
	}
	return fmt.Sprintf("%.0f days", days)
}
