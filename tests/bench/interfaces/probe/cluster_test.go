package probe

import (
	"io"
	"strings"
	"testing"

	"headroom/agent/api"
	"headroom/tests/sites"
	"headroom/tests/testutil/require"
)

// Allocations stand for CPU time, because they repeat.
func TestCapacityWithARunwayIsCheap(t *testing.T) {
	require.Time(t)

	o := Options{Size: Size{Hosts: 6, VMsPerHost: 20, Days: 8}, Seed: 1, Dir: t.TempDir(), SkipsTraining: true}
	prepareHistory(t, o)

	runCluster(t, o, &meter{turns: strings.NewReader("123"), costs: io.Discard}, func(c *cluster) {
		c.measureStarts()

		var capacity api.Capacity

		cost := c.meter.measureWork("capacity", func() {
			capacity = sites.Ask[api.Capacity](c.Hosts[0], "GET /capacity", nil)
		})
		if capacity.YoungVMs > 0 || len(capacity.Runway.Trends) == 0 {
			t.Errorf("%s %d VMs lack history.", capacity.Runway.Summary(), capacity.YoungVMs)
		}

		vms := o.Hosts * o.VMsPerHost
		if cost.AllocatedBytes > uint64(3e6*vms) || cost.Calls > int64(2*vms) {
			t.Errorf("want at most 3 MB and 2 calls for each VM: %+v", cost)
		}
	})
}
