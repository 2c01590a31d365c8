package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/clitest"
	"headroom/cmd/headroom/display"
)

func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		args []string
		want int
		says string
	}{
		{[]string{"status"}, cli.ExitNoAgent, "systemctl start headroom"},
		{[]string{"forecast"}, cli.ExitUsage, "forecast VM"},
		{[]string{"status", "--nonsense"}, cli.ExitUsage, "nonsense"},
		{[]string{"events"}, cli.ExitNoAgent, "systemctl start headroom"},
		{[]string{"config", "chek"}, cli.ExitUsage, "did you mean check?"},
		{[]string{"hook", "instal"}, cli.ExitUsage, "did you mean install?"},
		{[]string{"migrations", "--since", "1d"}, cli.ExitNoAgent, "systemctl start headroom"},
		{[]string{"orphans", "resume", "web"}, cli.ExitUsage, "--evidence"},
		{[]string{"orphans", "destroy", "--evidence", "x"}, cli.ExitUsage, "destroy VM"},
		{[]string{"drain", "--wait"}, cli.ExitNoAgent, "systemctl start headroom"},
		{[]string{"undrain", "now"}, cli.ExitUsage, "headroom undrain"},
		{[]string{"pause", "--for", "-1h"}, cli.ExitUsage, "negative"},
		{[]string{"status", "now"}, cli.ExitUsage, "headroom status"},
		{[]string{"pause", "--for", "soon"}, cli.ExitUsage, "soon"},
		{[]string{"resume"}, cli.ExitNoAgent, "systemctl start headroom"},
		{[]string{"approve"}, cli.ExitUsage, "approve ID"},
		{[]string{"explain"}, cli.ExitUsage, "explain VM|DECISION"},
		{[]string{"import"}, cli.ExitUsage, "--prometheus"},
		{[]string{"import", "demand.csv", "--prometheus", "http://prometheus:9090"}, cli.ExitUsage, "not both"},
		{[]string{"import", "demand.csv"}, cli.ExitNoAgent, "systemctl start headroom"},
		{[]string{"ui"}, cli.ExitNoAgent, "systemctl start headroom"},
		{[]string{"plan"}, cli.ExitNoAgent, "systemctl start headroom"},
		{[]string{"reject", "1", "2"}, cli.ExitUsage, "reject ID"},
		{[]string{"config", "check", "/no/such/file"}, cli.ExitFailed, "/no/such/file"},
		{[]string{"cert", "host", "--dir", "/no/such/dir", "--id", "x"}, cli.ExitFailed, "headroom cert ca"},
	} {
		_, code, err := runHeadroom(t, c.args...)
		if code != c.want || err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("headroom %v: exit %d, want %d; %v does not say %q", c.args, code, c.want, err, c.says)
		}
	}
	for err, want := range map[error]int{nil: cli.ExitOK, fmt.Errorf("wait: %w", context.Canceled): cli.ExitInterrupted,
		api.ErrNotFound: cli.ExitNotFound, api.ErrConflict: cli.ExitConflict, errors.New("x"): cli.ExitFailed} {
		if got := cli.ExitCode(err); got != want {
			t.Errorf("exit code of %v: %d, want %d", err, got, want)
		}
	}
}

func TestHelpNamesEveryCommand(t *testing.T) {
	out, code, err := runHeadroom(t, "help", "--all")
	if code != cli.ExitOK {
		t.Fatal(err)
	}
	for _, c := range newRoot(io.Discard, io.Discard).Commands() {
		name := c.Name()
		if c.Hidden {
			continue
		}
		if !strings.Contains(out, "\n  "+name+" ") {
			t.Errorf("help does not name %s", name)
		}
	}
	if out, _, err := runHeadroom(t, "completion", "bash"); err != nil || !strings.Contains(out, "headroom") {
		t.Errorf("completion: %v", err)
	}
}

func TestNewcomerFindsTheCommand(t *testing.T) {
	help, _, _ := runHeadroom(t, "--help")
	if !strings.Contains(help, "Common commands:\n  status ") {
		t.Errorf("the help does not begin with the commands of every day:\n%s", help)
	}
	for word, command := range map[string]string{"hosts": "cluster", "move": "migrate", "maintenance": "drain", "vm": "vms", "evacuate": "drain"} {
		if _, code, err := runHeadroom(t, word); code == cli.ExitOK || !strings.Contains(err.Error(), "\t"+command+"\n") {
			t.Errorf("%s: %v", word, err)
		}
	}
}

