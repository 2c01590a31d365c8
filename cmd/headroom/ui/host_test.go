package ui

import (
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent/api"
)

func TestPagesShareTheCheckBeforeAReboot(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}

	var checks atomic.Int64
	agent := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		checks.Add(1)
		fmt.Fprint(w, `{"draining":true,"known":true,"shutdown":{"obstacles":[]}}`)
	})}
	go func() { _ = agent.Serve(listener) }() // ends with Close
	defer agent.Close()

	s := &Server{opts: Options{Client: api.NewClient(socket)}}
	host := &api.ClusterHost{ID: "id", Self: true, Overview: &api.Overview{}}
	began := time.Now()
	var pages sync.WaitGroup
	for range 50 {
		pages.Go(func() {
			if state := s.checkDrain(t.Context(), host); !state.Done() {
				t.Errorf("%+v", state)
			}
		})
	}
	pages.Wait()

	if limit := int64(time.Since(began)/refreshInterval) + 2; checks.Load() > limit {
		t.Errorf("%d checks, want at most %d", checks.Load(), limit)
	}
}
