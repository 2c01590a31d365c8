package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"headroom/tests/cluster"
	"headroom/tests/faults"
	"headroom/tests/lab"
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

// site is a lab in which each host has an agent and a local pool. It plays one history at a time.
type site struct {
	lab     *lab.Lab
	cluster *cluster.Cluster
	hosts   []*host
}

// start builds the site. The caller must call stop, also after an error.
func (s *site) start(ctx context.Context, name, program string) (err error) {
	// With a quota, other load on the machine does not reduce a host's capacity. Any Rate skips the calibration.
	if s.lab, err = lab.Up(ctx, lab.Options{Name: name, Hosts: hostCount, Quota: 1.9, Rate: 1}); err != nil {
		return err
	}
	if s.cluster, err = cluster.New(ctx, s.lab, program); err != nil {
		return err
	}
	bootImage := filepath.Join(s.lab.Host(0).Dir(), "boot.raw")
	if err := tiny.Assemble(ctx, guestSource, bootImage, false); err != nil {
		return err
	}
	for i, node := range s.cluster.Nodes {
		pid, err := node.Host.LibvirtdPID()
		if err != nil {
			return err
		}
		h := &host{Node: node, index: i, root: fmt.Sprintf("/proc/%d/root", pid), env: []string{
			"PATH=" + os.Getenv("PATH"), "LIBVIRT_DEFAULT_URI=" + lab.LibvirtURI, "pool=" + poolDir, "boot=" + bootImage,
			"emulator=" + lab.Emulator(), "program=" + node.Program, "socket=" + node.Socket(), "credentials=" + s.cluster.Credentials(),
		}}
		if err := h.run(ctx, "create_pool"); err != nil {
			return err
		}
		s.hosts = append(s.hosts, h)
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
	if err := s.cluster.Reset(ctx, settings); err != nil {
		return err
	}
	return s.awaitIdle(ctx)
}

func (s *site) awaitIdle(ctx context.Context) error {
	return retry(ctx, queryInterval, func() error { return s.cluster.CheckIdle(ctx) })
}

func (s *site) readLogs() string {
	var all string
	for _, h := range s.hosts {
		log, _ := os.ReadFile(h.Log()) // an agent that never started has none
		all += fmt.Sprintf("log of %s:\n%s", h, log)
	}
	return all
}

func (s *site) stop() (err error) {
	if s.cluster != nil {
		err = s.cluster.Kill()
	}
	if s.lab != nil {
		err = errors.Join(err, s.lab.Down(context.Background()))
	}
	return err
}
