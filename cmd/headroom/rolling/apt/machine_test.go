package apt

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// machine runs scripts in a real shell. Their paths lead into a directory, and mocks come first in PATH.
type machine struct {
	t    *testing.T
	root string
	env  []string
}

var systemPath = regexp.MustCompile(`([ <>="])/(etc|boot|run|var|proc)/`)

// newMachine has booted in the future, so that no file is newer than its kernel.
func newMachine(t *testing.T) *machine {
	m := &machine{t: t, root: t.TempDir()}
	m.env = []string{"LC_ALL=C", "PATH=" + m.root + "/mocks:" + os.Getenv("PATH") + ":/usr/sbin:/sbin"}

	m.writeFile("proc/stat", fmt.Sprintln("btime", time.Now().Add(time.Hour).Unix()))
	m.writeFile("boot/vmlinuz-6.8.12-9-pve", "")
	m.writeFile("proc/sys/kernel/random/boot_id", "first\n")
	m.writeFile("run/.keep", "")
	m.writeFile("var/log/.keep", "")
	m.mock("uname", `if [ "$1" = -n ]; then echo pve1.example.org; else echo 6.8.12-9-pve; fi`)
	m.mock("apt-get", "exit 1")
	m.mock("dpkg", "true")

	return m
}

func (m *machine) writeFile(name, content string) {
	m.t.Helper()

	path := filepath.Join(m.root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		m.t.Fatal(err)
	}

	if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) mock(program, script string) {
	m.writeFile("mocks/"+program, "#!/bin/sh\n"+script+"\n")
}

func (m *machine) run(ctx context.Context, script string, out io.Writer) error {
	var messages strings.Builder

	cmd := exec.CommandContext(ctx, "sh", "-euc", systemPath.ReplaceAllString(script, "${1}"+m.root+"/$2/"))
	cmd.Dir = m.root
	cmd.Env = m.env
	cmd.Stdout = out
	cmd.Stderr = &messages
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, &messages)
	}

	return nil
}

func (m *machine) mustRun(script string) string {
	m.t.Helper()

	var out strings.Builder
	if err := m.run(m.t.Context(), script, &out); err != nil {
		m.t.Fatalf("%s: %v\n%s", script, err, &out)
	}

	return out.String()
}

func (m *machine) inspect() State {
	m.t.Helper()

	state, err := Host(m.run).Inspect(m.t.Context())
	if err != nil {
		m.t.Fatal(err)
	}

	return state
}
