package incus

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"headroom/agent/driver/drivertest"
)

// movingDaemon is a fakeDaemon that carries out an order.
type movingDaemon struct {
	lasts time.Duration

	mu     sync.Mutex
	daemon *fakeDaemon // guarded by mu
	ends   time.Time   // guarded by mu
}

func (d *movingDaemon) RoundTrip(r *http.Request) (*http.Response, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case r.Method == http.MethodPost:
		d.ends = time.Now().Add(d.lasts)
		d.daemon.answers[r.URL.Path] = `{"id":"t","status":"Running","location":"hv2"}` // the operation, and later the instance
	case strings.HasSuffix(r.URL.Path, "/wait"):
		timeout, _ := time.ParseDuration(r.FormValue("timeout") + "s")
		wait := min(timeout, time.Until(d.ends))
		d.mu.Unlock()
		time.Sleep(wait)
		d.mu.Lock()
		if d.daemon.answers[r.URL.Path] = `{"status":"Success"}`; time.Now().Before(d.ends) {
			d.daemon.answers[r.URL.Path] = `{"status":"Running"}`
		}
	}
	return d.daemon.RoundTrip(r)
}

//ci:long
func TestCallsStayWithinTheirLimit(t *testing.T) {
	drivertest.CheckCalls(t, func(t *testing.T, lasts time.Duration) drivertest.Subject {
		m, daemon := newFake(t, newWeb())
		m.client.Transport = &movingDaemon{lasts: lasts, daemon: daemon}
		return drivertest.Subject{Manager: m, Client: &m.client, From: "hv1", To: "hv2"}
	})
}
