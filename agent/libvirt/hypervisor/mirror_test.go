package hypervisor

import (
	"os"
	"path/filepath"
	"testing"

	"headroom/agent/platform"
	"headroom/internal/guestspec"
)

func TestMirrorIsJudgedByItsDisks(t *testing.T) {
	newDisk := func(format, backing string) platform.Disk {
		return platform.Disk{Image: &guestspec.Image{Format: format}, File: &guestspec.DiskFile{Backing: backing}}
	}

	shared := platform.Disk{Format: guestspec.FormatQcow2, Identity: "nfs:1"}
	raw := newDisk(guestspec.FormatRaw, "")
	qcow2 := newDisk(guestspec.FormatQcow2, "")
	overlay := newDisk(guestspec.FormatQcow2, "/base.qcow2")
	readOnly := overlay
	readOnly.ReadOnly = true

	for name, c := range map[string]struct {
		version  string
		disks    []platform.Disk
		isFaulty bool
	}{
		"overlay":                 {"10.0.2", []platform.Disk{raw, overlay, qcow2}, true},
		"overlay on Debian 12":    {"7.2.22", []platform.Disk{overlay}, false},
		"overlay on a fixed QEMU": {"10.0.13", []platform.Disk{overlay}, false},
		"no base image":           {"10.0.2", []platform.Disk{raw, qcow2, readOnly}, false},
		"no base image on 10.1":   {"10.1.0", []platform.Disk{raw, qcow2}, true},
		"raw or shared on 10.1":   {"10.1.0", []platform.Disk{raw, shared}, false},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "web.log"), []byte(formatStart(c.version)), 0o600); err != nil {
			t.Fatal(err)
		}

		driver := &Libvirt{o: Options{LogDir: dir}, pids: qemuProcesses{ProcDir: dir}}
		dom := platform.Domain{Name: "web", State: platform.Running, Disks: c.disks}
		driver.checkMirror(&dom)

		if (dom.MirrorFault != nil) != c.isFaulty {
			t.Errorf("%s: the fault is %+v", name, dom.MirrorFault)
		}
	}
}
