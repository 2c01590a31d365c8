package ceph

import (
	"context"
	"fmt"

	"headroom/tests/lab"
)

// The names of the only manager and metadata server.
const (
	Manager        = "mgr.a"
	MetadataServer = "mds.a"
)

// StartManager starts the manager beside the monitor. It has no Python modules, which saves most of its start and memory.
func (c *Cluster) StartManager(ctx context.Context) error {
	_, err := c.RunScript(ctx, c.options.Monitor, "ceph-mgr -i a >mgr.out 2>&1; ceph health mute MGR_MODULE_ERROR --sticky")
	return err
}

const createFileSystemScript = `ceph osd pool create "$1-meta" 2; ceph osd pool create "$1-data" 2; ceph fs new "$1" "$1-meta" "$1-data"
ceph auth get-or-create mds.a mon 'profile mds' mgr 'profile mds' osd 'allow *' mds allow -o mds.keyring
ceph-mds -i a --keyring "$PWD/mds.keyring" >mds.out 2>&1
until ceph mds stat | grep -q up:active; do sleep 1; done`

// CreateFileSystem creates a CephFS with its pools, and starts MetadataServer on a host.
func (c *Cluster) CreateFileSystem(ctx context.Context, h *lab.Host, name string) error {
	if _, err := c.RunScript(ctx, h, createFileSystemScript, name); err != nil {
		return fmt.Errorf("create a CephFS, which needs the package ceph-mds: %w", err)
	}
	return nil
}
