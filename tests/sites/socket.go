package sites

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"headroom/agent/api"
)

// Try sends a request such as "GET /capacity" to the socket of a host. body may be nil.
func Try[T any](h *Host, route string, body any) (out T, err error) {
	method, path, _ := strings.Cut(route, " ")
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return out, err
		}
	}
	request, err := http.NewRequest(method, "http://headroom/v1"+path, bytes.NewReader(text))
	if err != nil {
		return out, err
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := h.client.Do(request)
	if err != nil {
		return out, err
	}
	defer answer.Body.Close()
	if text, err = io.ReadAll(answer.Body); err != nil || answer.StatusCode/100 != 2 {
		return out, errors.Join(err, errors.New(strings.TrimSpace(string(text))))
	}
	return out, json.Unmarshal(text, &out)
}

// Ask is Try for a request that must not fail.
func Ask[T any](h *Host, route string, body any) T {
	h.site.T.Helper()
	out, err := Try[T](h, route, body)
	if err != nil {
		h.site.T.Fatalf("%s on %s: %v", route, h.Name, err)
	}
	return out
}

// NewOperatorClient returns the client of an operator who is connected to this host, and can reach all others.
func (h *Host) NewOperatorClient() *api.Client {
	return api.NewOperatorClient(api.Operator{Name: "operator"}, func(ctx context.Context, nameOrID string) (net.Conn, error) {
		for _, to := range h.site.Hosts {
			isMeant := to.Name == cmp.Or(nameOrID, h.Name) || string(to.node.Self()) == nameOrID
			if isMeant && to.stop != nil {
				return to.client.Transport.(*http.Transport).DialContext(ctx, "", "")
			}
		}
		return nil, errors.New("connection refused")
	})
}

// WatchAlarms listens to the events of a host. The function that it returns ends that, and returns the texts
// of the alarms.
func (h *Host) WatchAlarms() func() []string {
	stream, err := h.client.Get("http://headroom/v1/events")
	if err != nil {
		h.site.T.Fatal(err)
	}
	var alarms []string
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(stream.Body); lines.Scan(); {
			var e api.Event
			if data, ok := strings.CutPrefix(lines.Text(), "data:"); ok && json.Unmarshal([]byte(data), &e) == nil && e.Kind == "alarm" {
				alarms = append(alarms, e.Text)
			}
		}
	})
	return func() []string {
		stream.Body.Close()
		reading.Wait()
		return alarms
	}
}
