package main

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// listenAsSystemd returns a function that waits for the next message to systemd.
func listenAsSystemd(t *testing.T) (next func() string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return func() string {
		t.Helper()
		b := make([]byte, 1024)
		if err := conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		n, err := conn.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(b[:n])
	}
}

func TestSystemdHearsOnlyOfAnExtendedStop(t *testing.T) {
	next := listenAsSystemd(t)
	stopped := make(chan struct{})
	close(stopped)

	s := &service{}
	s.extendStop(stopped, func() bool { return false })
	s.notify("STATUS=first")
	s.extendStop(stopped, func() bool { return true })

	if got := next() + " " + next(); got != "STATUS=first EXTEND_TIMEOUT_USEC=60000000" {
		t.Errorf("systemd got %q", got)
	}
}

// TestReloadOnSIGHUP runs the agent as systemd does, and reloads a good and a bad file.
func TestReloadOnSIGHUP(t *testing.T) {
	next := listenAsSystemd(t)
	dir := t.TempDir()
	file, logFile := filepath.Join(dir, "headroom.toml"), filepath.Join(dir, "log")
	write := func(settings string) {
		t.Helper()
		text := "agent.data_dir = \"" + dir + "/data\"\nagent.socket = \"" + dir + "/socket\"\nlibvirt.uri = \"sim\"\n" + settings
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("")
	log, err := os.Create(logFile)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	root := newRoot(io.Discard, log)
	root.SetArgs([]string{"agent", "--config", file})
	go func() { ended <- root.ExecuteContext(ctx) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	expect := func(want string) {
		t.Helper()
		if got := next(); !strings.HasPrefix(got, want) {
			t.Fatalf("systemd got %q, want %q", got, want)
		}
	}
	expect("READY=1")
	for _, c := range []struct{ settings, logged string }{
		{"agent.mode = \"auto\"\nslots.probability = 0.9\n", "need a restart of the agent; until then the old values apply\" settings=[slots.probability]"},
		{"agent.mode = \"often\"\n", "configuration not reloaded, the old settings remain in effect"},
	} {
		write(c.settings)
		if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		expect("RELOADING=1\nMONOTONIC_USEC=")
		expect("READY=1")
		if text, err := os.ReadFile(logFile); err != nil || !strings.Contains(string(text), c.logged) {
			t.Errorf("the log does not say %q (%v):\n%s", c.logged, err, text)
		}
	}
}
