// Package servicestest runs the services of package services on mock hosts, in virtual time. The hosts have no planner
// and no hypervisor: a migration is only recorded. tests/sites has whole agents.
package servicestest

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
	"headroom/agent/events"
	"headroom/agent/history/historytest"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/maintenance/services"
	"headroom/agent/internal/thishost/node"
	"headroom/agent/orders"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/internal/meshtest"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
	"headroom/predict"
)

// Host is a mock host with 16 cores and 64 GiB.
type Host struct {
	*services.Service
	Node    *node.Node
	Mesh    *meshtest.Node
	Network *meshtest.Network
	// IsDegraded makes it lack data, as while its hypervisor is down.
	IsDegraded atomic.Bool
	// Started receives each VM whose migration it starts.
	Started chan planner.VMID

	vms []planner.VM
}

// NewVM returns an idle VM.
func NewVM(name string, gib planner.MiB) planner.VM {
	demand := planner.ConstantDemand(0.1).Peak
	cpu := predict.Forecast{Ready: true, Step: time.Minute, Steps: []predict.Quantiles{demand}, Peak: demand}
	return planner.VM{ID: planner.VMID(name), Name: name, VCPUs: 1, Memory: gib * 1024, CPU: cpu, Measured: true, Guarded: true, HasDirtyRate: true}
}

// Start runs a host for each list of VMs, named hv1, hv2 and so on. Call it inside synctest.Test.
func Start(t *testing.T, vmsByHost ...[]planner.VM) []*Host {
	var all []*Host
	var network meshtest.Network
	for i, vms := range vmsByHost {
		name := fmt.Sprint("hv", i+1)
		h := &Host{vms: vms, Mesh: network.Add(name), Network: &network, Started: make(chan planner.VMID, 64)}
		if err := h.open(name); err != nil {
			t.Fatal(err)
		}
		all = append(all, h)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, h := range all {
		for _, run := range []func(context.Context) error{h.Service.Run, h.Node.Cluster.Run} {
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

func (h *Host) open(name string) error {
	store := &historytest.Store{}
	policy := planner.DefaultPolicy()
	policy.Mode = planner.ModeAuto
	n := &node.Node{
		ID: planner.HostID(name), Name: name, Mesh: h.Mesh, Journal: &historytest.Journal{}, Host: h.describe,
		Audit: records.Audit{Store: store}, Events: events.NewStream(), Logger: slog.New(slog.DiscardHandler), Round: 10 * time.Second,
		Policy:         func() planner.Policy { return policy },
		State:          func() planner.State { return planner.State{} },
		OtherGuests:    func() []platform.OtherGuest { return nil },
		AwaitLeases:    func(context.Context) error { return nil },
		DescribePower:  func() *room.Power { return nil },
		ReadDefinition: func(string, []api.Rule) (planner.VM, error) { return planner.VM{}, nil },
		RequestRound:   func() {},
		PoolSpace:      func(context.Context, planner.Need) ([]room.PoolSpace, error) { return nil, nil },
		StartMigration: func(_ context.Context, vm planner.VM, _ planner.HostID, _ planner.Cause) error {
			h.Started <- vm.ID
			return nil
		},
	}
	h.Node = n
	var errs [5]error
	n.Orders, errs[0] = orders.Open(n.Journal)
	n.Migrations, errs[1] = records.LoadMigrations(store)
	n.Hosts, errs[2] = hosts.Open(hosts.Options{Self: n.ID, Name: name, Mesh: n.Mesh, Journal: n.Journal})
	fits := func(context.Context, planner.Need) []string { return nil }
	n.Cluster = peers.New(peers.Options{ID: n.ID, Name: name, Mesh: n.Mesh, Hosts: n.Hosts, Policy: n.Policy, Logger: n.Logger, Host: n.Host,
		Events: n.Events, Orders: n.Orders, Offers: &records.Offers{Totals: records.NewTotals()}, CompareDisks: fits, CompareHardware: fits})
	h.Service, errs[3] = services.New(n)
	_, errs[4] = h.Mesh.PublishDigest(mesh.Digest{})
	return errors.Join(errs[:]...)
}

func (h *Host) describe() planner.Host {
	_, isDraining := h.Node.Orders.Draining()
	var missing []string
	if h.IsDegraded.Load() {
		missing = []string{"the hypervisor does not answer"}
	}
	return h.Complete(planner.Host{ID: h.Node.ID, Name: h.Node.Name, Capacity: planner.Capacity{CPU: 16, Memory: 64 << 10},
		VMs: h.vms, Draining: isDraining, Complete: true, Missing: missing, View: planner.ClusterView{Stable: true}})
}