// TestHelpTexts checks what all help texts have in common: a summary on one line,
// plain ASCII, and lines that fit on a terminal.
func TestHelpTexts(t *testing.T) {
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		if cmd.Short == "" || len(cmd.Short) > 90 || strings.HasSuffix(cmd.Short, ".") {
			t.Errorf("%s: the summary %q must be one short line without a full stop", cmd.CommandPath(), cmd.Short)
		}
		for line := range strings.Lines(cmd.Long + "\n" + cmd.Example) {
			if len(line) > 100 || strings.ContainsFunc(line, func(r rune) bool { return r > 126 }) {
				t.Errorf("%s: line %q is too long or not ASCII", cmd.CommandPath(), line)
			}
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(newRoot(io.Discard, io.Discard))
}

func TestVersion(t *testing.T) {
	v := buildVersion{Version: "v1.2.0", Commit: "0123456789abcdef0123456789abcdef01234567", Date: "2026-12-17T08:44:42Z"}
	if got, want := v.String(), "v1.2.0 (commit 0123456789ab of 2026-12-17)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	out, _, err := runHeadroom(t, "version", "--json")
	if err != nil || json.Unmarshal([]byte(out), &v) != nil || !strings.HasPrefix(v.Go, "go") {
		t.Errorf("version --json: %v, printed %q", err, out)
	}
}

func TestCertificatesForACluster(t *testing.T) {
	dir := t.TempDir()
	ca, host := filepath.Join(dir, "ca"), filepath.Join(dir, "hv1")
	const id = "0123456789abcdef0123456789abcdef"
	for _, args := range [][]string{
		{"cert", "ca", "--dir", ca, "--cluster", "prod"},
		{"cert", "key", "--out", filepath.Join(ca, "gossip.key")},
		{"cert", "host", "--dir", ca, "--out", host, "--id", id, "--name", "hv1"},
	} {
		if _, code, err := runHeadroom(t, args...); code != cli.ExitOK {
			t.Fatalf("%v: %v", args, err)
		}
	}
	out, _, err := runHeadroom(t, "cert", "show", "--ca", filepath.Join(ca, "ca.pem"), filepath.Join(host, "host.pem"))
	if err != nil || !strings.Contains(out, id) || !strings.Contains(out, "cluster prod") {
		t.Errorf("show: %q, %v", out, err)
	}
	if _, code, err := runHeadroom(t, "cert", "ca", "--dir", ca, "--cluster", "prod"); code != cli.ExitFailed ||
		!strings.Contains(err.Error(), "not overwritten") {
		t.Errorf("a second CA in the same folder: %v", err)
	}
	if info, err := os.Stat(filepath.Join(ca, "ca.key")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("ca.key: %v, %v", info.Mode(), err)
	}
}

func renderTable(table func(w *tabwriter.Writer)) string {
	var b bytes.Buffer
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	table(w)
	_ = w.Flush() // a buffer takes everything
	return b.String()
}

func TestTables(t *testing.T) {
	p := func(v float64) *float64 { return &v }
	vms := []api.VM{
		{Name: "web", State: "running", VCPUs: 2, MemoryMiB: 4096, Measured: true, UsedCores: 0.5, WaitCores: 0.125, PeakP50Cores: p(0.6), PeakP90Cores: p(0.9),
			RSSMiB: p(3000), Method: "holt", Mode: "auto", Guard: "paused", HotSpots: []string{"rise: from 0.1 to 0.5"}},
		{Name: "db", State: "paused", VCPUs: 1, MemoryMiB: 512, Why: "not running: paused", Mode: "advise", Guard: "paused"},
	}
	want := `NAME  STATE    VCPUS  MEMORY(MiB)  RESIDENT(MiB)  NEEDED(MiB)  USED(cores)  WAIT(cores)  P50(cores)  P90(cores)  METHOD  MODE    GUARD        IOPS  LOST  NOTE
web   running  2      4096         3000           -            0.50         0.12         0.60        0.90        holt    auto    paused-copy  -     -     rise
db    paused   1      512          -              -            -            -            -           -           -       advise  paused-copy  -     -     not running: paused
`
	table := vmColumns.Tabulate(vms, display.NoGaps)
	if got := renderTable(func(w *tabwriter.Writer) { cli.WriteTable(w, table) }); got != want {
		t.Errorf("vms:\n%s\nwant\n%s", got, want)
	}
	now := time.Now()
	list := []api.Decision{{ID: "42", LastAt: now, Action: "stuck", VMName: "web", Repeats: 3, Reason: "no peer is feasible"}}
	got := renderTable(func(w *tabwriter.Writer) { decisionsTable(w, list, nil) })
	for _, part := range []string{now.Local().Format("15:04:05"), "42", "stuck", "web", " 4 ", "no peer is feasible"} {
		if !strings.Contains(got, part) {
			t.Errorf("decisions lack %q:\n%s", part, got)
		}
	}
}

func TestCommandsOnOneLine(t *testing.T) {
	until := time.Now().Add(time.Minute)
	for want, got := range map[string]string{
		"migrations are allowed": pauseLine(api.Pause{Hosts: 3, Aware: 3}),
		"migrations are paused by hv1 (switch) until " + until.Local().Format("15:04:05") +
			"; known to 2 of 3 hosts": pauseLine(api.Pause{Paused: true, Version: 1, Host: "hv1", Reason: "switch", Until: &until, Hosts: 3, Aware: 2}),
		"migrations are allowed, resumed on hv2; " +
			"known to 3 of 3 hosts": pauseLine(api.Pause{Version: 2, Host: "hv2", Hosts: 3, Aware: 3}),
		"no migrations: gossip mentions a pause": pauseLine(api.Pause{Why: "gossip mentions a pause"}),
		"VMs still here: 2, migrating: 1, still arriving: 1; " +
			"web: pinned": drainLine(api.Drain{Known: true, VMs: 2, Outgoing: 1, Arriving: 1, Note: "web: pinned"}, ""),
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	done := api.Drain{Draining: true, Known: true}
	arriving, unknown := done, done
	arriving.Arriving, unknown.Known = 1, false
	if !done.Done() || arriving.Done() || unknown.Done() {
		t.Error("a drain must be done only if the VMs are known, and none is here or arriving")
	}
	got := learnedLine(api.Learned{Migrations: 4, CopyFactor: 1.5, BlackoutFactor: 0.8, RecentMigrations: 5, RecentFailed: 1,
		Links: []api.LearnedLink{{Peer: "a", MiBPerS: 100}, {Peer: "b"}, {Peer: "c"}, {Peer: "d"}, {Peer: "e"}}})
	for _, part := range []string{"by 1.50", "by 0.80", "100 MiB/s to a", "2 more peers", "1 of 5 migrations failed"} {
		if !strings.Contains(got, part) {
			t.Errorf("%q lacks %q", got, part)
		}
	}
}

func TestDoctorSaysHowToFix(t *testing.T) {
	out, code, err := runHeadroom(t, "doctor", "--json", "--config", "/no/such/headroom.toml")
	if code != cli.ExitFailed {
		t.Errorf("exit %d (%v), want %d without a configuration", code, err, cli.ExitFailed)
	}
	var findings []platform.Finding
	if err := json.Unmarshal([]byte(out), &findings); err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		if f.Grade == platform.GradeFail && f.Fix == "" {
			t.Errorf("the failed check %s does not say how to fix it: %+v", f.Check, f)
		}
	}
}

// TestSimulatedAgentIsNamed runs commands on an agent that says that its hypervisor is
// simulated. People must see that before the answer, and programs must not.
func TestSimulatedAgentIsNamed(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/status" {
			fmt.Fprint(w, `{"simulated": true, "host_name": "hv1"}`)
			return
		}
		fmt.Fprint(w, "{}")
	})}
	go func() { _ = server.Serve(l) }() // ends with Close
	defer server.Close()
	for args, want := range map[string]bool{"vms": true, "migrations": true, "vms --json": false, "version": false} {
		var out, errOut bytes.Buffer
		root := newRoot(&out, &errOut)
		root.SetArgs(append([]string{"--socket", socket}, strings.Fields(args)...))
		if err := root.ExecuteContext(t.Context()); err != nil {
			t.Errorf("%s: %v", args, err)
		}
		if got := strings.Contains(errOut.String(), "SIMULATED: the hypervisor of hv1"); got != want {
			t.Errorf("%s printed %q, want it to name the simulation: %t", args, errOut.String(), want)
		}
	}
}

