package hypervisor

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"libvirt.org/go/libvirtxml"

	"headroom/agent/platform"
	"headroom/internal/guestspec"
	"headroom/tests/testutil/require"
)

// TestReadImage reads images that QEMU has made. What a copy would lose is an error.
func TestReadImage(t *testing.T) {
	require.Program(t, "qemu-img")
	dir := t.TempDir()
	run := func(args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), "qemu-img", args...).CombinedOutput(); err != nil {
			t.Fatalf("qemu-img %v: %v: %s", args, err, out)
		}
	}
	path := func(name string) string { return filepath.Join(dir, name) }
	run("create", "-f", "raw", path("raw"), "3M")
	run("create", "-f", "qcow2", path("qcow2"), "5M")
	run("create", "-f", "qcow2", "-o", "compat=0.10", path("old"), "5M")
	run("create", "-f", "qcow2", "-F", "qcow2", "-b", path("qcow2"), path("overlay"))
	run("create", "-f", "qcow2", "-o", "data_file="+path("data"), path("split"), "5M")
	run("create", "-f", "qcow2", path("snapshot"), "5M")
	run("create", "-f", "qcow2", path("odd"), "1049088")
	run("snapshot", "-c", "s1", path("snapshot"))
	if err := os.WriteFile(path("empty"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, format string
		size         int64
		problem      string
	}{
		{"raw", guestspec.FormatRaw, 3 << 20, ""},
		{"qcow2", guestspec.FormatQcow2, 5 << 20, ""},
		{"old", guestspec.FormatQcow2, 5 << 20, ""},
		{"overlay", guestspec.FormatQcow2, 5 << 20, ""},
		{"split", guestspec.FormatQcow2, 0, "in another file"},
		{"snapshot", guestspec.FormatQcow2, 0, "snapshots"},
		{"odd", guestspec.FormatQcow2, 0, "no multiple of 1 KiB"},
		{"raw", guestspec.FormatQcow2, 0, "not a qcow2 file"},
		{"empty", guestspec.FormatRaw, 0, "empty"},
		{"", guestspec.FormatRaw, 0, "neither a regular file"},
	} {
		disk, err := new(Libvirt).readImage(&layer{Disk: platform.Disk{Format: c.format}, isPrivate: true}, path(c.name), true)
		got := disk.Image
		if c.problem == "" && (err != nil || got.Size != c.size || got.Format != c.format) {
			t.Errorf("%s: %+v, %v; want %d bytes", c.name, got, err, c.size)
		}
		if c.problem != "" && (err == nil || !strings.Contains(err.Error(), c.problem)) {
			t.Errorf("%s as %s: error %v, want %q", c.name, c.format, err, c.problem)
		}
	}
}

// TestDisksThatCannotBeCopied: a copy would lose something of these disks.
func TestDisksThatCannotBeCopied(t *testing.T) {
	const plain = "<disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='/i/a'/><target dev='vda'/></disk>"
	for change, copied := range map[string]bool{
		"": true, "type='qcow2'/>|type='raw'/>": true, "type='qcow2'/>|type='vmdk'/>": false, " type='qcow2'/>|/>": false,
		"device='disk'|device='cdrom'": false, "</disk>|<readonly/></disk>": false, "</disk>|<shareable/></disk>": false, "</disk>|<transient/></disk>": false,
		"</disk>|<backingStore/></disk>": true,
	} {
		old, with, _ := strings.Cut(change, "|")
		var x libvirtxml.DomainDisk
		if err := x.Unmarshal(strings.Replace(plain, old, with, 1)); err != nil {
			t.Fatal(err)
		}
		if got := findImage(&x) != nil; got != copied {
			t.Errorf("with %q it can be copied: %v", change, got)
		}
	}
}

