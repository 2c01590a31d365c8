package doctor

import (
	"strings"
	"testing"

	"headroom/agent/api"
)

func TestOvercommittedHostsNameTheSetting(t *testing.T) {
	host := func(share, overcommit float64) api.ClusterHost {
		return api.ClusterHost{Overview: &api.Overview{MemoryUse: &api.MemoryUse{UsableMiB: 1000, AllocatedMiB: 1000 * share, Overcommit: overcommit}}}
	}
	for _, c := range []struct {
		hosts     []api.ClusterHost
		what, fix string
	}{
		{[]api.ClusterHost{host(1.21, 1), host(1.05, 1), {}}, "no VM can move", "planner.memory_overcommit = 1.4"},
		{[]api.ClusterHost{host(1.21, 1), host(0.42, 1)}, "121 % of this host's memory, so it takes no more", "move VMs away"},
		{[]api.ClusterHost{host(1.21, 1.5), host(1.05, 1.5)}, "121 %", ""},
	} {
		c.hosts[0].Self = true
		got := judgeMemory(c.hosts)
		if len(got) != 1 || !strings.Contains(got[0].What, c.what) || !strings.Contains(got[0].Fix, c.fix) || (got[0].Fix == "") != (c.fix == "") {
			t.Errorf("%+v, want %q and %q", got, c.what, c.fix)
		}
	}
}
