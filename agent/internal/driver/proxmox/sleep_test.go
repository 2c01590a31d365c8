package proxmox

import (
	"fmt"
	"strings"
	"testing"
)

func TestNodeStaysOnForQuorumAndReplicas(t *testing.T) {
	for _, c := range []struct {
		nodes, offline int
		replica, want  string
	}{
		{nodes: 3, want: "quorum"}, {nodes: 4, want: "quorum"}, {nodes: 5}, {nodes: 5, offline: 1, want: "quorum"},
		{nodes: 7, offline: 1}, {nodes: 5, replica: "pve0", want: "replica"}, {nodes: 5, replica: "pve2"},
	} {
		all := cluster{node: "pve0", online: map[string]bool{}, replicas: map[string][]string{"100": {"pve1", c.replica}}}
		for i := range c.nodes {
			all.online[fmt.Sprint("pve", i)] = i < c.nodes-c.offline
		}
		if why := all.whyStaysOn(); (why == "") != (c.want == "") || !strings.Contains(why, c.want) {
			t.Errorf("%+v: %q", c, why)
		}
	}
}
