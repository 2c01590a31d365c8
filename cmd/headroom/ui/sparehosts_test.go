package ui_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

// largeAgent answers for 32 hosts, of which one is spare.
type largeAgent struct {
	recordingAgent
	api.PlacementService
}

func (a *largeAgent) Cluster(context.Context, time.Duration) api.Cluster {
	c := api.Cluster{At: time.Now(), AskedBy: "hv0"}
	for i := range 32 {
		c.Hosts = append(c.Hosts, api.ClusterHost{ID: fmt.Sprint(i), Name: fmt.Sprint("hv", i), Status: "alive", Overview: &api.Overview{}})
	}
	return c
}

func (a *largeAgent) ClusterReport(context.Context, time.Duration) api.ClusterReport {
	return api.ClusterReport{At: time.Now()}
}

func (a *largeAgent) ListReservations(context.Context) (api.Reservations, error) {
	return api.Reservations{}, nil
}

func (a *largeAgent) Capacity(_ context.Context, query api.CapacityQuery) (api.Capacity, error) {
	c := api.Capacity{Fits: true, Hosts: []api.Loss{{Name: "hv0", Fits: true}, {Name: "hv1", Fits: true}}}
	if query.SpareHosts.Includes(&c) {
		c.Surplus = &api.Surplus{Always: []string{"hv7"}, HostHours: 168}
	}
	return c, nil
}

func TestSpareHostsOfALargeClusterFollowThePage(t *testing.T) {
	const pending, found = "The search for spare hosts follows", "could do without hv7"
	for path, header := range map[string]string{"/room": "Sec-Fetch-Mode", "/report": "Headroom-First-View"} {
		agent := &largeAgent{}
		tab := openOfflineTab(t, serveAgent(t, api.Services{Status: agent, Placement: agent}))
		request := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
		request.Header.Set(header, "navigate")

		first := tab.readAnswer(request)
		if !strings.Contains(first, "N+1 OK") || !strings.Contains(first, pending) {
			t.Errorf("%s opens as: %s", path, first)
		}
		if update := tab.readText(path, nil); !strings.Contains(update, found) || strings.Contains(update, pending) {
			t.Errorf("%s is updated to: %s", path, update)
		}
	}
}
