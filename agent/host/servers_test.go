package host

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

// Sockets at port 3260.
const (
	listener     = "0: 00000000:0CBC 00000000:0000 0A 0:0 0:0 0 0 0 4711\n"
	remoteClient = "1: 0A01010A:0CBC 0A02020A:9000 01 0:0 0:0 0 0 0 4712\n"
	formerClient = "1: 0A01010A:0CBC 0A02020A:9000 06 0:0 0:0 0 0 0 0\n"
	localClient  = "1: 0A01010A:0CBC 0A01010A:9000 01 0:0 0:0 0 0 0 4712\n"
)

func TestListFindsOnlyServersOfThisHost(t *testing.T) {
	for name, c := range map[string]struct {
		process, exports, sockets string
		isInContainer             bool
		want                      string
	}{
		"an OSD":               {process: "ceph-osd", want: "[{Ceph [] [] false []}]"},
		"an installed package": {process: "ceph-crash", want: "[]"},
		"NFS":                  {process: "nfsd", exports: "/srv\ta(rw)\n/srv\tb(rw)\n/iso\t*(ro)\n", want: "[{NFS [/iso /srv] [] false []}]"},
		"NFS without exports":  {process: "nfsd", want: "[]"},
		"an unknown port":      {process: "iscsi_np", want: "[{iSCSI [] [] false []}]"},
		"no client":            {process: "tgtd", sockets: listener, want: "[{iSCSI [] [] true []}]"},
		"a client":             {process: "tgtd", sockets: listener + remoteClient, want: "[{iSCSI [] [10.2.2.10] false []}]"},
		"a former client":      {process: "tgtd", sockets: listener + formerClient, want: "[{iSCSI [] [] true []}]"},
		"a local client":       {process: "tgtd", sockets: listener + localClient, want: "[{iSCSI [] [] false []}]"},
		"a guest's server":     {process: "smbd", isInContainer: true, want: "[]"},
	} {
		root := t.TempDir()
		err := os.CopyFS(root, fstest.MapFS{
			"proc/7/comm": {Data: []byte(c.process + "\n")}, "proc/7/net/dev": {}, "proc/8/net/dev": {},
			"var/lib/nfs/etab": {Data: []byte(c.exports)}, "proc/7/net/tcp": {Data: []byte("sl local_address rem_address\n" + c.sockets)},
		})
		if err != nil {
			t.Fatal(err)
		}
		self := "7"
		if c.isInContainer {
			self = "8"
		}
		if err := os.Symlink(self, filepath.Join(root, "proc/self")); err != nil {
			t.Fatal(err)
		}
		if kinds, err := ListStorageServers(root); err != nil || fmt.Sprint(kinds) != c.want {
			t.Errorf("%s: %v, %v; want %s", name, kinds, err, c.want)
		}
	}
}

func TestServerOnAnotherPortIsIdleUntilAClientConnects(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	all, err := ListProcesses("/")
	own := slices.DeleteFunc(all, func(p Process) bool { return p.PID != os.Getpid() })
	if err != nil || !describeServer("/", ServerNBD, own).IsIdle {
		t.Errorf("it is not idle without a client: %v", err)
	}

	client, err := net.Dial("tcp", server.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if describeServer("/", ServerNBD, own).IsIdle {
		t.Error("it is idle with a client")
	}
}
