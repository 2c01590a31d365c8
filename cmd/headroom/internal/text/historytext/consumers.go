package historytext

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/text/display"
	"headroom/internal/measure"
)

// SortKeys are the orders of a list of consumers, the default first.
var SortKeys = []string{"cpu", "wait", "lost", "memory", "disk", "network", "name"}

var sortValues = map[string]func(*api.Consumer) *float64{
	"cpu":     func(c *api.Consumer) *float64 { return &c.Cores },
	"wait":    func(c *api.Consumer) *float64 { return &c.WaitCS },
	"lost":    func(c *api.Consumer) *float64 { return ListLossShares(c.Loss)[0] },
	"memory":  func(c *api.Consumer) *float64 { return c.MemoryMiB },
	"disk":    func(c *api.Consumer) *float64 { return c.DiskBps },
	"network": func(c *api.Consumer) *float64 { return c.NetworkBps },
	"name":    func(*api.Consumer) *float64 { return nil },
}

// SortConsumers puts the largest first, and those without a value last.
func SortConsumers(list []api.Consumer, key string) error {
	valueOf, ok := sortValues[key]
	if !ok {
		return fmt.Errorf("%w: cannot sort by %.40q: choose one of %s", api.ErrInvalid, key, strings.Join(SortKeys, ", "))
	}
	unknown := new(-1.0)
	slices.SortFunc(list, func(a, b api.Consumer) int {
		return cmp.Or(cmp.Compare(*cmp.Or(valueOf(&b), unknown), *cmp.Or(valueOf(&a), unknown)), cmp.Compare(a.Name, b.Name))
	})
	return nil
}

// TabulateConsumers lists the means of VMs in the given order.
func TabulateConsumers(list []api.Consumer) Table {
	t := Table{Head: []string{"VM", "Hosts", "vCPUs", "CPU (cores)", "Peak (cores)", "CPU wait", "Memory", "Disk", "Network", "Lost time"}}
	for _, c := range list {
		t.addRow(c.ID, display.GuestName(c.Name, c.IsContainer), display.OrAbsent(strings.Join(c.Hosts, ", ")),
			fmt.Sprint(c.VCPUs), measure.Cores(c.Cores), measure.Cores(c.PeakCores),
			describeWait(&c), display.OptionalMemory(c.MemoryMiB), display.IfKnown(c.DiskBps, measure.Rate), display.IfKnown(c.NetworkBps, measure.Rate),
			display.Loss(c.Loss))
		if !c.IsContainer && display.ExceedsVCPUs(&c.PeakCores, c.VCPUs) {
			t.Note = display.PeakNote
		}
	}
	return t
}

func describeWait(c *api.Consumer) string {
	if c.WaitShare == nil {
		return display.Absent
	}
	return fmt.Sprintf("%s (%.1f %%)", display.CoreTime(c.WaitCS), 100**c.WaitShare)
}

// ListLossShares returns the total and the four parts of a loss, which may be nil.
func ListLossShares(l *api.LostTime) []*float64 {
	if l == nil {
		return []*float64{nil, nil, nil, nil, nil}
	}
	return []*float64{&l.Total, l.CPU, l.Memory, l.Disk, l.Network}
}
