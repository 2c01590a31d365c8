package main

import (
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

func TestRepeatedDrainPrintsOnlyNewResults(t *testing.T) {
	describe := func(attempt int, reason string) string {
		return fmt.Sprintf(`{"vm":"db","attempt":%d,"role":"source","from":"a","to":"b","ended":"2026-12-01T00:05:00Z","reason":%q}`, attempt, reason)
	}
	var isRepeated atomic.Bool
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.HasSuffix(r.URL.Path, "/migrations"):
			isRepeated.CompareAndSwap(false, r.Method != http.MethodGet)
			fmt.Fprint(w, `{"draining":true,"known":true,"since":"2026-12-01T00:00:00Z","shutdown":{"obstacles":[]}}`)
		case isRepeated.Load():
			fmt.Fprintf(w, `{"items":[%s,%s]}`, describe(2, "the new failure"), describe(1, "the old failure"))
		default:
			fmt.Fprintf(w, `{"items":[%s]}`, describe(1, "the old failure"))
		}
	})}
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(listener) }() // ends with Close
	defer server.Close()

	var output strings.Builder
	root := newRoot(&output, &output)
	root.SetArgs([]string{"--socket", socket, "drain", "--wait"})
	err = root.ExecuteContext(t.Context())

	if err != nil || strings.Count(output.String(), "the new failure") != 1 || strings.Contains(output.String(), "the old failure") {
		t.Errorf("%v: %s", err, &output)
	}
}
