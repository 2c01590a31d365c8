package e2e

import (
	"fmt"
	"headroom/agent/api"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// defineOnNBD gives the VM a new UUID each time, as dmacvicar/libvirt does. Like RBD and a LUN, NBD has no lock.
const defineOnNBD = `define_on_nbd() { virsh -q define /dev/stdin <<END
<domain type='qemu'><name>$1</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
<devices><emulator>$emulator</emulator><disk type='network'><driver type='raw' cache='none'/>
<source protocol='nbd' name='app'><host name='%s' port='10809'/></source><target dev='vda'/>$2</disk></devices></domain>
END
}
`

//ci:commands
func TestOneDiskHasOneWriter(t *testing.T) {
	s := newStorageSite(t)
	head := fmt.Sprintf(defineOnNBD, s.c.Nodes[2].Host.Addr())

	s.mustRun(
		2,
		"truncate -s 32M app.raw; qemu-nbd --fork -t -e 8 -f raw -x app --pid-file $PWD/app.pid app.raw >/dev/null 2>&1",
	)
	t.Cleanup(func() { s.mustRun(2, "kill $(cat app.pid)") })

	// On a busy machine, a peer may answer too late for the hook, which then permits the start.
	refuseStart := func(host int, other string) (advice string) {
		t.Helper()

		const script = "for try in 1 2 3 4 5; do start app || exit; virsh -q destroy app; done"

		return s.mustRefuse(host, script, `headroom refuses to start app: VM "app" on `+other+" has its disk vda open")
	}

	s.mustRun(0, head+"define_on_nbd app; start app")
	s.awaitMeasured(0)
	s.mustRun(0, "virsh dumpxml --inactive app >/run/app.xml; move app h1; await '! virsh dominfo app'")

	t.Log("a stale definition, and a paused VM")
	s.mustRun(1, "virsh suspend app")
	s.mustRun(0, "virsh define /run/app.xml")
	refuseStart(0, "h1")
	s.mustRun(1, "virsh resume app")

	t.Log("the two ends of a manual migration, and a shareable disk")
	s.mustRun(0, "virsh undefine app")
	s.mustRun(1, "virsh migrate --live --persistent --undefinesource app "+s.c.Nodes[2].Host.URI())
	s.mustRun(0, head+"define_on_nbd app2 '<shareable/>'; start app2")

	t.Log("a snapshot, as for a backup, leaves the disk in use")
	s.mustRun(2, "virsh snapshot-create-as app --disk-only --no-metadata --diskspec vda,file=$PWD/app-backup.qcow2")

	t.Log("a recreated VM")
	s.mustRun(0, head+"define_on_nbd app")
	override := refuseStart(0, "h2")
	s.mustRun(2, "virsh blockcommit app vda --active --pivot")
	s.mustRun(0, `sudo() { "$@"; }; `+override+"; start app")

	waitFor(t, 3*time.Minute, "health names both writers", func() bool {
		health, _ := s.c.Nodes[1].Client.Health(t.Context()) // asked again

		return slices.ContainsFunc(health.Problems, func(p api.HealthProblem) bool {
			return p.Severity == api.SeverityCritical && strings.Contains(p.Text, "one disk: vda of app on h")
		})
	})

	t.Log("the override was for one start, and the refusal ends with the other VM")
	s.mustRun(0, "virsh destroy app")
	refuseStart(0, "h2")
	s.mustRun(2, "virsh destroy app")
	s.mustRun(0, "start app; virsh destroy app")

	t.Log("two starts at once")

	const tries = 5 // as in refuseStart

	for try := 1; s.startsOnBoth(0, 2); try++ {
		if try == tries {
			t.Fatal("both VMs have started")
		}
	}

	t.Log("without peers, and without an agent")
	s.mustRun(2, "start app")

	for _, host := range []int{2, 0} {
		if err := s.c.Nodes[host].Kill(); err != nil {
			t.Fatal(err)
		}

		s.mustRun(0, "start app; virsh destroy app")
	}
}

// startsOnBoth starts the VM app on two hosts at once, and destroys it again.
func (s storageSite) startsOnBoth(first, second int) bool {
	var starts sync.WaitGroup
	for _, host := range []int{first, second} {
		starts.Go(func() { _, _ = s.tryScript(host, "start app") }) // it may be refused
	}

	starts.Wait()

	_, errFirst := s.tryScript(first, "virsh destroy app")
	_, errSecond := s.tryScript(second, "virsh destroy app")

	return errFirst == nil && errSecond == nil
}
