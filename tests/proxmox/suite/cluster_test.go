package suite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/internal/shell"
	"headroom/tests/testutil/require"
)

// target is all that differs between the mock and a real cluster.
type target struct {
	addresses       []string
	sshConfig       string
	storage, bridge string
	// command runs on the workstation.
	command                func(ctx context.Context, args ...string) *exec.Cmd
	cutPower, restorePower func(ctx context.Context, address string) error
}

type node struct {
	// name is that in Proxmox VE, and address that for ssh.
	name, address string
}

func (n node) String() string { return n.name }

// site is what the scenarios share.
type site struct {
	target

	nodes []node
	// home is the operator's directory. It has the program, and gets the CA.
	home     string
	stage    stage
	lastVMID int
}

// cluster is the site during one scenario.
type cluster struct {
	*site

	t *testing.T
}

const (
	// commandTimeout covers a run of maintain.
	commandTimeout = 20 * time.Minute
	// patience is how long an agent or HA may take to notice a change, on a busy machine.
	patience = 2 * time.Minute
)

// connect prepares the workstation, and asks the nodes for their names.
func connect(t *testing.T, target target) *site {
	s := &site{target: target, home: t.TempDir(), lastVMID: 9900}
	c := &cluster{site: s, t: t}

	c.expectSuccess(c.run("dpkg-deb", "--extract", *packageFile, s.home))

	// maintain has no flag for the configuration of ssh.
	ssh := []string{require.Program(t, "ssh")}
	if s.sshConfig != "" {
		ssh = append(ssh, "-F", s.sshConfig)
	}

	wrapper := "#!/bin/sh\nexec " + shell.Join(ssh...) + " \"$@\"\n"
	if err := os.WriteFile(filepath.Join(s.home, "usr/bin/ssh"), []byte(wrapper), 0o755); err != nil {
		t.Fatal(err)
	}

	for _, address := range s.addresses {
		name := c.onNode(node{address: address}, "uname -n | cut -d . -f 1")
		s.nodes = append(s.nodes, node{name: name, address: address})
	}

	return s
}

// result is how a command has ended.
type result struct {
	command        string
	stdout, stderr string
	code           int
}

func (r result) String() string {
	return fmt.Sprintf("`%s` has ended with %d:\n%s%s", r.command, r.code, r.stdout, r.stderr)
}

// check returns an error unless the command has ended with that code, and its output matches all patterns.
func (r result) check(code int, patterns ...string) error {
	if r.code != code {
		return fmt.Errorf("want the exit code %d, but %v", code, r)
	}

	return r.checkOutput(patterns...)
}

func (r result) checkOutput(patterns ...string) error {
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(r.stdout + r.stderr) {
			return fmt.Errorf("want %q, but %v", pattern, r)
		}
	}

	return nil
}

// run runs a command on the workstation. It also works while a test cleans up.
func (c *cluster) run(args ...string) result {
	c.t.Helper()

	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()

	environment := []string{
		"env", "-u", "HEADROOM_CREDENTIALS", "-u", "HEADROOM_SOCKET", "-u", "XDG_CONFIG_HOME", "-u", "XDG_STATE_HOME",
		"HOME=" + c.home,
		"PATH=" + filepath.Join(c.home, "usr/bin") + ":" + os.Getenv("PATH"),
	}

	var stdout, stderr strings.Builder

	cmd := c.command(ctx, slices.Concat(environment, args)...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.WaitDelay = time.Second

	err := cmd.Run()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		c.t.Fatalf("%s: %v\n%s%s", shell.Join(args...), errors.Join(err, ctx.Err()), &stdout, &stderr)
	}

	return result{shell.Join(args...), stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// headroom runs the program on the workstation. No argument may have a space.
func (c *cluster) headroom(format string, args ...any) result {
	c.t.Helper()
	return c.run(strings.Fields("headroom " + fmt.Sprintf(format, args...))...)
}

// ssh runs a script on a node, in root's shell.
func (c *cluster) ssh(n node, script string) result {
	c.t.Helper()
	return c.run("ssh", "-oBatchMode=yes", "-oConnectTimeout=10", "root@"+n.address, script)
}

// onNode returns the output of a script that must succeed.
func (c *cluster) onNode(n node, format string, args ...any) string {
	c.t.Helper()

	r := c.ssh(n, fmt.Sprintf(format, args...))
	c.expectSuccess(r)

	return strings.TrimSpace(r.stdout)
}

func (c *cluster) failOn(err error) {
	c.t.Helper()

	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) expectSuccess(r result, patterns ...string) {
	c.t.Helper()
	c.failOn(r.check(0, patterns...))
}

// exitRefused is the exit code of headroom for what is not possible now.
const exitRefused = 5

func (c *cluster) expectRefusal(r result, patterns ...string) {
	c.t.Helper()
	c.failOn(r.check(exitRefused, patterns...))
}

// await repeats a check until it passes.
func (c *cluster) await(limit time.Duration, check func() error) {
	c.t.Helper()

	deadline := time.Now().Add(limit)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			c.t.Fatalf("after %v: %v", limit, err)
		}

		time.Sleep(2 * time.Second)
	}
}

// awaitOutput repeats a command of headroom until its output matches a pattern.
func (c *cluster) awaitOutput(pattern, format string, args ...any) (last result) {
	c.t.Helper()

	c.await(patience, func() error {
		last = c.headroom(format, args...)
		return last.checkOutput(pattern)
	})

	return last
}

// findAdvice returns the first group of a pattern in the output.
func (c *cluster) findAdvice(r result, pattern string) string {
	c.t.Helper()
	c.failOn(r.checkOutput(pattern))

	return regexp.MustCompile(pattern).FindStringSubmatch(r.stdout + r.stderr)[1]
}

// decode reads a command's JSON, whatever its exit code.
func decode[T any](r result) (value T, _ error) {
	if err := json.Unmarshal([]byte(r.stdout), &value); err != nil {
		return value, fmt.Errorf("%w: %v", err, r)
	}

	return value, nil
}

func (c *cluster) showLogsAfterFailure() {
	if !c.t.Failed() {
		return
	}

	for _, n := range c.nodes {
		const script = "tail -n 12 /var/log/headroom.log 2>/dev/null || journalctl -u headroom -n 12 -o cat"

		c.t.Logf("the agent of %s:\n%s", n, c.ssh(n, script).stdout)
	}
}
