package drain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/faults"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil"
)

// host is the number of a host in the lab.
type host int

// Every VM is created on the source.
const (
	source host = iota
	destination
)

var bothHosts = []host{source, destination}

func (h host) String() string { return fmt.Sprintf("h%d", int(h)) }

// pool is a libvirt storage pool of type dir.
type pool struct{ name, dir string }

var (
	localPool  = pool{"default", "/var/lib/libvirt/local"}
	sharedPool = pool{"shared", lab.SharedImages}
)

// newPool returns a local pool that a case must create itself.
func newPool(name string) pool { return pool{name, "/var/lib/libvirt/" + name} }

// settings are those of the agents, as for [cluster.Cluster.Configure].
type settings map[string]string

// site is a lab of two hosts with agents, a local pool on each host, and a shared pool. It plays one case at a time.
type site struct {
	lab     *lab.Lab
	cluster *cluster.Cluster
	payload []byte
}

func (s *site) workDir() string { return filepath.Join(s.lab.Host(0).Dir(), "work") }

// startSite returns a site that lasts until labtest.Down, or until all tests have ended.
func startSite(t *testing.T) *site {
	ctx := t.Context()

	c, err := labtest.Up(ctx, labtest.Options{Hosts: len(bothHosts)})
	testutil.Must(t, err)

	s := &site{lab: c.Lab, cluster: c}
	testutil.Must(t, s.lab.ShareStorage(ctx, s.lab.Host(0)))
	testutil.Must(t, s.createStorage(ctx))

	return s
}

func (s *site) createStorage(ctx context.Context) error {
	s.payload = newPayload()
	err := errors.Join(os.Mkdir(s.workDir(), 0o755),
		writeImage(ctx, filepath.Join(s.workDir(), "cloud.raw"), s.payload, false),
		writeImage(ctx, filepath.Join(s.workDir(), "busy.raw"), s.payload, true))
	if err != nil {
		return err
	}
	const fillLocal = "create_pool; copy_image; truncate -s 600M $dir/install.iso; mkdir -p /var/lib/libvirt/boot"
	local := &vm{site: s, name: "base", pool: localPool}
	shared := &vm{site: s, name: "base", pool: sharedPool}
	return errors.Join(
		local.run(ctx, source, "for i in cloud busy; do qemu-img convert -O qcow2 $work/$i.raw $work/$i.qcow2; done"),
		local.run(ctx, source, fillLocal),
		local.run(ctx, destination, fillLocal),
		shared.run(ctx, source, "create_pool; copy_image"),
		shared.run(ctx, destination, "create_pool"))
}

// restartAgents starts both agents without their data, and with changes to [cluster.StorageSettings].
func (s *site) restartAgents(ctx context.Context, changes settings) error {
	all := cluster.StorageSettings()
	maps.Copy(all, changes)
	return s.cluster.Reset(ctx, all)
}

// awaitIdle waits until both agents are ready and have no migration.
func (s *site) awaitIdle(ctx context.Context) error {
	return retry(ctx, func() error { return s.cluster.CheckIdle(ctx) })
}

// stepLimit ends a command or a wait that hangs.
const stepLimit = 5 * time.Minute

// retry calls check until it succeeds. After stepLimit it returns the last error.
func retry(ctx context.Context, check func() error) (err error) {
	faults.PollUntil(ctx, 200*time.Millisecond, stepLimit, func() bool {
		err = check()
		return err == nil
	})
	return err
}
