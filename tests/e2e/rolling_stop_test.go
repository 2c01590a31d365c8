package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// localSSH runs its command on the host that calls it, and has neither settings nor a shared connection.
const localSSH = `#!/bin/sh
while [ "$1" != -- ]; do case $1 in -G | -Oexit) exit 0 ;; esac; shift; done
exec sh -c "$3"
`

// prepareStoppingRun returns a script that ends with the command that maintains h0 from h0.
func prepareStoppingRun(s storageSite) string {
	dir := s.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(localSSH), 0o700); err != nil {
		s.t.Fatal(err)
	}

	if err := s.c.IssueCredentials(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}

	const script = "PATH=%[1]s:$PATH XDG_STATE_HOME=%[1]s timeout 300 $program --credentials %s " +
		"maintain h0 --no-reboot --with-disks --delete-source --force --timeout 2m "

	return fmt.Sprintf(script, dir, s.c.Credentials())
}

//ci:commands
func TestMaintenanceStopsOnlyNamedVMsThatCannotLeave(t *testing.T) {
	s := newStorageSite(t)
	maintain := prepareStoppingRun(s)

	// All names match the pattern. But app-mobile can migrate, and app-off is not the run's to start.
	s.mustRun(0, "for vm in app-mobile app-off app-transient; do image $vm.qcow2 1; define $vm; done;"+
		"start app-mobile; start app-transient; virsh undefine app-transient; "+startPinned)
	s.awaitMeasured(0)

	const readIDs = "virsh domid app-pinned; virsh domid app-mobile; virsh domid app-transient"

	before := s.mustRun(0, readIDs)
	s.mustRefuse(0, maintain+"--exec false --stop 'app-*'", "--stop refuses app-transient: it is transient")
	s.mustRefuse(0, maintain+"--exec false --stop app-mobile", "with --stop app-pinned")

	if after := s.mustRun(0, readIDs); after != before {
		t.Fatalf("the refused runs have changed the IDs of the VMs from %q to %q", before, after)
	}

	s.mustRun(0, "virsh destroy app-transient; await '! headroom vms | grep app-transient'")

	s.mustRun(
		0,
		"image extra.qcow2 1; virsh attach-disk app-pinned $(readlink -f extra.qcow2) vdz --subdriver qcow2 --live",
	)
	s.mustRefuse(0, maintain+"--exec false --stop 'app-*'", "a device that its definition lacks")
	s.mustRun(0, "virsh destroy app-pinned; start app-pinned")
	s.awaitMeasured(0)

	out := s.mustRun(
		0,
		maintain+`--stop 'app-*' --exec 'test -z "$(virsh list --name)"; virsh domstate --reason app-pinned'`,
	)
	if !strings.Contains(out, "shut off (shutdown)") || strings.Count(out, "shutting down ") != 1 ||
		strings.Count(out, "starting ") != 1 {
		t.Errorf("want a clean shutdown and a start of app-pinned alone:\n%s", out)
	}

	for vm, want := range map[string]string{"app-pinned": "running", "app-mobile": "running", "app-off": "shut off"} {
		if state := s.mustRun(0, "virsh domstate "+vm); state != want {
			t.Errorf("%s is %s, want %s:\n%s", vm, state, want, out)
		}
	}
}