// TestInterruptedDrainFails: the shell must not go on after the Ctrl-C in
// "headroom drain --wait && reboot".
func TestInterruptedDrainFails(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, `{"draining": true, "known": true, "vms": 3}`)
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/drain") {
			interrupt()
		}
	})}
	go func() { _ = server.Serve(l) }() // ends with Close
	defer server.Close()
	root := newRoot(io.Discard, io.Discard)
	root.SetArgs([]string{"--socket", socket, "drain", "--wait"})
	if err := root.ExecuteContext(ctx); cli.ExitCode(err) != cli.ExitInterrupted {
		t.Errorf("exit code %d (%v), want %d", cli.ExitCode(err), err, cli.ExitInterrupted)
	}
}

// TestWaitUsesOneConnection: a connection for each request would fill the agent's socket during
// a long wait.
func TestWaitUsesOneConnection(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var looks, connections atomic.Int32
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			vms := 1
			if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/drain") && looks.Add(1) == 3 {
				vms = 0
			}
			fmt.Fprintf(w, `{"draining": true, "known": true, "vms": %d, "shutdown": {"obstacles": []}}`, vms)
		}),
		ConnState: func(_ net.Conn, s http.ConnState) {
			if s == http.StateNew {
				connections.Add(1)
			}
		},
	}
	go func() { _ = server.Serve(l) }() // ends with Close
	defer server.Close()
	root := newRoot(io.Discard, io.Discard)
	root.SetArgs([]string{"--socket", socket, "drain", "--wait"})
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if looks, connections := looks.Load(), connections.Load(); looks != 3 || connections != 1 {
		t.Errorf("%d looks at the drain used %d connections, want 3 and 1", looks, connections)
	}
}

func runHeadroom(t *testing.T, args ...string) (out string, code int, err error) {
	return clitest.RunCommand(t, newRoot, args)
}
