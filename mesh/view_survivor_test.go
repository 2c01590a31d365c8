package mesh

import (
	"testing"
	"time"
)

// The guests of the failed hosts can only restart on a host with a normal score.
func TestLastSurvivorIsNotSlow(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)

		network.hosts[ipOf(2)].disconnect()
		network.hosts[ipOf(3)].disconnect()
		network.waitFor(
			5*time.Minute,
			"both have failed",
			func() bool { return countMembers(all[0], StatusFailed) == 2 },
		)

		if score := all[0].HealthScore(); score != 0 {
			t.Errorf("the score is %d", score)
		}
	})
}
