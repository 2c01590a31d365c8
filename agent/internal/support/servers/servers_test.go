package servers

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestListFindsOnlyServersOfThisHost(t *testing.T) {
	for name, c := range map[string]struct {
		process, exports string
		isInContainer    bool
		want             string
	}{
		"an OSD":               {process: "ceph-osd", want: "[Ceph]"},
		"an installed package": {process: "ceph-crash", want: "[]"},
		"NFS":                  {process: "nfsd", exports: "/srv *(rw)\n", want: "[NFS]"},
		"NFS without exports":  {process: "nfsd", want: "[]"},
		"iSCSI":                {process: "iscsi_np", want: "[iSCSI]"},
		"a guest's server":     {process: "smbd", isInContainer: true, want: "[]"},
	} {
		root := t.TempDir()
		err := os.CopyFS(root, fstest.MapFS{
			"proc/7/comm": {Data: []byte(c.process + "\n")}, "proc/7/net/dev": {}, "proc/8/net/dev": {},
			"var/lib/nfs/etab": {Data: []byte(c.exports)},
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
		if kinds, err := List(root); err != nil || fmt.Sprint(kinds) != c.want {
			t.Errorf("%s: %v, %v; want %s", name, kinds, err, c.want)
		}
	}
}
