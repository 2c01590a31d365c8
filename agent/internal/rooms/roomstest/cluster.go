// Package roomstest runs the services of package rooms on mock hosts, in virtual time. The hosts have no planner
// and no hypervisor: a migration is only recorded. tests/sites has whole agents.
package roomstest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/events"
	"headroom/agent/history/historytest"
	"headroom/agent/internal/hosts"
	"headroom/agent/internal/node"
	"headroom/agent/internal/rooms"
	"headroom/agent/orders"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
	"headroom/predict"
)

// Host is a mock host with 16 cores and 64 GiB.
type Host struct {
	*rooms.Service
	Node *node.Node
	// IsDown makes it unreachable.
	IsDown atomic.Bool
	// Started receives each VM whose migration it starts.
	Started chan planner.VMID

	vms      []planner.VM
	all      *[]*Host
	handlers sync.Map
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
	for i, vms := range vmsByHost {
		h := &Host{vms: vms, all: &all, Started: make(chan planner.VMID, 64)}
		if err := h.open(fmt.Sprint("hv", i+1)); err != nil {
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
		ID: planner.HostID(name), Name: name, Mesh: mockMesh{host: h}, Journal: &historytest.Journal{}, Host: h.describe,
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
	var errs [4]error
	n.Orders, errs[0] = orders.Open(n.Journal)
	n.Migrations, errs[1] = records.LoadMigrations(store)
	n.Hosts, errs[2] = hosts.Open(hosts.Options{Self: n.ID, Mesh: n.Mesh, Journal: n.Journal, WasRevoked: func(planner.HostID) bool { return false }})
	fits := func(context.Context, planner.Need) []string { return nil }
	n.Cluster = peers.New(peers.Options{ID: n.ID, Name: name, Mesh: n.Mesh, Policy: n.Policy, Logger: n.Logger, Host: n.Host,
		Events: n.Events, Orders: n.Orders, Offers: &records.Offers{Totals: records.NewTotals()}, CompareDisks: fits, CompareHardware: fits})
	h.Service, errs[3] = rooms.New(n)
	return errors.Join(errs[:]...)
}

func (h *Host) describe() planner.Host {
	_, isDraining := h.Node.Orders.Draining()
	return h.Complete(planner.Host{ID: h.Node.ID, Name: h.Node.Name, Capacity: planner.Capacity{CPU: 16, Memory: 64 << 10},
		VMs: h.vms, Draining: isDraining, Complete: true, View: planner.ClusterView{Stable: true}})
}

// mockMesh connects a host to the others.
type mockMesh struct {
	peers.Mesh
	host *Host
}

func (m mockMesh) Self() mesh.HostID                         { return mesh.HostID(m.host.Node.ID) }
func (m mockMesh) Handle(method string, fn mesh.Handler)     { m.host.handlers.Store(method, fn) }
func (m mockMesh) Subscribe(int) (<-chan mesh.Event, func()) { return nil, func() {} }

func (m mockMesh) Members() (members []mesh.Member) {
	for _, h := range *m.host.all {
		member := mesh.Member{ID: mesh.HostID(h.Node.ID), Name: h.Node.Name, Status: mesh.StatusAlive, HasDigest: true}
		if h.IsDown.Load() {
			member.Status = mesh.StatusFailed
		}
		members = append(members, member)
	}
	return members
}

func (m mockMesh) Call(ctx context.Context, to mesh.HostID, method string, body []byte) ([]byte, error) {
	for _, h := range *m.host.all {
		if mesh.HostID(h.Node.ID) != to || h.IsDown.Load() {
			continue
		}
		handler, ok := h.handlers.Load(method)
		if !ok {
			return nil, &mesh.RemoteError{Code: http.StatusNotFound}
		}
		answer, err := handler.(mesh.Handler)(ctx, m.Self(), body)
		if err != nil {
			return nil, &mesh.RemoteError{Code: http.StatusInternalServerError, Text: err.Error()}
		}
		return answer, nil
	}
	return nil, mesh.ErrUnreachable
}

// Forget makes the host behave like an older agent, which does not know a method.
func (h *Host) Forget(method string) { h.handlers.Delete(method) }
