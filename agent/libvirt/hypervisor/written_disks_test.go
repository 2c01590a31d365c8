package hypervisor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headroom/agent/platform"
)

func formatNetworkDisk(protocol, name, hosts, more string) string {
	const disk = `<disk type='network'><source protocol='%s' name='%s'>%s</source><target dev='vda'/>%s</disk>`
	return fmt.Sprintf(disk, protocol, name, hosts, more)
}

func TestWrittenDisksAreTheSameOnlyWithProof(t *testing.T) {
	const (
		first    = `<host name='192.0.2.1'/>`
		second   = `<host name='192.0.2.2' port='6789'/>`
		loopback = `<host name='127.0.0.1'/>`
		socket   = `<host transport='unix' socket='/run/nbd'/>`
		volume   = `<disk type='volume'><source pool='ceph' volume='web'/><target dev='vdb'/></disk>`
		pool     = `<poolstate><pool type='rbd'><name>ceph</name><source>` + second + `<name>vms</name></source></pool></poolstate>`
	)

	runDir := t.TempDir()
	if err := os.Mkdir(filepath.Join(runDir, "storage"), 0o700); err != nil {
		t.Fatal(err)
	}

	if err := os.WriteFile(filepath.Join(runDir, "storage", "ceph.xml"), []byte(pool), 0o600); err != nil {
		t.Fatal(err)
	}

	driver := &Libvirt{o: Options{RunDir: filepath.Join(runDir, "qemu")}}
	identify := func(disk string) []platform.WrittenDisk {
		reduced, err := KeepWrittenDisks(
			"<domain><devices>" + disk + "<graphics type='vnc' passwd='secret'/></devices></domain>",
		)
		if err != nil || strings.Contains(reduced, "secret") {
			t.Fatalf("%s is reduced to %s: %v", disk, reduced, err)
		}

		dom, err := driver.IdentifyWrittenDisks(t.Context(), reduced)
		if err != nil {
			t.Fatal(err)
		}

		return dom.WrittenDisks
	}

	rbd := func(name, hosts, more string) string { return formatNetworkDisk("rbd", name, hosts, more) }
	nbd := func(hosts string) string { return formatNetworkDisk("nbd", "web", hosts, "") }

	for name, c := range map[string]struct {
		a, b   string
		isSame bool
	}{
		"one image":        {rbd("vms/web", first+second, ""), rbd("vms/web", second, ""), true},
		"a volume":         {rbd("vms/web", first+second, ""), volume, true},
		"another image":    {rbd("vms/web", first, ""), rbd("vms/db", first, ""), false},
		"another cluster":  {rbd("vms/web", first, ""), rbd("vms/web", second, ""), false},
		"shareable":        {rbd("vms/web", first, ""), rbd("vms/web", first, "<shareable/>"), false},
		"read-only":        {rbd("vms/web", first, ""), rbd("vms/web", first, "<readonly/>"), false},
		"transient":        {rbd("vms/web", first, ""), rbd("vms/web", first, "<transient/>"), false},
		"the default port": {nbd(first), nbd(`<host name='192.0.2.1' port='10809'/>`), true},
		"another port":     {nbd(first), nbd(`<host name='192.0.2.1' port='10810'/>`), false},
		"each host's own":  {nbd(loopback), nbd(loopback), false},
		"a socket":         {nbd(socket), nbd(socket), false},
		"an inactive pool": {rbd("vms/web", second, ""), strings.Replace(volume, "ceph", "other", 1), false},
	} {
		a := identify(c.a)
		b := identify(c.b)

		if isSame := len(a) == 1 && len(b) == 1 && a[0].IsSame(&b[0]); isSame != c.isSame {
			t.Errorf("%s: %+v and %+v are the same: %t", name, a, b, isSame)
		}
	}
}

func TestWordOfCephOutranksAddresses(t *testing.T) {
	newDisk := func(address string, cluster, image platform.Digest) *platform.WrittenDisk {
		disk := newWrittenDisk("vda", "rbd:vms/web", []string{address})
		disk.Cluster = cluster
		disk.Image = image

		return &disk
	}

	known := newDisk("192.0.2.1", "a", "1")
	for other, want := range map[*platform.WrittenDisk]bool{
		newDisk("192.0.2.2", "a", "1"): true,
		newDisk("192.0.2.1", "", ""):   true,
		newDisk("192.0.2.1", "b", "1"): false,
		newDisk("192.0.2.1", "a", "2"): false,
	} {
		if known.IsSame(other) != want {
			t.Errorf("%+v is the same as %+v: %t", other, known, !want)
		}
	}
}

func TestNFSServerIsTheKernelsAddress(t *testing.T) {
	servers := findNFSServer("rw,vers=4.2,clientaddr=192.0.2.9,mountaddr=192.0.2.8,addr=192.0.2.1")
	if len(servers) != 1 || servers[0].host != "192.0.2.1" {
		t.Errorf("found %v", servers)
	}
}
