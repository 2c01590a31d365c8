package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/planner"
)

// runningDriver finds any VM running.
type runningDriver struct{ Driver }

func (runningDriver) Lookup(_ context.Context, id string) (platform.Domain, bool, error) {
	return platform.Domain{ID: id, State: platform.Running}, true, nil
}

func TestRemovedObstacleCountsBeforeNextInventory(t *testing.T) {
	listed := planner.VM{ID: "web1", NowCPU: 2, Requirements: planner.Requirements{Disks: []planner.Disk{{Target: "sda"}}}}
	listed.AddBlocker(blocker.New(blocker.TiedToHost, "it has an ISO"))
	s := &Source{opts: Options{
		Driver:     runningDriver{},
		Migrations: &records.Migrations{},
		View:       func() state.Snapshot { return state.Snapshot{} },
		DescribeVM: func(*platform.Domain) planner.VM { return planner.VM{} },
	}}
	vm, err := s.findGuest(t.Context(), &planner.Host{VMs: []planner.VM{listed}}, "web1")
	if err != nil {
		t.Fatal(err)
	}
	if err := vm.FindBlockers(blocker.Manual).ToError(vm.Name); err != nil {
		t.Error(err)
	}
	if len(vm.Disks) != 0 || vm.NowCPU != listed.NowCPU {
		t.Errorf("disks %v and demand %v, want the current disks and the measured demand", vm.Disks, vm.NowCPU)
	}
}

func TestChangedNeedsCountBeforeNextInventory(t *testing.T) {
	changed := planner.VM{Memory: 2048, Requirements: planner.Requirements{CPUModel: "qemu64"}}
	changed.Policy.Mode = planner.ModeAdvise

	s := &Source{opts: Options{DescribeVM: func(*platform.Domain) planner.VM { return changed }}}
	vm := s.refreshGuest(planner.VM{Memory: 1024}, &platform.Domain{})

	if vm.Memory != changed.Memory || vm.CPUModel != changed.CPUModel || vm.Policy.Mode != changed.Policy.Mode {
		t.Errorf("the hosts would be asked about %v, %q and the mode %q", vm.Memory, vm.CPUModel, vm.Policy.Mode)
	}
}

// singleVMDriver finds only the VM with its ID.
type singleVMDriver struct {
	Driver
	id string
}

func (d singleVMDriver) Lookup(_ context.Context, id string) (platform.Domain, bool, error) {
	return platform.Domain{ID: id, State: platform.Running}, id == d.id, nil
}

func TestGuestIsFoundDespiteAnOutdatedInventory(t *testing.T) {
	for name, outdated := range map[string][]planner.VM{
		"just started":  nil,
		"created again": {{ID: "deleted", Name: "web1"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			snapshot := state.Snapshot{Host: planner.Host{VMs: outdated}}
			s := &Source{opts: Options{
				Driver:     singleVMDriver{id: "new"},
				Migrations: &records.Migrations{},
				DescribeVM: func(d *platform.Domain) planner.VM { return planner.VM{ID: planner.VMID(d.ID), Name: "web1"} },
				View:       func() state.Snapshot { return snapshot },
				RequestInventory: func() {
					snapshot = state.Snapshot{Host: planner.Host{VMs: []planner.VM{{ID: "new", Name: "web1"}}}, ListedAt: time.Now()}
				},
			}}

			vm, err := s.findGuest(t.Context(), &planner.Host{VMs: outdated}, "web1")
			if err != nil || vm.ID != "new" {
				t.Errorf("%s: found %q: %v", name, vm.ID, err)
			}
		})
	}
}
