package e2e

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"headroom/tests/lab"
)

// A host has a VM that is shut off, and the socket of a container.
//
//ci:commands
func TestDrainNamesGuestsThatItDoesNotMove(t *testing.T) {
	c := requireQuickCluster(t, nil)
	h0, h1 := c.Nodes[0], c.Nodes[1]
	createVMs(t, c, 0, lab.VMOptions{Name: "files", Demand: "constant:0.02"})
	waitFor(t, time.Minute, "the VM that runs counts once", func() bool {
		d, err := h0.Client.Drain(t.Context())
		return err == nil && d.VMs == 1 && d.Others == nil
	})
	container, err := h0.Host.ListenUnix("@/var/lib/lxc/dns/command")
	if err != nil {
		t.Fatal(err)
	}
	defer container.Close()
	if _, err := h0.Host.Virsh(t.Context(), "destroy", "files"); err != nil {
		t.Fatal(err)
	}
	waitFor(t, time.Minute, "both are seen", func() bool {
		d, err := h0.Client.Drain(t.Context())
		return err == nil && d.VMs == 0 && d.Others != nil && len(d.Others.Running) == 1 && len(d.Others.ShutOff) == 1
	})
	if out, err := h0.Headroom(t.Context(), "drain", "--wait", "--timeout", "2s"); err == nil || !strings.Contains(err.Error(), "dns is a container") {
		t.Errorf("while a container runs: %s, %v", out, err)
	}
	_ = container.Close()
	out, err := h0.Headroom(t.Context(), "drain", "--wait", "--timeout", "1m")
	advice := regexp.MustCompile("files is shut off.*headroom (migrate --offline files)").FindStringSubmatch(out)
	if err != nil || advice == nil {
		t.Fatalf("%s, %v", out, err)
	}
	if _, err := h0.Headroom(t.Context(), append(strings.Fields(advice[1]), "--to", h1.Host.Name(), "--wait")...); err != nil {
		t.Fatal(err)
	}
	if _, err := h1.Host.Virsh(t.Context(), "start", "files"); err != nil {
		t.Errorf("after the advice was followed: %v", err)
	}
}
