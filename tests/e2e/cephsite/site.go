// Package cephsite is a lab with real Ceph and real agents, for its own tests and for tests/safety/storage.
//
// Make a [Site] from a cluster of package labtest, and call [Site.StartCeph].
package cephsite

import (
	"context"
	"fmt"
	"strings"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/ceph"
	"headroom/tests/lab/cluster"
)

const imageMiB = 32

// Site is a lab whose agents are prepared.
type Site struct {
	*cluster.Cluster
	// Ceph is set by StartCeph.
	Ceph *ceph.Cluster

	guests int
}

// StartCeph starts a cluster, and connects all hosts to it. By default the last host has the monitor and one OSD.
func (s *Site) StartCeph(ctx context.Context, o ceph.Options) (err error) {
	hosts := s.Lab.Hosts()
	if o.Monitor == nil {
		o.Monitor = hosts[len(hosts)-1]
	}
	if o.OSDs == nil {
		o.OSDs = []*lab.Host{o.Monitor}
	}
	if s.Ceph, err = ceph.Start(ctx, o); err != nil {
		return err
	}
	return s.Ceph.ConnectHosts(ctx, hosts...)
}

// StartAgents starts the agents with settings such as cluster.ProgramDefaults, and waits until they are ready.
func (s *Site) StartAgents(ctx context.Context, mode string, settings map[string]string) error {
	if err := s.Configure(mode, settings); err != nil {
		return err
	}
	if err := s.Cluster.Start(ctx); err != nil {
		return err
	}
	return Await(ctx, 2*time.Minute, func() error { return s.CheckIdle(ctx) })
}

// BootGuest boots Linux on a new image of the VM's name. The guest is idle until lab.Lab.StartLoad.
func (s *Site) BootGuest(ctx context.Context, h *lab.Host, name string) (lab.VM, error) {
	if err := s.Ceph.CreateImage(ctx, name, imageMiB); err != nil {
		return lab.VM{}, err
	}
	s.guests++
	return s.Lab.CreateVM(ctx, h, lab.VMOptions{
		Name: name, Demand: "constant:0", Address: fmt.Sprint("192.0.2.", 10+s.guests), TakesLoads: true,
		Change: strings.NewReplacer("</devices>", ceph.DiskXML(name, s.Ceph.Address())+"</devices>"),
	})
}

const emptyVMXML = `<domain type='qemu'><name>%s</name><memory unit='MiB'>32</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><devices><emulator>%s</emulator>%s</devices></domain>`

// StartEmptyVM starts a VM without an operating system on a new image of its name. Its host's ceph.conf names the cluster.
func (s *Site) StartEmptyVM(ctx context.Context, h *lab.Host, name string) error {
	if err := s.Ceph.CreateImage(ctx, name, imageMiB); err != nil {
		return err
	}
	xml := fmt.Sprintf(emptyVMXML, name, lab.Emulator(), ceph.DiskXML(name, ""))
	_, err := h.Exec(ctx, "sh", "-ec", `echo "$2" | virsh -q define /dev/stdin; virsh -q start "$1"`, "sh", name, xml)
	return err
}

// Await calls check every second until it succeeds. After limit it returns the last error.
func Await(ctx context.Context, limit time.Duration, check func() error) error {
	deadline := time.Now().Add(limit)
	for {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v: %w", limit, err)
		}
		if err := Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// Sleep waits for a time, or until ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
