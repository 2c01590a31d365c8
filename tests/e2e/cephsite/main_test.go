package cephsite

import (
	"context"
	"sync"
	"testing"

	"headroom/tests/lab/ceph"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil/require"
)

// sharedSite has two hosts, and Ceph on the second. It is nil until a test needs it.
var sharedSite *Site

func TestMain(m *testing.M) { labtest.Main(m) }

var startSharedSite = sync.OnceValue(func() error {
	ctx := context.Background()

	c, err := labtest.Up(ctx, labtest.Options{Hosts: 2})
	if err != nil {
		return err
	}

	sharedSite = &Site{Cluster: c}

	return sharedSite.StartCeph(ctx, ceph.Options{HasManager: true})
})

// requireSite returns the site without agents. At the end of the test, Ceph resumes, agents and VMs are removed,
// and images are renamed: Ceph deletes none while it remembers a watcher.
func requireSite(t *testing.T) *Site {
	t.Helper()
	require.Time(t)
	require.Available(t, require.Lab, ceph.Available())
	must(t, startSharedSite())
	s := sharedSite
	t.Cleanup(func() {
		ctx := context.Background()
		must(t, s.Ceph.Resume())
		must(t, s.Kill())
		if t.Failed() {
			labtest.ShowLogs(t, s.Cluster)
		}
		for _, n := range s.Nodes {
			_, err := n.Host.Exec(ctx, "sh", "-ec", `for vm in $(virsh list --all --name); do virsh destroy "$vm" || true; virsh undefine "$vm"; done`)
			must(t, err)
		}
		guests, err := s.Lab.VMs()
		must(t, err)
		for _, guest := range guests {
			must(t, s.Lab.DestroyVM(ctx, guest.Name))
		}
		_, err = s.Ceph.RunScript(ctx, s.Lab.Host(1), `for image in $(rbd ls "$1" | grep -v ^old-); do rbd mv "$1/$image" "$1/old-$(date +%s%N)"; done`, ceph.Pool)
		must(t, err)
		must(t, s.RemoveData())
	})
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
