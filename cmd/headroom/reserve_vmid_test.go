package main

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"

	"headroom/agent/api"
)

// serveNamesakes returns a client of h0. Guests 110 and 111 are off and called rds, and so are their places.
func serveNamesakes(t *testing.T, released *[]string) *api.Client {
	guests := []api.NumberedGuest{
		{VMID: "110", Name: "rds", Alias: "rds-110", Host: "h0"},
		{VMID: "111", Name: "rds", Alias: "rds-111", Host: "h1"},
		{VMID: "112", Name: "rds", Alias: "rds-112", Host: "h2"},
		{VMID: "120", Name: "web", Host: "h0"},
	}
	places := []api.Reservation{
		{Name: "rds", Kind: api.ReservationForOffGuest, Host: "h0"},
		{Name: "rds", Kind: api.ReservationForOffGuest, Host: "h1"},
		{Name: "web", Kind: api.ReservationForOffGuest, Host: "h0"},
	}

	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := path.Base(r.URL.Path)
		i := slices.IndexFunc(places, func(p api.Reservation) bool { return p.Name == name })

		var reply any = api.Status{HostName: "h0"}

		switch {
		case name == "vmids":
			reply = api.List[api.NumberedGuest]{Items: guests}
		case name == "reservations":
			reply = api.Reservations{Items: places}
		case r.Method == http.MethodDelete && i >= 0:
			*released = append(*released, name)
			reply = places[i]
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNotFound)
			reply = api.Problem{Detail: "not found"}
		}

		_ = json.NewEncoder(w).Encode(reply)
	}))
	t.Cleanup(agent.Close)

	return api.NewOperatorClient(api.Operator{}, func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", agent.Listener.Addr().String())
	})
}

func TestVMIDDoesNotReleaseItsNamesake(t *testing.T) {
	for vmid, want := range map[string]struct{ released, says string }{
		"110": {"rds", "rds on h0 is released"},
		"111": {"", "is on h1"},
		"112": {"", "not found"},
		"120": {"web", "web on h0 is released"},
	} {
		var (
			released []string
			output   strings.Builder
		)

		root := newRootFor(&env{out: &output, errOut: &output, client: serveNamesakes(t, &released)})
		root.SetArgs([]string{"reserve", vmid, "--release"})

		if err := root.ExecuteContext(t.Context()); err != nil {
			output.WriteString(err.Error())
		}

		if strings.Join(released, " ") != want.released || !strings.Contains(output.String(), want.says) {
			t.Errorf("%s has released %q: %s", vmid, released, &output)
		}
	}
}

func TestVMIDInARuleBecomesAUniqueName(t *testing.T) {
	e := &env{client: serveNamesakes(t, nil)}
	for word, want := range map[string]string{"111": "rds-111", "120": "web", "rds": "rds", "999": "999"} {
		if got := e.respellRules([]api.Rule{{Kind: "affinity", Value: word}})[0].Value; got != want {
			t.Errorf("%s has become %s, want %s", word, got, want)
		}
	}
}
