package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
)

const (
	statusOf080  = `{"version":"0.8.0","host_name":"hv1"}`
	statusOf090  = `{"version":"0.9.0+local1","host_name":"hv1","health":{"state":"ok"}}`
	statusOf0100 = `{"version":"0.10.0","host_name":"hv2","health":{"state":"unknown"}}`
)

// listenWithStatus returns the socket of a mock agent, and the number of its other requests, none of which it knows.
func listenWithStatus(t *testing.T, status string) (socket string, requests *atomic.Int32) {
	socket = filepath.Join(t.TempDir(), "s")
	requests = new(atomic.Int32)

	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}

	answer := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/status" {
			fmt.Fprint(w, status)
			return
		}

		requests.Add(1)
		http.NotFound(w, r)
	}

	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(answer)}}
	server.Start()
	t.Cleanup(server.Close)

	return socket, requests
}

func TestCommandsRefuseAnAgentBefore0100(t *testing.T) {
	for _, command := range []string{
		"status", "health --json", "cluster", "capacity --check", "plan", "drain --wait", "migrate web hv2", "mode auto",
		"events", "ui --listen 127.0.0.1:0",
	} {
		for _, status := range []string{statusOf080, statusOf090} {
			socket, requests := listenWithStatus(t, status)

			_, _, err := runHeadroom(t, strings.Fields("--socket "+socket+" "+command)...)
			hasRemedy := strings.Contains(fmt.Sprint(err), "hv1 is older than 0.10.0: upgrade all hosts")

			if !hasRemedy || cli.ExitCode(err) != cli.ExitFailed || requests.Load() > 0 {
				t.Errorf("%s: exit code %d after %d requests: %v", command, cli.ExitCode(err), requests.Load(), err)
			}
		}
	}
}

func TestCommandsThatPassTheGate(t *testing.T) {
	for status, commands := range map[string][]string{
		statusOf090:  {"pause", "resume", "migrations", "migrate web --cancel", "orphans", "members"},
		statusOf0100: {"health", "drain", "migrate web hv1"},
	} {
		for _, command := range commands {
			socket, requests := listenWithStatus(t, status)

			_, _, err := runHeadroom(t, strings.Fields("--socket "+socket+" "+command)...)
			if requests.Load() == 0 {
				t.Errorf("%s does not reach %s: %v", command, status, err)
			}
		}
	}
}

func TestOperatorChecksEachHost(t *testing.T) {
	old, _ := listenWithStatus(t, statusOf090)
	supported, _ := listenWithStatus(t, statusOf0100)
	sockets := map[string]string{"": supported, "hv1": old, "hv2": supported}

	dial := func(_ context.Context, host string) (net.Conn, error) { return net.Dial("unix", sockets[host]) }
	operator := new(env).gateClient(api.NewOperatorClient(api.Operator{Name: "ann"}, dial))

	for _, host := range []string{"", "hv2", "hv1", "hv1"} {
		client, _ := operator.At(host)

		_, err := client.Status(t.Context())
		if errors.Is(err, api.ErrUnsupportedRelease) != (host == "hv1") {
			t.Errorf("host %q: %v", host, err)
		}
	}
}
