package proxmox

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// tellsExitStatus reports whether the kernel tells how a process of another parent has ended.
func tellsExitStatus() bool {
	var name unix.Utsname
	var major, minor int
	_ = unix.Uname(&name) // it fails only for a bad address
	_, err := fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor)
	return err == nil && (major > 6 || major == 6 && minor >= 15)
}

func crashWeb(_ context.Context, c *Cluster) (err error) {
	c.change(func() {
		g := c.guests[web]
		err = g.process.cmd.Process.Signal(unix.SIGABRT)
		_ = g.process.cmd.Wait() // it names the signal
		g.stop()
	})
	return err
}

func expectNoDeath(ctx context.Context, c *Cluster) (err error) {
	time.Sleep(12 * time.Second) // two inventories

	for _, n := range c.Agents.Nodes {
		out, _ := n.Headroom(ctx, "health") // any other problem is an error too
		if strings.Contains(out, "vm_died") {
			err = errors.Join(err, errors.New(out))
		}
	}
	return err
}

//ci:lab
func TestOnlyAGuestThatDiesIsAProblem(t *testing.T) {
	expectDeath := expectNoDeath
	if tellsExitStatus() {
		expectDeath = retryStep(expectOutput("h1", "health", `VM web crashed or was killed; migrated to this host in the hour before: web \(`))
	}
	stopNeighbour := changeState(func(s *state) { s.guests[web+1].stop() }) // by SIGKILL, as `qm stop` may

	err := startCluster(t).Play(t.Context(), Situation{prepare: hasNeighbour(nil), home: "h1", requests: 1,
		play: inOrder(migrations, stopNeighbour, expectNoDeath, crashWeb, expectDeath)})
	if err != nil {
		t.Error(err)
	}
}
