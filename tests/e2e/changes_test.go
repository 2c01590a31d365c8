package e2e

import (
	"headroom/tests/lab"
)

const (
	defineClone = `head -c 32M /dev/urandom >app-data; qemu-img convert -O qcow2 app-data app-base.qcow2
		overlay app.qcow2 $PWD/app-base.qcow2; define app` + "\n"
	// beginTransfer returns while the agents send files, and beginMirror during libvirt's job.
	beginTransfer = `sent() { cat /sys/class/net/eth0/statistics/tx_bytes; }
		slow_link; migrate app h1; goal=$(($(sent) + 500000)); await '(($(sent) > goal))'` + "\n"
	beginMirror  = "slow_link; migrate app h1; await_mirror\n"
	startLargeVM = "image app.qcow2 1 32M; define app; start app\n"
	fastLink     = "\ntc qdisc change dev eth0 root tbf rate 1gbit burst 1m latency 50ms\n"
	hasNoAlarm   = "test -z \"$(headroom health --json | grep 'code.: *.alarm')\""
)

func checkChangesDuringCopy(site storageSite) {
	const isPaused = "virsh domstate app | grep paused"
	ownerIfPaused := 0
	if site.migratesPaused() {
		ownerIfPaused = 1
		site.runCase("resume", func(s storageSite) {
			s.mustRun(0, defineClone+"start app; virsh suspend app;"+beginTransfer+"virsh resume app"+fastLink+awaitEnd)
			s.mustRun(1, "virsh domstate app | grep running")
		})
	}
	for _, c := range []struct {
		name, script string
		owner        int
		check        string
	}{
		{"edit", startLargeVM + beginMirror + "virsh dumpxml app --inactive | sed s/32768/65536/ | virsh define /dev/stdin; sleep 1",
			0, "virsh dumpxml app --inactive | grep 65536"},
		{"suspend during the transfer", defineClone + "start app;" + beginTransfer + "virsh suspend app", ownerIfPaused, isPaused},
		{"hot-plug", defineClone + "start app;" + beginTransfer + "image app2.qcow2 2; virsh attach-disk app $PWD/app2.qcow2 vdb --subdriver qcow2",
			0, "virsh domblklist app | grep vdb; headroom migrations --json | grep 'devices have changed'"},
		{"autostart off", defineClone + "virsh autostart app; start app;" + beginTransfer + "virsh autostart app --disable",
			1, "virsh dominfo app | grep 'Autostart: *disable'; ! virsh dumpxml app | grep autostart"},
		{"autostart on, offline", defineClone + beginTransfer + "virsh autostart app", 0, "virsh dominfo app | grep 'Autostart: *enable'"},
		{"autostart off, offline", defineClone + "virsh autostart app;" + beginTransfer + "virsh autostart app --disable",
			0, "virsh dominfo app | grep 'Autostart: *disable'; ! virsh dumpxml app | grep autostart"},
		{"suspend during the mirror", startLargeVM + beginMirror + "virsh suspend app & sleep 1", 1, isPaused},
		{"sleep", startLargeVM + awaitACPI + beginMirror + enterSleep + "; sleep 1", 0, "virsh domstate app | grep pmsuspended; virsh dompmwakeup app"},
		{"shutdown", startLargeVM + awaitACPI + beginMirror + powerOff + " & sleep 1", 0, "headroom migrations --json | grep 'was shut down'"},
	} {
		site.runCase(c.name, func(s storageSite) {
			s.keepStacksOnFailure()
			s.mustRun(0, c.script+fastLink+awaitEnd+hasNoAlarm)
			s.mustRun(c.owner, c.check)
		})
	}
	site.runCase("suspend during the memory copy", func(s storageSite) {
		createVMs(s.t, s.c, 0, lab.VMOptions{Name: "app", Demand: "constant:0.01"}) // a Linux guest, whose memory is not empty
		const suspend = `slow_link; migrate app h1; await 'virsh domjobinfo app | grep "Memory processed.*MiB"'
			virsh suspend app; sleep 2` + "\n"
		s.mustRun(0, suspend+`headroom migrate app --cancel; await 'virsh domstate app --reason | grep "paused (user)"'`)
		s.mustRun(0, awaitEnd+"virsh resume app;"+suspend+fastLink+awaitEnd)
		s.mustRun(1, isPaused)
		if err := s.c.Lab.DestroyVM(s.t.Context(), "app"); err != nil {
			s.t.Error(err)
		}
	})
	site.runCase("QEMU dies", func(s storageSite) {
		s.mustRun(0, startLargeVM+beginMirror+"kill -KILL $(cat /run/libvirt/qemu/app.pid)"+fastLink+awaitEnd)
		s.mustRun(0, "headroom health | grep 'runs nowhere'; start app; await '! headroom health | grep \"runs nowhere\"'")
	})
}

const startSharedVM = "shared=" + lab.SharedImages + `; image $shared/app.qcow2 1; define app $shared/app.qcow2
	virsh dumpxml app | sed "s/<driver /&cache='none' /" | tee $shared/app.xml | virsh define /dev/stdin; start app` + "\n"

func checkRestoredVM(s storageSite) {
	s.mustRun(0, startSharedVM+"move app h1")
	s.mustRun(1, "await 'move app h0'")
	s.mustRun(0, "virsh 'destroy app; undefine app'; await '! headroom vms | grep ^app'")
	s.mustRun(2, "virsh define "+lab.SharedImages+"/app.xml; start app; move app h0")
}

func checkPendingDevices(s storageSite) {
	s.mustRun(0, startSharedVM+`image $shared/app2.qcow2 2; image app3.qcow2 3
		virsh attach-disk app $shared/app2.qcow2 vdb --subdriver qcow2 --cache none --config
		virsh attach-disk app $PWD/app3.qcow2 vdc --subdriver qcow2 --config
		virsh attach-interface app bridge br-app --model virtio --config`)
	s.mustRefuse(0, "move app h1", "br-app")
	s.mustRun(0, "move app h2")
	s.mustRun(2, `virsh destroy app; start app; virsh domiflist app | grep br-app; virsh domblklist app | grep vdb
		qemu-io -U -r -c 'read -q -P 3 0 1M' $(virsh domblklist app | awk '$1 == "vdc" {print $2}')`)
}

func checkDryRuns(s storageSite) {
	const dryRun = "headroom drain --dry-run --with-disks --offline"
	s.mustRun(0, startPlainVM+"define app2 $PWD/app.qcow2; await '"+dryRun+` | grep "also a disk of app2"'`)
	s.mustRun(0, "virsh destroy app; await '"+dryRun+` | grep "also a disk of app:"'`)
	s.mustRun(0, "virsh 'undefine app; undefine app2'\n"+startSharedVM)
	for _, host := range []int{1, 2} {
		s.mustRun(host, "virsh define "+lab.SharedImages+"/app.xml; await 'headroom drain --dry-run | grep app'")
	}
	s.awaitMeasured(0)
	s.mustRun(0, "await '"+dryRun+"'; headroom drain --offline --wait --timeout 40s; virsh domstate app | grep 'shut off'")
}
