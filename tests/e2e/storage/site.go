package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/tests/lab"
	"headroom/tests/lab/ceph"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/faults"
	"headroom/tests/lab/labtest"
	"headroom/tests/lab/tiny"
)

// With three hosts a VM can move on from the host that confirmed its arrival.
const hostCount = 3

// patience is how long an expected state may take to appear. It exceeds the agents' leases and caches.
const patience = 90 * time.Second

// retry calls check until it succeeds, or returns its last error.
func retry(ctx context.Context, interval time.Duration, check func() error) (err error) {
	faults.PollUntil(ctx, interval, patience, func() bool {
		err = check()
		return err == nil
	})
	return err
}

// The intervals for retry.
const (
	queryInterval   = 200 * time.Millisecond
	commandInterval = time.Second
)

// site is a lab in which each host has an agent, a local pool and shared storage. It plays one history at a time.
type site struct {
	lab     *lab.Lab
	cluster *cluster.Cluster
	hosts   []*host
	// ceph is nil until a history needs it. rbdImages counts its images, which are never deleted.
	ceph      *ceph.Cluster
	rbdImages int
}

// start builds the site. The caller must call stop, also after an error.
func (s *site) start(ctx context.Context, program string) (err error) {
	s.cluster, err = labtest.Up(ctx, labtest.Options{Hosts: hostCount, Program: program})
	if err != nil {
		return err
	}
	s.lab = s.cluster.Lab
	bootImage := filepath.Join(s.lab.Host(0).Dir(), "boot.raw")
	if err := tiny.Assemble(ctx, guestSource, bootImage, false); err != nil {
		return err
	}
	if err := s.lab.ShareStorage(ctx, s.lab.Host(0)); err != nil {
		return err
	}
	for i, node := range s.cluster.Nodes {
		h := &host{Node: node, index: i, rootHolder: node.Host.Command(ctx, "sleep", "infinity"), env: []string{
			"PATH=" + os.Getenv("PATH"), "LIBVIRT_DEFAULT_URI=" + lab.LibvirtURI, "XDG_STATE_HOME=/run/state",
			"pool=" + poolDir, "hidden=" + hiddenDir, "shared=" + lab.SharedImages, "boot=" + bootImage,
			"emulator=" + lab.Emulator(), "program=" + node.Program, "socket=" + node.Socket(), "credentials=" + s.cluster.Credentials(),
		}}
		if err := h.rootHolder.Start(); err != nil {
			return err
		}
		h.root = fmt.Sprintf("/proc/%d/root", h.rootHolder.Process.Pid)
		s.hosts = append(s.hosts, h)
		if err := h.run(ctx, "create_pools"); err != nil {
			return err
		}
	}
	return nil
}

// reset removes all VMs and files, and starts new agents.
func (s *site) reset(ctx context.Context) error {
	if err := s.cluster.Kill(); err != nil {
		return err
	}
	for _, h := range s.hosts {
		if err := errors.Join(h.run(ctx, "clear_host"), os.RemoveAll(h.Log())); err != nil {
			return err
		}
	}
	settings := cluster.StorageSettings()
	settings["forecast.warmup"] = "3"
	settings["planner.round"] = `"2s"`
	settings["planner.max_blackout"] = `"1m"` // the agents remember the speed of a limited link
	if err := errors.Join(s.hosts[1].run(ctx, "clear_shared"), s.cluster.RemoveData(), s.cluster.Configure("advise", settings)); err != nil {
		return err
	}
	var group errgroup.Group
	for _, h := range s.hosts {
		group.Go(func() error { return h.startAgent(ctx) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if err := s.awaitIdle(ctx); err != nil {
		return err
	}
	return retry(ctx, commandInterval, func() error { return s.cluster.IssueCredentials(ctx) })
}

func (s *site) awaitIdle(ctx context.Context) error {
	return retry(ctx, queryInterval, func() error { return s.cluster.CheckIdle(ctx) })
}

func (s *site) readLogs(ctx context.Context) string {
	var all string
	for _, h := range s.hosts {
		log, _ := os.ReadFile(h.Log()) // an agent that never started has none
		all += fmt.Sprintf("log of %s:\n%s", h, log)
		crashes, _ := h.Host.Exec(ctx, "grep", "-r", "-B3", "reason=crashed", "/var/log/libvirt/qemu") // fails if there is none
		all += crashes
	}
	return all
}

func (s *site) stop() error {
	if s.cluster == nil {
		return nil
	}
	for _, h := range s.hosts {
		_ = h.rootHolder.Process.Kill() // an interrupt may have ended it
		_ = h.rootHolder.Wait()         // reports the signal
	}
	return labtest.Down(s.cluster)
}
