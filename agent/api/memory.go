package api

import (
	"fmt"
	"strings"

	"headroom/internal/names"
	"headroom/internal/units"
)

// MemoryUse says how much of a host's memory is allocated, needed and used, once its migrations have ended. Memory in
// huge pages is not part of it.
type MemoryUse struct {
	// UsableMiB is what VMs may have: the memory less the reserve, and less what the host itself needs.
	UsableMiB float64 `json:"usable_mib"`
	// AllocatedMiB is what VMs and reservations have, whether or not they touch it.
	AllocatedMiB float64 `json:"allocated_mib"`
	// ReservedMiB is the part of it, and of NeededMiB, that reservations have. Only capacity reports and drains give it.
	ReservedMiB float64 `json:"reserved_mib,omitempty"`
	// ReservedLaterMiB is in neither, because its reservations have not begun. N+1 and admission keep it already.
	ReservedLaterMiB float64 `json:"reserved_later_mib,omitempty"`
	// UsedMiB is what the guests have resident now. One that is not measured counts with its size.
	UsedMiB *float64 `json:"used_mib,omitempty"`
	// NeededMiB is what the guests may need, by their history and their sizes.
	NeededMiB *float64 `json:"needed_mib,omitempty"`
	// Overcommit is how many times UsableMiB may be allocated without an operator's consent.
	Overcommit float64 `json:"overcommit"`
	// HasNoCeiling is true if planner.memory_overcommit is unset.
	HasNoCeiling bool `json:"has_no_ceiling,omitempty"`
	// OperatorMiB is what the operator has allocated on this host, apart from headroom's migrations. Without a ceiling,
	// its ratio to InstalledMiB limits automatic migrations. Capacity reports omit it.
	OperatorMiB *float64 `json:"operator_mib,omitempty"`
	// InstalledMiB is UsableMiB before the reserve and the host's own use are deducted. It comes with OperatorMiB.
	InstalledMiB float64 `json:"installed_mib,omitempty"`
}

// Share returns the share of the usable memory that is allocated. It may exceed 1.
func (u *MemoryUse) Share() float64 {
	if !(u.UsableMiB > 0) {
		return 0
	}
	return u.AllocatedMiB / u.UsableMiB
}

// DescribeShares returns a text such as "109 % allocated, 49 % used by guests".
func (u *MemoryUse) DescribeShares() string {
	text := units.FormatPercent(u.Share()) + " allocated"
	if u.ReservedMiB > 0 && u.UsableMiB > 0 {
		text += " (" + units.FormatPercent(u.ReservedMiB/u.UsableMiB) + " to reservations)"
	}
	if u.ReservedLaterMiB > 0 && u.UsableMiB > 0 {
		text += ", " + units.FormatPercent(u.ReservedLaterMiB/u.UsableMiB) + " reserved for later"
	}
	if u.UsedMiB == nil || !(u.UsableMiB > 0) {
		return text
	}
	return fmt.Sprintf("%s, %s used by guests", text, units.FormatPercent(*u.UsedMiB/u.UsableMiB))
}

// OvercommitOffer says what a drain would do with the consent to overcommit memory.
type OvercommitOffer struct {
	// More is how many more VMs would leave.
	More         int                `json:"more"`
	Destinations []DrainDestination `json:"destinations"`
}

// Describe offers the consent, and states the worst case.
func (o *OvercommitOffer) Describe() string {
	offer := fmt.Sprintf("With --overcommit, %d more would leave, because they fit at measured use.", o.More)
	return strings.Join(append([]string{offer}, warnOfMemory(o.Destinations)...), " ")
}

// WarnOfMemory states the worst case of overcommitted destinations, and names those that would inflate balloons.
func (p DrainPlan) WarnOfMemory() []string { return warnOfMemory(p.Destinations) }

func warnOfMemory(destinations []DrainDestination) (sentences []string) {
	var lacks, ballooned []string
	for _, d := range destinations {
		if d.Memory != nil && d.Memory.Share() > 1 {
			excess := units.FormatSize(d.Memory.AllocatedMiB - d.Memory.UsableMiB)
			lacks = append(lacks, fmt.Sprintf("%s would lack %s (%s)", d.Host, excess, d.Memory.DescribeShares()))
		}
		if d.InflatesBalloons {
			ballooned = append(ballooned, d.Host)
		}
	}

	if len(lacks) > 0 {
		sentences = append(sentences, "If all guests then used their full size, "+names.ListFew(lacks)+", and the kernel could kill a VM.")
	}
	if len(ballooned) > 0 {
		sentences = append(sentences, "Balloons would inflate on "+names.ListFew(ballooned)+", which can make guests swap. "+
			"The host's manager sets that level, as with the node option ballooning-target.")
	}
	return sentences
}
