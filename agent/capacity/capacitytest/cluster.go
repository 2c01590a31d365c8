// Package capacitytest runs the capacity and maintenance services on mock hosts, in virtual time. The hosts have no planner
// and no hypervisor: a migration is only recorded. tests/sites has whole agents.
package capacitytest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/events"
	"headroom/agent/history/historytest"
	"headroom/agent/maintenance"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/agent/work"
	"headroom/mesh"
	"headroom/mesh/meshtest"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/predict"
)

// Host is a mock host with 16 cores and 64 GiB.
type Host struct {
	*capacity.Surveyor
	*capacity.Reservations
	*capacity.FailoverChecker
	*capacity.Placer
	*maintenance.Drainer
	*maintenance.Returner

	Name     string
	Commands *state.Commands
	// ListOffline returns its shut-off guests.
	ListOffline func(context.Context, planner.VMID) ([]planner.VM, error)
	Mesh        *meshtest.Node
	Network     *meshtest.Network
	// IsDegraded makes it lack data, as while its hypervisor is down.
	IsDegraded atomic.Bool
	// DiskCheckTime is the time.Duration that it needs to compare the disks of a VM.
	DiskCheckTime atomic.Int64
	// Started receives each VM whose migration it starts.
	Started chan planner.VMID

	vms     []planner.VM
	hosts   *cluster.Inventory
	cluster *peers.Cluster
}

// NewVM returns an idle VM.
func NewVM(name string, gib planner.MiB) planner.VM {
	demand := planner.ConstantDemand(0.1).Peak
	cpu := predict.Forecast{Ready: true, Step: time.Minute, Steps: []predict.Quantiles{demand}, Peak: demand}
	return planner.VM{ID: planner.VMID(name), Name: name, VCPUs: 1, Memory: gib * 1024, CPU: cpu, Measured: true, HasDirtyRate: true}
}

