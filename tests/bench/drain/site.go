package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/tests/cluster"
	"headroom/tests/faults"
	"headroom/tests/lab"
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

// labSettings undoes what package cluster tunes, and shortens the waits after the start of an agent or a VM.
var labSettings = settings{
	"sampling.block_io": "", "sampling.wait_tail": "", "forecast.step": "", "forecast.horizon": "",
	"planner.round": "", "planner.high": "", "planner.move_price": "", "planner.contention_probability": "",
	"planner.refusal_backoff": "", "planner.max_digest_age": "", "planner.bandwidth_bytes_per_s": "",
	"planner.blackout_base": "", "planner.migration_cores": "", "planner.reserve_memory_mib": "", "slots.classes": "",

	"forecast.warmup": "5", "forecast.boot_time": `"0s"`, "mesh.stable_after": `"1s"`,
}

// site is a lab of two hosts with agents, a local pool on each host, and a shared pool.
type site struct {
	lab     *lab.Lab
	cluster *cluster.Cluster
	payload []byte
	// agents is held by the case that uses the agents and the link. Others create or check their VMs meanwhile.
	agents sync.Mutex
}

func (s *site) workDir() string { return filepath.Join(s.lab.Host(0).Dir(), "work") }

// start builds the site. The caller must call stop, also after an error.
func (s *site) start(ctx context.Context, program string) (err error) {
	if err := lab.StorageAvailable(); err != nil {
		return err
	}
	// Any Rate skips the calibration, which only the lab's own guests need.
	s.lab, err = lab.Up(ctx, lab.Options{Name: fmt.Sprint("drain", os.Getpid()), Hosts: 2, Quota: 1.9, Rate: 1})
	if err != nil {
		return fmt.Errorf("start the lab: %w", err)
	}
	if err := s.lab.ShareStorage(ctx, s.lab.Host(0)); err != nil {
		return err
	}
	if s.cluster, err = cluster.New(ctx, s.lab, program); err != nil {
		return err
	}
	return s.createStorage(ctx)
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

// restartAgents starts both agents without their data, and with changes to labSettings.
func (s *site) restartAgents(ctx context.Context, changes settings) error {
	all := maps.Clone(labSettings)
	maps.Copy(all, changes)
	first, second := s.cluster.Nodes[source], s.cluster.Nodes[destination] // an orderly stop takes seconds
	if err := errors.Join(first.Kill(), second.Kill(), s.cluster.RemoveData(), s.cluster.Configure("advise", all)); err != nil {
		return err
	}
	return s.cluster.Start(ctx)
}

// awaitIdle waits until both agents are ready and have no migration.
func (s *site) awaitIdle(ctx context.Context) error {
	return retry(ctx, func() error {
		for _, h := range bothHosts {
			if err := checkIdle(ctx, s.cluster.Nodes[h].Client); err != nil {
				return fmt.Errorf("the agent of %s: %w", h, err)
			}
		}
		return nil
	})
}

func checkIdle(ctx context.Context, agent *api.Client) error {
	status, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	if !status.Ready || status.Host.Leases > 0 {
		return fmt.Errorf("it has %d leases, and is not ready because of %q", status.Host.Leases, status.NotReady)
	}
	migrations, err := agent.Migrations(ctx, api.Query{Limit: 10})
	for _, m := range migrations {
		if m.Ended == nil {
			return fmt.Errorf("the migration of %s is still in phase %s", m.VMName, m.Phase)
		}
	}
	return err
}

// stop removes the lab. It first copies the agents' logs to logDir, unless that is empty.
func (s *site) stop(logDir string) error {
	var errs []error
	if s.cluster != nil {
		errs = append(errs, s.cluster.Stop())
	}
	if s.cluster != nil && logDir != "" {
		for _, h := range bothHosts {
			log, err := os.ReadFile(s.cluster.Nodes[h].Log())
			errs = append(errs, err, os.WriteFile(filepath.Join(logDir, h.String()+".log"), log, 0o600))
		}
	}
	if s.lab != nil {
		errs = append(errs, s.lab.Down(context.Background()))
	}
	return errors.Join(errs...)
}

// stepLimit ends a command or a wait that hangs.
const stepLimit = 150 * time.Second

// retry calls check until it succeeds. After stepLimit it returns the last error.
func retry(ctx context.Context, check func() error) (err error) {
	faults.PollUntil(ctx, 200*time.Millisecond, stepLimit, func() bool {
		err = check()
		return err == nil
	})
	return err
}
