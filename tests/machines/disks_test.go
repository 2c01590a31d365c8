package machines_test

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"headroom/tests/lab/wire"
	"headroom/tests/machines"
	"headroom/tests/require"
)

// TestDisksMoveOnDebian moves a VM together with its disk, a qcow2 image on its host, under
// AppArmor. Nothing that the VM has written may be missing.
func TestDisksMoveOnDebian(t *testing.T) {
	require.Asked(t, require.Migrations)
	g := startCluster(t, machines.Bookworm, machines.Trixie)
	from, to := g.Machine(1), g.Machine(2)
	startGuest(t, from, "web")
	for _, m := range g.Machines() { // libvirt's own folder counts as shared, because of the guest's kernel
		run(t, m, "mkdir /srv/vms && virsh pool-define-as vms dir --target /srv/vms && virsh pool-start vms")
	}
	run(t, from, "qemu-img create -f qcow2 /srv/vms/web.qcow2 16M && "+
		"virsh attach-disk web /srv/vms/web.qcow2 vda --driver qemu --subdriver qcow2 --targetbus virtio --live --config")

	move(t, "web", from, to, "--with-disks")

	run(t, to, "virsh suspend web")
	last, err := to.GuestReport(t.Context(), "web")
	if err != nil || last.Records == 0 {
		t.Fatalf("the VM has written no record: %+v, %v", last, err)
	}
	image := strings.TrimSpace(run(t, to, "virsh domblklist web | awk '$1 == \"vda\" {print $2}'"))
	got := run(t, to, fmt.Sprintf("qemu-img convert -U -O raw %s /tmp/web.raw && head -c %d /tmp/web.raw | sha256sum", image, last.Records*wire.RecordSize))
	written := sha256.New()
	for n := range last.Records {
		written.Write(wire.Record(n))
	}
	if want := fmt.Sprintf("%x", written.Sum(nil)); !strings.HasPrefix(got, want) {
		t.Errorf("the %d records on %s have the sum %s, want %s", last.Records, image, got, want)
	}
}
