package proxmox

import (
	"testing"

	"headroom/agent/managed"
	"headroom/internal/blocker"
	"headroom/planner"
)

// Proxmox VE copies a local cloud-init drive before the memory, under its fixed name. If the stopped task is killed
// before it has removed that copy, every later migration to that node fails.
func TestCopyWithLocalCloudInitIsNotStopped(t *testing.T) {
	const log = `[{"t":"2026-12-31 09:16:57 found generated disk 'local-lvm:vm-100-cloudinit' (in current VM config)"},
		{"t":"2026-12-31 09:17:03 volume 'local-lvm:vm-100-cloudinit' is 'local-lvm:vm-100-cloudinit' on the target"},
		{"t":"2026-12-31 09:17:25 start migrate command to unix:/run/qemu-server/100.migrate"},
		{"t":"2026-12-31 09:17:26 migration active, transferred 7.6 MiB of 208.8 MiB VM-state, 2.2 MiB/s"}]`
	m := newNode(t, answers{"log": log, "tasks": `[{"upid":"t","type":"qmigrate","id":"100","status":"RUNNING"}]`,
		"migrate": `{"running":1,"local_disks":[{"cdrom":1,"is_cloudinit":1,"volid":"local-lvm:vm-100-cloudinit"}]}`})
	dom := readFirst(t, m)
	request := managed.Request{Reference: "100", From: "a", To: "b", Task: "t", Method: planner.MethodLive, WithDisks: dom.Blockers.Has(blocker.LocalDisks)}
	if place, err := m.FollowMigration(t.Context(), request); err != nil || place.Copy.CanCancel {
		t.Errorf("the task may be stopped, although it has copied a volume; %v", err)
	}
}

// Proxmox VE migrates the state of a TPM by itself, without with-local-disks.
func TestLocalTPMStateNeedsNoFlag(t *testing.T) {
	m := newNode(t, answers{"migrate": `{"running":1,"local_disks":[
		{"cdrom":0,"drivename":"tpmstate0","is_attached":1,"is_tpmstate":1,"size":4194304,"volid":"local-lvm:vm-100-disk-2"}]}`})
	if dom := readFirst(t, m); dom.Blockers.Has(blocker.LocalDisks) || dom.Blockers.KeepCodes(blocker.NoFailover).FormatFirst() == "" {
		t.Errorf("migration: %q, failover: %q",
			dom.Blockers.KeepCodes(blocker.LocalDisks).FormatFirst(), dom.Blockers.KeepCodes(blocker.NoFailover).FormatFirst())
	}
}

// The copy of a disk takes most of the time of such a migration.
func TestCopyOfADiskHasProgress(t *testing.T) {
	var l taskLog
	l.addLine("2026-12-31 09:54:10 starting storage migration")
	l.addLine("mirror-scsi0: transferred 32.0 MiB of 49.0 MiB (65.31%) in 9s")
	if c := l.describeCopy(); c.Percent == 0 {
		t.Error("no progress is reported")
	}
}
