package sites

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/tests/testutil/require"
)

func checkAlerts(t *testing.T, inc AlertIncident) AlertResult {
	r := PlayAlerts(t, inc)
	t.Logf("%+v\n%s", inc, strings.Join(r.Messages, "\n\n"))
	if r.Due == 0 || len(r.Lost)+len(r.FalseAllClears) > 0 {
		t.Errorf("of %d alerts, %q are lost; false all-clears: %q", r.Due, r.Lost, r.FalseAllClears)
	}
	return r
}

func TestAlertsArriveOnce(t *testing.T) {
	reporter := []int{0}
	crash := Outage{Kind: HostCrash, Hosts: []int{2}}
	onFourHosts := func(outages ...Outage) AlertIncident { return AlertIncident{Hosts: 4, Outages: outages} }
	for name, c := range map[string]struct {
		incident AlertIncident
		most     int
		want     string
	}{
		"reporter dies":          {onFourHosts(Outage{Kind: HostCrash, Hosts: reporter}), 1, "CRITICAL host_unreachable on hv00"},
		"reporter has no target": {onFourHosts(crash, Outage{Kind: NoTarget, Hosts: reporter}), 2, "settings_differ"},
		"reporter is blocked": {onFourHosts(Outage{Kind: HostCrash, Hosts: []int{2}, Until: 6}, Outage{Kind: TargetBlocked, Hosts: reporter}),
			3, "WARNING notification_failed on hv00"},
		"reporter dies with a queue": {onFourHosts(crash, Outage{Kind: TargetDown, Until: 4}, Outage{Kind: HostCrash, Hosts: reporter, From: 4}),
			3, "Reported by hv00"},
		"host without N+1 dies":   {AlertIncident{Hosts: 3, LargeHosts: []int{2}, Outages: []Outage{crash}}, 1, "hv02"},
		"libvirt fails on all":    {onFourHosts(Outage{Kind: LibvirtDown, Until: 5}), 2, "WARNING host_degraded (4 problems)"},
		"switch":                  {SwitchIncident, 3, "These problems have ended"}, // random retries can split it
		"one host loses its link": {LostLinkIncident, 3, "hv04: it reaches no other host"},
	} {
		t.Run(name, func(t *testing.T) {
			r := checkAlerts(t, c.incident)
			if len(r.Messages) > c.most || len(r.MissingEnds) > 0 || !strings.Contains(fmt.Sprint(r.Messages), c.want) {
				t.Errorf("%d messages, want at most %d with %q; missing ends: %q", len(r.Messages), c.most, c.want, r.MissingEnds)
			}
		})
	}
}

func TestAlertsArriveWhileOnlyTheClusterNetworkIsDown(t *testing.T) {
	require.Release(t)

	for name, c := range map[string]struct {
		hosts []int
		most  int
	}{
		"all hosts": {nil, 12},
		"one host":  {[]int{4}, 6},
	} {
		t.Run(name, func(t *testing.T) {
			r := checkAlerts(t, AlertIncident{Hosts: 8, Outages: []Outage{{Kind: MeshDown, Hosts: c.hosts, Until: 5}}})
			if len(r.Messages) > c.most {
				t.Errorf("%d messages, want at most %d", len(r.Messages), c.most)
			}
		})
	}
}

func TestAlertJudgeFindsLossAndFalseAllClear(t *testing.T) {
	began := time.Now()
	early := alert{State: "resolved", Code: codeUnreachable, Host: "hv04", Sender: "hv00", At: began.Add(3 * time.Minute)}
	r := SwitchIncident.judgeMessages([]message{{Problems: []alert{early}}}, began)
	if len(r.Lost) != 6 || len(r.FalseAllClears) != 1 {
		t.Errorf("%+v", r)
	}
}

func TestAlertNamesASingleHungVM(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		in := s.openInbox()
		h := s.AddHostWithoutAgent(newHost("hv1", newVM("web", 2, 1)))
		in.setAsTarget(h)
		setTarget := h.EditOptions
		h.EditOptions = func(o *agent.Options) {
			setTarget(o)
			o.SimulateLibvirt(hungDriver{hostDriver{h.driver, h}})
		}
		h.StartAgent()
		time.Sleep(5 * time.Minute)

		messages := in.listMessages()
		if len(messages) != 1 || !strings.Contains(messages[0].Text, "VM web or its storage hangs") {
			s.T.Errorf("%+v", messages)
		}
	})
}

// hungDriver describes each VM as libvirt's driver does while QEMU's monitor is blocked.
type hungDriver struct{ hostDriver }

func (d hungDriver) PollDomains(ctx context.Context) ([]platform.Domain, error) {
	domains, err := d.hostDriver.PollDomains(ctx)
	for i := range domains {
		domains[i].AddBlocker(blocker.New(blocker.Monitor, platform.JobMonitorCommand))
		domains[i].BlockMigration("it hangs")
	}
	return domains, err
}