// Start runs a host for each list of VMs, named hv1, hv2 and so on. Call it inside synctest.Test.
func Start(t *testing.T, vmsByHost ...[]planner.VM) []*Host {
	var all []*Host
	var network meshtest.Network
	for i, vms := range vmsByHost {
		name := fmt.Sprint("hv", i+1)
		h := &Host{Name: name, vms: vms, Mesh: network.Add(name), Network: &network, Started: make(chan planner.VMID, 64)}
		if err := h.open(); err != nil {
			t.Fatal(err)
		}
		all = append(all, h)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, h := range all {
		for _, run := range []func(context.Context) error{h.runServices, h.cluster.Run} {
			running.Go(func() {
				if err := run(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
	}
	synctest.Wait()
	return all
}

func (h *Host) open() (err error) {
	id := planner.HostID(h.Name)
	store := &historytest.Store{}
	journal := &historytest.Journal{}
	log := slog.New(slog.DiscardHandler)
	var errs [4]error
	var migrations *records.Migrations
	h.Commands, errs[0] = state.OpenCommands(journal)
	migrations, errs[1] = records.LoadMigrations(store)
	h.hosts, errs[2] = cluster.Open(cluster.Options{Self: id, Name: h.Name, Mesh: h.Mesh, Journal: journal})
	_, errs[3] = h.Mesh.PublishDigest(mesh.Digest{})
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	fits := func(context.Context, planner.Need) []string { return nil }
	h.cluster = peers.New(peers.Options{ID: id, Name: h.Name, Mesh: h.Mesh, Hosts: h.hosts, Policy: h.Policy, Logger: log, Host: h.Host,
		Events: events.NewStream(), Orders: h.Commands, Offers: &records.Offers{Totals: records.NewTotals()},
		CompareDisks: h.compareDisks, CompareHardware: fits})
	own := &maintenance.ReportBuilder{Policy: h.Policy, DescribePower: func() *packing.Power { return nil },
		DescribeMachine: func() packing.Machine { return packing.Machine{} }}
	self := peers.Self{ID: id, Name: h.Name, Round: 10 * time.Second, Logger: log, View: h, Commands: h.Commands, Notifier: noNotifier{},
		Journal: journal, Migrations: migrations, Mesh: h.Mesh, Cluster: h.cluster, Hosts: h.hosts}
	parts, err := capacity.Open(capacity.Options{
		Self:           self,
		Audit:          records.Audit{Store: store},
		Own:            own,
		ReadConditions: func() capacity.Conditions { return capacity.Conditions{} },
		PoolSpace:      func(context.Context, planner.Need) ([]driver.PoolSpace, error) { return nil, nil },
		AwaitLeases:    func(context.Context) error { return nil },
		RememberRepair: func([]api.PlanMove) {},
		ReadDefinition: func(string, []api.Rule) (planner.VM, error) { return planner.VM{}, nil },
	})
	if err != nil {
		return err
	}
	h.Surveyor, h.FailoverChecker, h.Reservations, h.Placer = parts.Surveyor, parts.Failover, parts.Reservations, parts.Placer
	listOffline := func(ctx context.Context, id planner.VMID) ([]planner.VM, error) { return h.ListOffline(ctx, id) }
	h.Returner, err = maintenance.OpenReturner(maintenance.ReturnerOptions{
		Self: self, Surveyor: h.Surveyor, Reservations: h.Reservations, ListOffline: listOffline, StartMigration: h.startMigration,
	})
	if err != nil {
		return err
	}
	h.Drainer, err = maintenance.OpenDrainer(maintenance.DrainerOptions{
		Self: self, Surveyor: h.Surveyor, Reservations: h.Reservations, ListOffline: listOffline, RequestRound: func() {},
		CheckJournalSpace: journal.CheckSpace,
	})
	own.Reservations = h.Reservations
	own.Drainer = h.Drainer
	return err
}

func (h *Host) runServices(ctx context.Context) error {
	h.hosts.Serve()
	h.Surveyor.Serve()
	h.Reservations.Serve()
	h.Returner.Serve()
	var wg sync.WaitGroup
	wg.Go(func() { h.FailoverChecker.Run(ctx) })
	wg.Go(func() { h.Drainer.Run(ctx) })
	wg.Go(func() { h.Returner.Run(ctx) })
	work.Repeat(ctx, time.Second, 4*time.Second, h.Tend)
	wg.Wait()
	return nil
}

func (h *Host) startMigration(_ context.Context, vm planner.VM, _ planner.HostID, _ planner.Cause) error {
	h.Started <- vm.ID
	return nil
}

// ListPeers returns the other hosts.
func (h *Host) ListPeers() []cluster.Host { return h.hosts.ListPeers() }

// Host implements state.Reader.
func (h *Host) Host() planner.Host {
	host := planner.Host{ID: planner.HostID(h.Name), Name: h.Name, Capacity: planner.Capacity{CPU: 16, Memory: 64 << 10},
		VMs: h.AddHomes(h.vms), Complete: true, View: planner.ClusterView{Stable: true}}
	_, host.Draining = h.Commands.Draining()
	if h.IsDegraded.Load() {
		host.Missing = []string{"the hypervisor does not answer"}
	}
	h.AddToHost(&host)
	return host
}

// Policy implements state.Reader.
func (h *Host) Policy() planner.Policy {
	policy := planner.DefaultPolicy()
	policy.Mode = planner.ModeAuto
	return policy
}

// State implements state.Reader.
func (h *Host) State() planner.State { return planner.State{} }

// OtherGuests implements state.Reader.
func (h *Host) OtherGuests() []platform.OtherGuest { return nil }

type noNotifier struct{}

func (noNotifier) PublishEvent(_, _ string) {}
func (noNotifier) Alarm(_, _ string)        {}

func (h *Host) compareDisks(context.Context, planner.Need) []string {
	time.Sleep(time.Duration(h.DiskCheckTime.Load()))
	return nil
}
