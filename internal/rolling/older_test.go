package rolling

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"headroom/agent/api"
)

func TestOlderAgentsHaveOneVoteEach(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"hypervisor":{"driver":"voting"}}`)
	}))
	defer agent.Close()
	client := api.NewOperatorClient(api.Operator{}, func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", agent.Listener.Addr().String())
	})
	hasQuorum := func(platform string) bool { return platform == "voting" }
	for name, c := range map[string]struct {
		hosts     int
		options   Options
		isRefused bool
	}{
		"two hosts":          {2, Options{HasQuorum: hasQuorum}, true},
		"overridden":         {2, Options{HasQuorum: hasQuorum, IgnoresQuorum: true}, false},
		"no quorum":          {2, Options{}, false},
		"three hosts":        {3, Options{HasQuorum: hasQuorum}, false},
		"three, one skipped": {3, Options{HasQuorum: hasQuorum, Skipped: []string{"hv2"}}, true},
	} {
		conductor := Conductor{record: &Record{}, Options: c.options, Client: client}
		for i := range c.hosts {
			conductor.members = append(conductor.members, api.Member{Name: fmt.Sprint("hv", i)})
		}
		if err := conductor.checkOlderAgent(t.Context(), &HostRecord{Name: "hv0"}, api.QuorumCheck{}); (err != nil) != c.isRefused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOlderAgentsGetLongerToReboot(t *testing.T) {
	for reboots, want := range map[bool]time.Duration{true: 15 * time.Minute, false: DefaultRebootWait} {
		c := Conductor{Options: Options{Reboots: reboots, Drain: api.DrainRequest{ForS: 900}}}
		if got := c.chooseRebootWait(&api.Status{BootID: "a"}); got != want {
			t.Errorf("with Reboots %v: %s, want %s", reboots, got, want)
		}
	}
}
