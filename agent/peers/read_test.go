package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/mesh"
	"headroom/mesh/meshtest"
)

func newReader(m Mesh) *Cluster {
	answer, _ := json.Marshal(exampleOverview())
	return New(Options{ID: "self", Mesh: m, Logger: slog.New(slog.DiscardHandler),
		Read: func(context.Context, string) api.Reply { return api.Reply{Status: http.StatusOK, Body: answer} }})
}

// exampleOverview is as large as that of a host with 20 VMs.
func exampleOverview() api.Overview {
	o := api.Overview{At: time.Unix(1e9, 0), Mode: "auto", VMCount: 20}
	values := func(n int) (out []*float64) {
		for i := range n {
			v := float64(i*7919%32000) / 1000
			out = append(out, &v)
		}
		return out
	}
	o.Past.Cores, o.Soon.Cores, o.Soon.P90, o.Day.Cores, o.Day.P90 = values(120), values(12), values(12), values(96), values(96)
	for i := range 20 {
		o.VMs = append(o.VMs, api.OverviewVM{ID: fmt.Sprintf("00000000-0000-4000-8000-%012d", i),
			Name: fmt.Sprintf("vm%d", i), State: "running", DemandCores: values(i + 1)[i]})
	}
	for i := range 8 {
		o.Migrations = append(o.Migrations, api.Migration{ID: fmt.Sprint(i), VMName: "web", From: "hv1", To: "hv2", Why: strings.Repeat("why ", 20)})
	}
	return o
}

// TestReadAllIsInTime: hosts that never answer neither hold up the others nor the answer.
func TestReadAllIsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var network meshtest.Network
		c := newReader(network.Add("self"))
		for i := range 500 {
			compressReads(network.Add(fmt.Sprint("hv", i))).Handle(methodRead, c.answerRead)
		}
		network.Intercept(func(ctx context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
			if strings.HasSuffix(string(call.To), "7") { // one in ten
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return deliver()
		})
		begun := time.Now()
		answered := 0
		for _, r := range c.ReadAll(t.Context(), "/overview") {
			if r.Err == nil && r.Reply.Status == http.StatusOK {
				answered++
			}
		}
		if took := time.Since(begun); answered != 450 || took > readAllTimeout {
			t.Errorf("%d hosts answered within %v, want 450 within %v", answered, took, readAllTimeout)
		}
	})
}

// FuzzReadHost: whatever another host answers, it is an error or a reply that can be passed on.
func FuzzReadHost(f *testing.F) {
	good, err := newReader(nil).answerRead(f.Context(), "self", nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte(`{"body":`))
	f.Fuzz(func(t *testing.T, answer []byte) {
		var network meshtest.Network
		c := newReader(network.Add("self"))
		compressReads(network.Add("hv1")).Handle(methodRead, func(context.Context, mesh.HostID, []byte) ([]byte, error) {
			return answer, nil
		})

		reply, err := c.readHost(t.Context(), "hv1", "/overview")
		if err == nil && len(reply.Body) > 0 && !json.Valid(reply.Body) {
			t.Errorf("the reply is %q", reply.Body)
		}
	})
}
