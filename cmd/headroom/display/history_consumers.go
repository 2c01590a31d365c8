package display

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/units"
)

// SortKeys are the orders of a list of consumers, the default first.
var SortKeys = []string{"cpu", "wait", "lost", "memory", "disk", "network", "name"}

var consumerName = Column[api.Consumer]{
	Head:    "VM",
	Cell:    func(c api.Consumer) string { return GuestName(c.Name, c.IsContainer) },
	Subject: func(c api.Consumer) Subject { return Subject{VM: c.ID} },
	SortKey: "name",
	Compare: func(a, b api.Consumer) int { return cmp.Compare(a.Name, b.Name) },
}

var consumerColumns = Columns[api.Consumer]{
	consumerName,
	{Head: "Hosts", Cell: func(c api.Consumer) string { return OrAbsent(strings.Join(c.Hosts, ", ")) }},
	{Head: "vCPUs", Cell: func(c api.Consumer) string { return fmt.Sprint(c.VCPUs) }},
	{
		Head:    "CPU (cores)",
		Cell:    func(c api.Consumer) string { return units.FormatCores(c.Cores) },
		SortKey: "cpu",
		Compare: LargestFirst(func(c api.Consumer) *float64 { return &c.Cores }),
	},
	{Head: "Peak (cores)", Cell: func(c api.Consumer) string { return units.FormatCores(c.PeakCores) }},
	{
		Head:    "CPU wait",
		Cell:    describeWait,
		SortKey: "wait",
		Compare: LargestFirst(func(c api.Consumer) *float64 { return &c.WaitCS }),
	},
	{
		Head:    "Memory",
		Cell:    func(c api.Consumer) string { return OptionalMemory(c.MemoryMiB) },
		SortKey: "memory",
		Compare: LargestFirst(func(c api.Consumer) *float64 { return c.MemoryMiB }),
	},
	{
		Head:    "Disk",
		Cell:    func(c api.Consumer) string { return IfKnown(c.DiskBps, units.FormatRate) },
		SortKey: "disk",
		Compare: LargestFirst(func(c api.Consumer) *float64 { return c.DiskBps }),
	},
	{
		Head:    "Network",
		Cell:    func(c api.Consumer) string { return IfKnown(c.NetworkBps, units.FormatRate) },
		SortKey: "network",
		Compare: LargestFirst(func(c api.Consumer) *float64 { return c.NetworkBps }),
	},
	{
		Head:    "Lost time",
		Cell:    func(c api.Consumer) string { return Loss(c.Loss) },
		SortKey: "lost",
		Compare: LargestFirst(func(c api.Consumer) *float64 { return FindTotalLoss(c.Loss) }),
	},
}

// SortConsumers puts the largest first, and those without a value last.
func SortConsumers(list []api.Consumer, key string) error {
	compare := consumerColumns.FindOrder(key)
	if compare == nil {
		return fmt.Errorf(
			"%w: cannot sort by %.40q: choose one of %s",
			api.ErrInvalid,
			key,
			strings.Join(SortKeys, ", "),
		)
	}

	slices.SortFunc(list, func(a, b api.Consumer) int { return cmp.Or(compare(a, b), consumerName.Compare(a, b)) })

	return nil
}

// TabulateConsumers lists the means of VMs in the given order.
func TabulateConsumers(list []api.Consumer, gaps Gaps) Table {
	t := consumerColumns.Tabulate(list, gaps)

	exceedsVCPUs := func(c api.Consumer) bool { return !c.IsContainer && ExceedsVCPUs(&c.PeakCores, c.VCPUs) }
	if slices.ContainsFunc(list, exceedsVCPUs) {
		t.Note = PeakNote
	}

	return t
}

func describeWait(c api.Consumer) string {
	if c.WaitShare == nil {
		return Absent
	}
	return fmt.Sprintf("%s (%.1f %%)", CoreTime(c.WaitCS), 100**c.WaitShare)
}

// FindTotalLoss returns nil if the loss is unknown.
func FindTotalLoss(loss *api.LostTime) *float64 {
	if loss == nil {
		return nil
	}

	return &loss.Total
}
