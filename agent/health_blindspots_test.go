package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/cluster/hosts"
)

func TestInstabilityOfAChosenChangeDoesNotCount(t *testing.T) {
	inMaintenance := hosts.Host{HostState: api.HostState{Presence: api.PresenceMaintenance}}
	for name, c := range map[string]struct {
		members []hosts.Host
		want    time.Duration
	}{
		"a host keeps restarting":  {make([]hosts.Host, 2), time.Minute},
		"a host is added":          {make([]hosts.Host, 3), 0},
		"a host is in maintenance": {[]hosts.Host{{}, inMaintenance}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var watch membershipWatch
			watch.measureInstability(true, make([]hosts.Host, 2))
			time.Sleep(time.Minute)

			if got := watch.measureInstability(false, c.members); got != c.want {
				t.Errorf("%s: unstable for %v, want %v", name, got, c.want)
			}
		})
	}
}
