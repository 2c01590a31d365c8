package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/testutil/require"
)

const startPlainVM = "image app.qcow2 1; define app; start app\n"

//ci:disks
func TestDiskIsWhatQEMUHasOpen(t *testing.T) {
	const (
		images  = "image app-v1.qcow2 1; image app-v2.qcow2 2\n"
		boot    = "\noverlay app.qcow2 $PWD/app-latest.qcow2; define app; start app\n"
		refusal = ".qcow2): the file that the VM has open is no longer at this path"
	)
	site := newStorageSite(t)
	for name, script := range map[string]string{
		"repointed base": "ln -s app-v1.qcow2 app-latest.qcow2" + boot + "ln -sfn app-v2.qcow2 app-latest.qcow2",
		"renamed base":   "mv app-v1.qcow2 app-latest.qcow2" + boot + "mv app-latest.qcow2 app-old.qcow2; mv app-v2.qcow2 app-latest.qcow2",
		"restored disk":  startPlainVM + "mv app.qcow2 app-old.qcow2; mv app-v2.qcow2 app.qcow2; image app-vda.qcow2 3",
	} {
		site.runCase(name, func(s storageSite) {
			s.mustRun(0, images+script)
			advice := s.mustRefuse(0, "move app h1", refusal)
			s.mustRun(0, advice+"; move app h1 --delete-source; ls app.qcow2")
			s.mustRun(1, "holds app 1")
		})
	}
	site.runCase("overwritten base", func(s storageSite) {
		s.mustRun(0, images+"mv app-v1.qcow2 app-latest.qcow2"+boot+"mv app-v2.qcow2 app-latest.qcow2; move app h1")
		s.mustRun(1, "holds app 1")
	})
}

//ci:disks
func TestPruneNeedsPresentEvidence(t *testing.T) {
	const migrate = "image app.qcow2 1; define app; move app h1; await 'headroom images | grep left'"
	site := newStorageSite(t)
	for name, c := range map[string]struct{ loss, reason string }{
		"file lost":     {"rm app.qcow2", "app is not intact on h1"},
		"file replaced": {"image app.new 2; mv app.new app.qcow2", "is known to be its copy"},
		"VM deleted":    {"virsh undefine app", "no host that answers has app"},
	} {
		site.runCase(name, func(s storageSite) {
			s.mustRun(0, migrate)
			s.mustRun(1, c.loss)
			advice := s.mustRefuse(0, "headroom images prune", c.reason)
			s.mustRun(0, "ls app.qcow2; headroom images | grep 'last copy'; "+advice+"; test ! -e app.qcow2")
		})
	}
	site.runCase("VM has moved on", func(s storageSite) {
		s.mustRun(0, migrate)
		s.mustRun(1, "await 'move app h2 --delete-source'; test ! -e app.qcow2")
		s.mustRun(0, "headroom images prune; test ! -e app.qcow2")
	})
	site.runCase("exported base", checkExportedBaseIsKept)
	site.runCase("host down", func(s storageSite) {
		s.mustRun(0, migrate)
		if err := s.c.Nodes[1].Kill(); err != nil {
			s.t.Fatal(err)
		}
		s.mustRefuse(0, "headroom images prune", "h1 may need it")
		s.mustRun(0, "ls app.qcow2")
	})
}

// h2 exports the directory of a template, and h0 has a linked clone of it.
func checkExportedBaseIsKept(s storageSite) {
	require.Available(s.t, require.Lab, lab.StorageAvailable())
	if err := s.c.Lab.ShareStorage(s.t.Context(), s.c.Lab.Host(2)); err != nil {
		s.t.Fatal(err)
	}
	const exported, mounted = "/var/lib/libvirt/brick/templates", lab.SharedImages + "/templates"
	s.mustRun(0, "mkdir -p "+mounted+"; image "+mounted+"/app.qcow2 1; overlay app-clone.qcow2 "+mounted+"/app.qcow2; define app-clone")
	for _, host := range []int{1, 2} {
		s.mustRun(host, "mkdir -p "+exported+"; virsh pool-create-as templates dir --target "+exported)
		s.t.Cleanup(func() { s.mustRun(host, "virsh pool-destroy templates; rm -rf "+exported) })
	}
	s.mustRun(2, "define app "+exported+"/app.qcow2; await 'move app h1'; await 'headroom images | grep left'")
	s.mustRefuse(2, "headroom images prune", "app-clone on h0 needs")
	s.mustRun(0, "holds app-clone 1; virsh undefine app-clone")
	s.mustRun(2, "headroom images prune")
}

