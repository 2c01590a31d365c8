package e2e

import "testing"

// These port writes do what a guest's kernel would.
const (
	enterSleep = "virsh qemu-monitor-command app --hmp 'o /h 0x604 0x2400'"
	enterPanic = "virsh qemu-monitor-command app --hmp 'o /b 0x505 1'"
	awaitACPI  = `await "virsh qemu-monitor-command app --hmp 'i /h 0x604' | grep '= 0x000'"` + "\n"
)

func TestUntestedStatesAreRefused(t *testing.T) {
	s := newStorageSite(t)
	s.mustRun(0, `image app.qcow2 1; define app
		virsh dumpxml app | sed 's/pc-i440fx-[0-9.]*/pc-i440fx-7.2/' | virsh define /dev/stdin; start app; `+awaitACPI)
	for i, c := range []struct{ enter, refusal string }{
		{"virsh suspend app", "it is paused"},
		{enterSleep, "it is suspended to RAM"},
		{awaitACPI + enterPanic, "it is crashed"},
	} {
		host, other := i%2, s.c.Nodes[1-i%2].Host.Name()
		s.mustRun(host, c.enter+"; await 'headroom drain --dry-run --with-disks --offline | grep \""+c.refusal+"\"'")
		s.mustRun(host, "headroom doctor app | grep '"+c.refusal+"'")
		s.mustRun(host, s.mustRefuse(host, "move app "+other, c.refusal))
		s.mustRun(host, "await 'virsh domstate app | grep -e running -e shut'; move app "+other)
	}
}
