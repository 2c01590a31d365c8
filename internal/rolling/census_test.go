package rolling

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
)

// newCensusConductor returns a conductor whose only agent lists some guests and some other guests, both in JSON.
func newCensusConductor(t *testing.T, guests, others string) *Conductor {
	return newConductorOfAgent(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("containers") {
			fmt.Fprintf(w, `{"items":[%s]}`, guests)
		} else {
			fmt.Fprintf(w, `{"hypervisor":{"connected":true},"drain":{"known":true,"others":{"running":[%s]}}}`, others)
		}
	})
}

func newConductorOfAgent(t *testing.T, answer http.HandlerFunc) *Conductor {
	agent := httptest.NewServer(answer)
	t.Cleanup(agent.Close)
	client := api.NewOperatorClient(api.Operator{}, func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", agent.Listener.Addr().String())
	})
	return &Conductor{Client: client, members: []api.Member{{Name: "hv0"}}}
}

const (
	measuredDNS = `{"id":"1","name":"dns","is_container":true}`
	namedDNS    = `{"name":"dns","kind":"container"}`
)

func TestCensusLooksForContainers(t *testing.T) {
	for name, c := range map[string]struct {
		guests, others string
		isFound        bool
	}{
		"it runs":                 {measuredDNS, namedDNS, true},
		"under an older agent":    {"", namedDNS, true},
		"it was stopped":          {"", "", false},
		"another has its name":    {`{"id":"2","name":"dns","is_container":true}`, namedDNS, false},
		"only a VM has that name": {`{"id":"2","name":"dns"}`, "", false},
	} {
		host := &HostRecord{Name: "hv0", VMs: []VMRecord{{ID: "1", Name: "dns", IsContainer: true}}}
		if err := newCensusConductor(t, c.guests, c.others).newCensus(host, nil).checkVMsRun(t.Context()); (err == nil) != c.isFound {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestStayingContainerIsNamed(t *testing.T) {
	for _, guests := range []string{measuredDNS, ""} {
		for _, plan := range []api.DrainPlan{
			{Moves: []api.DrainMove{{VM: "1", Name: "dns", Reason: "it has a bind mount"}}},
			{Others: &api.OtherGuests{Running: []api.OtherGuest{{Name: "dns", Kind: "container"}}}},
		} {
			staying, err := newCensusConductor(t, guests, namedDNS).listStaying(t.Context(), &HostRecord{Name: "hv0"}, &plan)
			if err != nil || !slices.Equal(staying, []string{"dns"}) {
				t.Errorf("%+v: %v, %v", plan, staying, err)
			}
		}
	}
}

func TestCensusTellsADeletionFromALoss(t *testing.T) {
	const deleted, transient = `{"deleted":true}`, `{"deleted":true,"was_transient":true}`
	for name, c := range map[string]struct {
		deletion, shutOff, staying, allowed string
		goesOn                              bool
	}{
		"deleted":                        {deletion: deleted, goesOn: true},
		"deleted, and could not leave":   {deletion: deleted, staying: "ci-[7", goesOn: true},
		"transient":                      {deletion: transient, goesOn: true},
		"transient, stopped by --before": {deletion: transient, staying: "ci-[7"},
		"lost":                           {deletion: `{"deleted":false}`},
		"an older agent":                 {},
		"it has run since":               {deletion: `{"deleted":true,"ended_ago_s":86400}`},
		"defined on another host":        {deletion: deleted, shutOff: `{"name":"ci-[7"}`},
		"a pattern":                      {allowed: "ci-*", goesOn: true},
		"another pattern":                {allowed: "db-*"},
		"a name that is no pattern":      {allowed: "ci-[7", goesOn: true},
	} {
		conductor := newConductorOfAgent(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case path.Base(r.URL.Path) != "deletion":
				fmt.Fprintf(w, `{"hypervisor":{"connected":true},"drain":{"known":true,"others":{"shut_off":[%s]}}}`, c.shutOff)
			case c.deletion == "":
				http.NotFound(w, r)
			default:
				fmt.Fprint(w, c.deletion)
			}
		})
		conductor.Report = func(string, string) {}
		conductor.AllowedStopped = []string{c.allowed}
		host := &HostRecord{Name: "hv0", VMs: []VMRecord{{ID: "1", Name: "ci-[7", SeenAt: time.Now()}}, Staying: []string{c.staying}}
		if err := conductor.newCensus(host, nil).checkVMsRun(t.Context()); (err == nil) != c.goesOn {
			t.Errorf("%s: %v", name, err)
		}
	}
}