//ci:disks
func TestOrdinaryVMsMigrate(t *testing.T) {
	site := newStorageSite(t)
	site.runCase("managed save", func(s storageSite) {
		s.mustRun(0, startPlainVM+"virsh managedsave app")
		s.mustRun(0, s.mustRefuse(0, "move app h1", "managed save"))
		s.mustRun(1, "touch /var/lib/libvirt/qemu/save/app.save")
		s.mustRun(1, s.mustRefuse(0, "move app h1", "old managed save"))
		s.mustRun(0, "move app h1")
	})
	site.runCase("pending resize, owner and mode", func(s storageSite) {
		const describe = "stat -c '%n %u:%g %a' app.qcow2 app-base.qcow2; virsh dumpxml app --inactive | grep -e '<memory' -e '<vcpu'"
		s.mustRun(0, `image app-base.qcow2 1; overlay app.qcow2 $PWD/app-base.qcow2
			chown 1234:2345 app*; chmod 660 app.qcow2; chmod 444 app-base.qcow2; define app; start app
			virsh 'setmaxmem app 64M --config; setvcpus app 4 --config --maximum; setvcpus app 4 --config'`)
		want := s.mustRun(0, describe)
		s.mustRun(0, "move app h1")
		if got := s.mustRun(1, describe); got != want {
			s.t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
	site.runCase("disk of two VMs", func(s storageSite) {
		s.mustRefuse(0, "image app.qcow2 1; define app; define app2 $PWD/app.qcow2; move app h1", "is also a disk of app2")
		s.mustRun(0, "virsh detach-disk app2 vda --config; await 'move app h1'")
	})
	site.runCase("optional CD that is missing", func(s storageSite) {
		s.mustRun(0, `image app.qcow2 1; define app
			drive="<disk type='file' device='cdrom'><source file='$PWD/app.iso' startupPolicy='optional'/><target dev='hdc'/></disk>"
			virsh attach-device app /dev/stdin --config <<<$drive; start app`)
		s.mustRun(0, s.mustRefuse(0, "move app h1", "disk hdc")+"; move app h1")
	})
	site.runCase("clone in the pool", checkPoolJobIsAwaited)
	site.runCase("random writer", func(s storageSite) { // the link carries the whole disk in 14 seconds
		s.mustRun(0, startRandomWriter+"; slow_link; await 'virsh domblkstat app vda | grep \"wr_req [1-9]\"'")
		s.mustRefuse(0, "move app h1 --allow-throttling", "shut it down and use --offline")
		s.mustRun(0, awaitWrites+fastLink+"virsh destroy app; await 'move app h1'")
	})
	// QEMU stops only once the mirror has caught up, and answers nothing meanwhile. On the slow link, that would
	// coincide with the agent's abort after migration.no_progress.
	site.runCase("power-off during the copy", func(s storageSite) {
		s.keepStacksOnFailure()
		s.mustRun(0, `image app.qcow2 1 32M; define app; virsh autostart app; virsh start app; slow_link
			migrate app h1
			await_mirror
			virsh qemu-monitor-command app --hmp 'o /h 0x604 0x2000' & # ACPI
			sleep 2; tc qdisc change dev eth0 root tbf rate 100mbit burst 64k latency 50ms; wait $!
			await 'virsh domstate app | grep "shut off"'; tc qdisc del dev eth0 root
			await 'virsh list --all --autostart | grep app'
			headroom drain --with-disks --offline --delete-source --wait --timeout 100s
			test -z "$(virsh list --all --name)"; test ! -e app.qcow2`)
	})
	site.runCase("definition with an unknown token", checkUnknownTokenBlocksDrain)
}

// startRandomWriter starts a VM with a boot sector. On each timer tick it writes 16 random sectors from 8 to 16 MiB with INT 13h.
// Writes to higher ones would not wait for a mirror that has just begun. At an abort, QEMU clears their bits in a freed bitmap,
// where those of lower ones would hit malloc's pointers.
const startRandomWriter = `echo 31C08ED8FBF4BD100069C7556205193689C7C1E80280CC40A3327CB80043B280BE2A7CCD134D75E1EBDB10000100007C00000000000000000000 |
	basenc -d --base16 >app.boot
	truncate -s 510 app.boot; printf '\x55\xaa' >>app.boot
	image app.qcow2 1 32M; qemu-io -c 'write -s app.boot 0 512' app.qcow2; define app; virsh start app`

// The source of the clone is so large that its job lasts until the test truncates it. libvirt still lists a deleted volume
// with the name of the second VM's disk.
func checkPoolJobIsAwaited(s storageSite) {
	s.mustRun(1, `truncate -s 1T app-slow.raw; touch app2.qcow2; virsh pool-refresh images; rm app2.qcow2
		virsh vol-clone app-slow.raw app-clone.raw images >/dev/null 2>&1 &
		await 'ls app-clone.raw'`)
	s.mustRefuse(1, "virsh pool-refresh images", "asynchronous jobs")
	endJob := sync.OnceFunc(func() { s.mustRun(1, "truncate -s 0 app-slow.raw") })
	defer endJob()
	s.mustRun(0, `image app.qcow2 1; define app; move app h1
		image app2.qcow2 2; define app2; migrate app2 h1; sleep 2; virsh domstate app2`)
	endJob()
	s.mustRun(1, "await 'holds app2 2'")
}

// A host whose journal was lost has such a definition.
func checkUnknownTokenBlocksDrain(s storageSite) {
	s.mustRun(0, `image app.qcow2 1; define app
		token="<vm><migration attempt='7' lease='7-00c0ffee00c0ffee' from='$(cat /etc/machine-id)'/></vm>"
		virsh metadata app urn:headroom:1 --key headroom --set "$token"`)
	s.mustRefuse(0, "headroom drain --with-disks --offline --wait --timeout 4s", "not empty")
	s.mustRun(0, `printf '#!/bin/sh\nsed -i /migration/d "$1"' >app-editor; chmod +x app-editor
		EDITOR=$PWD/app-editor virsh metadata --edit --key headroom app urn:headroom:1
		headroom drain --with-disks --offline --wait --timeout 60s`)
}

// Two linked clones, one of them with an external snapshot, go through three rounds of maintenance.
//
//ci:disks
func TestMaintenanceLeavesNoFiles(t *testing.T) {
	s := newStorageSite(t)
	credentials := filepath.Join(t.TempDir(), "operator.pem")
	s.mustRun(0, fmt.Sprintf("$program cert operator ann --dir %s --host %s:7947 --out %s", s.c.AuthorityDir(), s.c.Nodes[0].Host.Addr(), credentials))
	s.mustRun(0, `image app-base.qcow2 1
		for vm in app app-off; do overlay $vm.qcow2 $PWD/app-base.qcow2; define $vm; done
		virsh start app; virsh snapshot-create-as app before --diskspec vda,file=$PWD/app-top.qcow2 --disk-only`)
	s.awaitMeasured(0)
	listFiles := func() []string { return []string{s.mustRun(0, "ls"), s.mustRun(1, "ls"), s.mustRun(2, "ls")} }
	want := listFiles()
	s.mustRefuse(0, "headroom undrain --return --delete-source", "operator certificate")
	for round := range 3 {
		out := s.mustRun(0, `headroom drain --with-disks --offline --delete-source --wait --timeout 100s
			timeout 150 $program undrain --on h0 --return --delete-source --credentials `+credentials+`
			holds app 1; holds app-off 1`)
		if got := listFiles(); !slices.Equal(got, want) {
			t.Fatalf("after round %d the hosts have %q, want %q\n%s", round+1, got, want, out)
		}
	}
}
