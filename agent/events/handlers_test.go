package events

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/agent/api"
	"headroom/agent/config"
)

// writeScript writes a shell script and returns its path.
func writeScript(t *testing.T, script string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "handler")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func newHandlers(log *bytes.Buffer, programs ...config.Handler) *Handlers {
	return &Handlers{Host: "h1", Programs: func() []config.Handler { return programs }, Logger: slog.New(slog.NewTextHandler(log, nil))}
}

// TestHandlersGetTheirEvents: a program runs on the kinds of events that it is
// configured for. It gets the event on its standard input, and the most important
// values in its environment.
func TestHandlersGetTheirEvents(t *testing.T) {
	dir := t.TempDir()
	script := writeScript(t, `cat > "$1/$HEADROOM_EVENT.json"; echo "$HEADROOM_HOST $HEADROOM_VM $2" > "$1/$HEADROOM_EVENT.env"`)
	var log bytes.Buffer
	want := api.Event{At: time.Date(2026, 9, 1, 0, 0, 0, 0, time.UTC), Kind: "migration-done", Host: "h2", VM: "web $(touch x)", Text: "web: h1 -> h2"}
	newHandlers(&log, config.Handler{On: []string{"migration-done", "alarm"}, Command: []string{script, dir, "a b"}}).dispatch(t.Context(),
		slices.Values([]api.Event{{Kind: "member-join"}, want}))
	text, err := os.ReadFile(filepath.Join(dir, "migration-done.json"))
	if err != nil {
		t.Fatalf("%v; log: %s", err, &log)
	}
	var got api.Event
	if err := json.Unmarshal(text, &got); err != nil || bytes.Count(text, []byte("\n")) != 1 {
		t.Fatalf("%q: %v", text, err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("event (-want +got):\n%s", diff)
	}
	if env, err := os.ReadFile(filepath.Join(dir, "migration-done.env")); err != nil || string(env) != "h1 web $(touch x) a b\n" {
		t.Errorf("environment %q, %v", env, err)
	}
	if list, err := os.ReadDir(dir); err != nil || len(list) != 2 {
		t.Errorf("%v in the folder, %v: the handler ran for another kind", list, err)
	}
	if log.Len() > 0 {
		t.Errorf("logged: %s", &log)
	}
}

// TestHandlersFail: a program that fails, hangs or does not exist is logged, and delays
// nothing.
func TestHandlersFail(t *testing.T) {
	var log bytes.Buffer
	begin := time.Now()
	limit := config.Duration{Duration: 200 * time.Millisecond}
	newHandlers(&log,
		config.Handler{On: []string{"*"}, Command: []string{writeScript(t, "yes no such disk | head -c 100000 >&2; exit 3")}},
		config.Handler{On: []string{"*"}, Command: []string{writeScript(t, "exec sleep 600")}, Timeout: limit},
		config.Handler{On: []string{"*"}, Command: []string{"/nonexistent/handler"}},
	).dispatch(t.Context(), slices.Values([]api.Event{{Kind: "alarm"}}))
	if took := time.Since(begin); took > 20*time.Second {
		t.Errorf("took %v", took)
	}
	text := log.String()
	for _, want := range []string{"exit status 3", "no such disk", "signal: killed", "/nonexistent/handler"} {
		if !strings.Contains(text, want) {
			t.Errorf("the log lacks %q:\n%s", want, text)
		}
	}
	if len(text) > 8<<10 {
		t.Errorf("a handler's standard error filled %d bytes of log", len(text))
	}
}