func TestRenameImages(t *testing.T) {
	const text = `<disk type='file'><source file='/i/a&amp;b.raw' index='1'/></disk><disk><source file='/i/c'/></disk><console><source path='/i/c'/></console>`
	got := Relocate(text, []Relocation{{From: "/i/a&b.raw", To: "/i/c"}, {From: "/i/c", To: "/i/d'"}})
	const want = `<disk type='file'><source file='/i/c' index='1'/></disk><disk><source file='/i/d&apos;'/></disk><console><source path='/i/c'/></console>`
	if got != want {
		t.Error(got)
	}
	if err := checkDisksNamed(text, []CopiedDisk{{"vda", "/i/other", "/i/c"}}); err != nil {
		t.Errorf("a disk that is detached at the next start: %v", err)
	}
	if err := checkDisksNamed(text+text, []CopiedDisk{{"vda", "/i/c", "/i/d"}}); err == nil {
		t.Error("an image that is named twice was accepted")
	}
}

// runScript runs a script with QEMU's tools in a directory.
func runScript(t *testing.T, dir, script string) {
	t.Helper()
	require.Program(t, "qemu-img")
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// qemu-img before 6.1 created such overlays by default.
func TestAdviceAddsBackingFormat(t *testing.T) {
	dir := t.TempDir()
	runScript(t, dir, `qemu-img create -f qcow2 base 1M
		qemu-img create -f qcow2 -o compat=0.10 -F qcow2 -b base "my top"
		dd if=/dev/zero of="my top" bs=1 seek=72 count=16 conv=notrunc`)
	l := layer{Disk: platform.Disk{Format: guestspec.FormatQcow2}, path: filepath.Join(dir, "my top"), isPrivate: true}
	describe := func() (err error) {
		if l.backing, err = readBacking(l.path); err == nil {
			_, err = new(Libvirt).readImage(&l, l.path, false)
		}
		return err
	}
	err := describe()
	if !errors.Is(err, errNoBackingFormat) {
		t.Fatalf("error %v, want %v", err, errNoBackingFormat)
	}
	parts := strings.Split(explainLayer(&platform.Domain{}, &definitions{}, &l, err), "`")
	runScript(t, dir, parts[len(parts)-2])
	if err := describe(); err != nil {
		t.Errorf("after the advice: %v", err)
	}
}

// A rescue VM or qemu-nbd has the disk of a VM that is shut off. Its later writes would stay behind.
func TestOpenImageIsNotCopiedOffline(t *testing.T) {
	require.Program(t, "qemu-io")
	path := filepath.Join(t.TempDir(), "disk")
	runScript(t, filepath.Dir(path), "qemu-img create -f qcow2 disk 1M")
	writer := exec.CommandContext(t.Context(), "qemu-io", path)
	stdin, inErr := writer.StdinPipe()
	stdout, outErr := writer.StdoutPipe()
	if err := errors.Join(inErr, outErr, writer.Start()); err != nil {
		t.Fatal(err)
	}
	if _, err := stdout.Read(make([]byte, 1)); err != nil { // its prompt
		t.Fatal(err)
	}
	l := layer{Disk: platform.Disk{Format: guestspec.FormatQcow2}, isPrivate: true}
	if _, err := new(Libvirt).readImage(&l, path, false); !errors.Is(err, errOtherWriter) {
		t.Errorf("error %v, want %v", err, errOtherWriter)
	}
	if err := errors.Join(stdin.Close(), writer.Wait()); err != nil {
		t.Fatal(err)
	}
	if _, err := new(Libvirt).readImage(&l, path, false); err != nil {
		t.Errorf("after the writer has ended: %v", err)
	}
}

func TestTruncatedImageIsDamaged(t *testing.T) {
	for script, isDamaged := range map[string]bool{
		"true": false, "truncate -s 200K disk": true, "truncate -s -64K disk": true,
		"qemu-img convert -c -O qcow2 disk new; mv new disk":         false,
		"qemu-img create -f qcow2 -o preallocation=metadata disk 1G": false,
		"qemu-img create -f qcow2 disk 1G":                           false,
	} {
		dir := t.TempDir()
		runScript(t, dir, "qemu-img create -f qcow2 disk 1G; qemu-io -c 'write 0 1M' disk; "+script)
		l := layer{Disk: platform.Disk{Format: guestspec.FormatQcow2}, path: filepath.Join(dir, "disk")}
		if _, err := l.readVirtualSize(); (err != nil) != isDamaged {
			t.Errorf("after %s: %v", script, err)
		}
	}
}
