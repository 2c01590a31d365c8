package e2e

import (
	"strings"
	"testing"
	"time"
)

// defineFilled defines a VM without disks that allocates all of its $2 MiB at its start.
const defineFilled = `define_filled() { virsh -q define /dev/stdin <<END
<domain type='qemu'><name>$1</name><memory unit='MiB'>$2</memory><memoryBacking><allocation mode='immediate'/></memoryBacking>
<os><type arch='x86_64' machine='pc'>hvm</type></os><devices><emulator>$emulator</emulator></devices></domain>
END
}
`

// listDeaths returns the texts of the deaths that a host lists for itself.
func (s storageSite) listDeaths(host int) (texts []string) {
	node := s.c.Nodes[host]
	health, err := node.Client.Health(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}

	for _, p := range health.Problems {
		if p.Code == "vm_died" && p.Host == node.Host.Name() {
			texts = append(texts, p.Text)
		}
	}
	return texts
}

// expectDeath waits for the only death on a host, and runs the remedy.
func (s storageSite) expectDeath(host int, want string) {
	s.t.Helper()
	began := time.Now()
	waitFor(s.t, time.Minute, "health lists a death", func() bool { return len(s.listDeaths(host)) > 0 })
	s.t.Logf("after %v:\n%s", time.Since(began), s.mustRun(host, "headroom health || true"))

	if got := s.listDeaths(host); len(got) != 1 || !strings.Contains(got[0], want) {
		s.t.Errorf("the deaths are %q, want %q", got, want)
	}
	s.mustRun(host, "headroom health --acknowledge")
}

func (s storageSite) expectNoDeath() {
	s.t.Helper()
	time.Sleep(12 * time.Second) // two inventories

	for host := range s.c.Nodes {
		if got := s.listDeaths(host); len(got) > 0 {
			s.t.Errorf("h%d lists the deaths %q", host, got)
		}
	}
}

//ci:hosts
func TestOnlyAVMThatDiesIsAProblem(t *testing.T) {
	s := storageSite{t, newSmallHosts(t, 1.9, 2000, 2000)}
	createLocalPools(t, s.c)
	startAfterBoot(t, s.c, "advise", map[string]string{"migration.compression": "false"}) // as in startAgents
	waitReady(t, s.c.Nodes[0].Client, s.c.Nodes[1].Client)

	// Stops, restarts and migrations on purpose.
	s.mustRun(0, startLargeVM+`await 'headroom vms | grep ^app'
		virsh "reboot app; reset app; destroy app; start app; managedsave app; start app"
		`+awaitACPI+powerOff+`; await 'virsh domstate app | grep off'; start app; await 'headroom vms | grep ^app'
		slow_link; migrate app h1; await_mirror; headroom migrate app --cancel; `+awaitEnd+"migrate app h1; await_mirror")
	s.mustRun(1, signalQEMU+"-KILL $qemu")
	s.mustRun(0, awaitEnd+fastLink+"await 'move app h1'")
	s.mustRun(0, "image app2.qcow2 2; define app2; move app2 h1") // it stays shut off, and so is no suspect
	s.expectNoDeath()

	// The kernel kills the largest process.
	s.mustRun(1, defineFilled+`define_filled db 1200; define_filled late 900; start db
		await 'headroom vms | grep ^db'; start late`)
	s.expectDeath(1, "the kernel killed VM db for lack of memory; migrated to this host in the hour before: app (1 min earlier)")

	s.mustRun(1, signalQEMU+"-SEGV $qemu")
	s.expectDeath(1, "VM app crashed or was killed; migrated to this host in the hour before: app (")

	// earlyoom sends SIGTERM, and QEMU exits cleanly.
	s.mustRun(1, "start app; await 'headroom vms | grep ^app'; "+signalQEMU+"-TERM $qemu")
	s.expectDeath(1, "VM app crashed or was killed")

	node := s.c.Nodes[1]
	if err := node.Kill(); err != nil {
		t.Fatal(err)
	}
	s.mustRun(1, "kill -KILL $(cat /run/libvirt/qemu/late.pid); await 'virsh domstate late | grep off'")
	if err := node.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.expectDeath(1, "VM late crashed or was killed while the agent was not running; no running guest had migrated")
	s.expectNoDeath()
}
