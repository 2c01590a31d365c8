package mesh

import (
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"
)

func TestMemberThatKeepsLeavingIsAlive(t *testing.T) {
	var leaving leavingMembers
	now := time.Now()
	for i, step := range []struct{ told, want serf.MemberStatus }{
		{serf.StatusLeaving, serf.StatusLeaving},
		{serf.StatusLeaving, serf.StatusAlive},
		{serf.StatusLeft, serf.StatusLeft},
		{serf.StatusLeaving, serf.StatusLeaving},
	} {
		members := []serf.Member{{Name: "a", Status: step.told}}
		now = now.Add(time.Minute)
		leaving.reviveStuck(members, now)
		if members[0].Status != step.want {
			t.Errorf("step %d: %v, want %v", i, members[0].Status, step.want)
		}
	}
}
