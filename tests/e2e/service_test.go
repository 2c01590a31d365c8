package e2e

import (
	"context"
	"strings"
	"testing"

	"headroom/tests/lab"
)

// TestHostsAsTheyAre migrates between hosts whose QEMU runs as different users, with the packaged unit's privileges.
//
//ci:hosts
func TestHostsAsTheyAre(t *testing.T) {
	s := newStorageSite(t)
	s.runCase("privileges of the agent", checkPrivileges)
	s.runCase("a name that fits no socket", checkLongName)
	s.runCase("virsh after a failure", checkFallback)
	s.runCase("QEMU gets another user", checkQEMUUsers)
}

// startDiskless is followed by the name of a VM.
const startDiskless = `diskless() { define $1; virsh -q detach-disk $1 vda --config; start $1; }; diskless `

func checkPrivileges(s storageSite) {
	status := s.mustRun(0, "cat /proc/$(pgrep -f '^[^ ]* agent --config "+s.c.Nodes[0].Dir()+"')/status")

	// The mask has CAP_DAC_READ_SEARCH, CAP_SYS_PTRACE, CAP_PERFMON and CAP_BPF.
	for _, want := range []string{"CapEff:\t000000c000080004", "CapBnd:\t000000c000080004", "NoNewPrivs:\t1"} {
		if !strings.Contains(status, want) {
			s.t.Errorf("the agent lacks %q:\n%s", want, status)
		}
	}
	for _, root := range []string{"Uid:\t0", "Gid:\t0", "Groups:\t0"} {
		if strings.Contains(status, root) {
			s.t.Errorf("the agent has %q", root)
		}
	}
}

func checkLongName(s storageSite) {
	name := "app" + strings.Repeat("x", 70)
	s.mustRun(0, startDiskless+name)
	s.awaitMeasured(0)
	s.mustRefuse(0, "headroom doctor "+name, "domrename")
}

// checkFallback lets libvirt refuse a VM for a reason that no preview can know.
func checkFallback(s storageSite) {
	const hook = `hook=$(find /etc/libvirt/hooks -type f); `
	s.mustRun(1, hook+`cp $hook /run/hook; printf '#!/bin/sh\n! grep -s "" /run/veto >&2\n' >$hook; echo site-policy >/run/veto`)
	s.t.Cleanup(func() { s.mustRun(1, hook+"cp /run/hook $hook; rm -f /run/hook /run/veto") })
	s.mustRun(0, startDiskless+"app")
	s.awaitMeasured(0)

	s.mustRefuse(0, "move app --to h1", "site-policy")
	s.t.Log(s.mustRun(0, "headroom doctor app | tee /dev/stderr | grep -c site-policy"))
	s.t.Log(s.mustRun(0, "await 'headroom drain --dry-run | grep site-policy'; headroom drain --dry-run || true"))

	s.mustRun(1, "rm /run/veto")
	s.mustRun(0, "virsh migrate --live --p2p --persistent --undefinesource --bandwidth 1 app "+s.c.Nodes[1].Host.URI())
	s.awaitMeasured(1)
	s.mustRun(1, `! grep "needs an operator.*$(virsh -q domuuid app)" `+s.c.Nodes[1].Log())
}

func checkQEMUUsers(s storageSite) {
	const remedy = "usermod -aG libvirt-qemu headroom"
	changed := s.c.Nodes[1]
	setUser := func(user lab.QEMUUser) {
		if err := changed.Host.SetQEMUUser(context.Background(), user); err != nil {
			s.t.Fatal(err)
		}
	}
	setUser(lab.QEMUUnprivileged)
	s.t.Cleanup(func() { setUser(lab.QEMUAsRoot) })
	s.mustRun(0, "image app.qcow2 7; define app; start app; "+startDiskless+"app-coming")
	s.mustRun(1, startDiskless+"app-leaving")
	s.awaitMeasured(0)
	s.awaitMeasured(1)

	awaitRemedy := func(host int, preview string) {
		s.mustRun(host, "await 'headroom --json "+preview+" | tee /dev/stderr | grep \""+remedy+"\"'")
	}
	awaitRemedy(0, "doctor app-coming")
	awaitRemedy(1, "doctor app-leaving")
	awaitRemedy(1, "drain --dry-run")
	awaitRemedy(1, "doctor --config "+changed.Dir()+"/headroom.toml")

	// In the lab, an agent joins QEMU's group when it starts. tests/machines runs the remedy itself.
	if _, err := changed.Stop(); err != nil {
		s.t.Fatal(err)
	}
	if err := changed.Start(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	waitReady(s.t, s.c.Nodes[0].Client, changed.Client, s.c.Nodes[2].Client)

	s.mustRun(0, "move app --to h1")
	s.mustRun(1, "test $(stat -c %U /proc/$(cat /run/libvirt/qemu/app.pid)) = libvirt-qemu; await 'move app --to h2'")
	s.mustRun(2, "holds app 7")
}
