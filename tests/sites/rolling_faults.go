package sites

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/cmd/headroom/rolling"
)

// RollingFault is what disturbs a rolling maintenance.
type RollingFault string

// The faults.
const (
	KilledClient        RollingFault = "killed client"
	FailingCommand      RollingFault = "failing command"
	HostStaysDown       RollingFault = "host that stays down"
	SecondOperator      RollingFault = "second operator"
	TooFewVotes         RollingFault = "too few votes"
	PinnedVM            RollingFault = "pinned VM with --before"
	DyingVM             RollingFault = "VM that dies"
	ShortWindow         RollingFault = "short window"
	ConditionalReboots  RollingFault = "conditional reboots"
	LongDrains          RollingFault = "long drains"
	SlowMaintenanceMode RollingFault = "delayed maintenance mode"
)

// RollingFaults take turns by the seed.
var RollingFaults = []RollingFault{KilledClient, FailingCommand, HostStaysDown, SecondOperator, TooFewVotes, PinnedVM, DyingVM,
	ShortWindow, ConditionalReboots, LongDrains, SlowMaintenanceMode}

// NeedsOperator reports whether a run may stop for the fault.
func (f RollingFault) NeedsOperator() bool {
	return f != ConditionalReboots && f != LongDrains && f != SlowMaintenanceMode
}

// DrawRolling returns three to five hosts whose VMs fit without any one of them.
func DrawRolling(random *rand.Rand) (hosts []HostSpec) {
	for i := range 3 + random.IntN(3) {
		h := HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 16, GiB: float64(64 + 32*random.IntN(2)), PoolGiB: 4000}
		for k := range 1 + random.IntN(3) {
			h.VMs = append(h.VMs, VMSpec{Name: fmt.Sprintf("vm%d-%d", i+1, k+1), VCPUs: 2, GiB: float64(int(2) << random.IntN(3)),
				Cores: 0.2 + 0.6*random.Float64(), HasLocalDisk: random.IntN(4) == 0})
		}
		hosts = append(hosts, h)
	}
	return hosts
}

// PlayRolling updates a random site despite a fault. After each stop, the operator does what the run has printed.
func PlayRolling(t *testing.T, seed uint64) (result RollingResult) {
	random := rand.New(rand.NewPCG(seed, 72))
	Run(t, []string{"advise", "auto"}[random.IntN(2)], func(s *Site) {
		s.Config.Planner.Strategy = "relieve"
		for _, spec := range DrawRolling(random) {
			s.AddHostWithoutAgent(spec)
		}
		r := s.NewRollingRig()
		r.Fault = RollingFaults[seed%uint64(len(RollingFaults))]
		first := r.NewOperator()
		first.choice = int(seed / uint64(len(RollingFaults)))
		operators := r.prepareFault(first, random)
		for _, h := range s.Hosts {
			h.StartAgent()
		}
		s.WarmUp()
		layout := s.World.Layout()
		r.Perform(operators...)
		for _, h := range s.Hosts {
			if r.Stuck == "" && (!r.updated[h] || !r.downAt[h].IsZero() || r.prepared[h.Name] || Ask[api.Drain](h, "GET /drain", nil).Draining) {
				r.Stuck = h.Name + " was not updated, or is still in maintenance"
			}
		}
		if r.deadVM != "" {
			r.Unsafe = append(r.Unsafe, "the run has not reported the loss of "+r.deadVM)
		}
		maps.DeleteFunc(layout, func(vm, home string) bool {
			return s.Where(vm) == home || slices.Contains(first.flags.AllowedStopped, vm)
		})
		r.NotHome = len(layout)
		result = r.RollingResult
	})
	return result
}

// prepareFault returns the operators.
func (r *RollingRig) prepareFault(first *RollingOperator, random *rand.Rand) []func() {
	drawTime := func(most time.Duration) time.Duration { return time.Duration(random.Int64N(int64(most))) }
	victim := r.site.Hosts[random.IntN(len(r.site.Hosts))]
	switch r.Fault {
	case FailingCommand:
		r.failing = victim
	case HostStaysDown:
		r.broken = victim
	case TooFewVotes:
		first.loseVoter(victim)
	case PinnedVM:
		victim.AddVM(VMSpec{Name: "dongle", VCPUs: 1, GiB: 1, Cores: 0.1, IsPinned: true})
		first.setCommands(func(rolling.Target, bool) {}) // as with Ceph's noout
	case DyingVM:
		first.killVM(victim)
	case ShortWindow:
		first.flags.Until = time.Now().Add(8 * time.Minute)
	case ConditionalReboots:
		first.drawReboots(random)
	case LongDrains: // one copy takes longer than the timeout
		victim.AddVM(VMSpec{Name: "large", VCPUs: 2, GiB: 12, Cores: 0.3, HasLocalDisk: true})
		r.site.World.BytesPerSecond, r.site.Config.Planner.Bandwidth = linkSpeed/10, linkSpeed/10
		first.flags.Timeout = 4 * time.Minute
	case SlowMaintenanceMode:
		first.useMaintenanceMode(20*time.Second + drawTime(40*time.Second))
	case KilledClient:
		return []func(){func() {
			for range 4 {
				if first.runUntilKilled(drawTime(90 * time.Second)) {
					return
				}
				time.Sleep(drawTime(time.Minute))
			}
			first.finish(func() {})
		}}
	case SecondOperator:
		finished := make(chan struct{}, 2)
		newOperator := func(o *RollingOperator, delay time.Duration) func() {
			return func() {
				time.Sleep(delay)
				o.finish(sync.OnceFunc(func() {
					select {
					case <-finished:
					case <-time.After(30 * time.Minute):
					}
				}))
				finished <- struct{}{}
			}
		}
		delay := time.Duration(random.IntN(3)) * drawTime(90*time.Second) // a third begin at the same instant
		return []func(){newOperator(first, 0), newOperator(r.NewOperator(), delay)}
	}
	return []func(){func() { first.finish(func() {}) }}
}

// drawReboots lets some hosts reboot at once, some minutes later, and some not at all.
func (o *RollingOperator) drawReboots(random *rand.Rand) {
	kinds := []reboot{{}, {delay: 5 * time.Minute}, {delay: 100 * time.Second, isHidden: true}, usualReboot}
	if o.choice%3 == 2 { // release 0.5.0 advised --no-reboot for such a script
		o.flags.Reboots, kinds[2].isHidden = false, false
	}
	for i, k := range random.Perm(len(o.rig.site.Hosts)) {
		o.rig.reboots[o.rig.site.Hosts[i]] = kinds[k%len(kinds)]
	}
}

// editedDriver changes what the platform says about a host.
type editedDriver struct {
	hostDriver
	edit func(*platform.HostInfo)
}

func (d editedDriver) HostInfo(ctx context.Context) (platform.HostInfo, error) {
	info, err := d.hostDriver.HostInfo(ctx)
	d.edit(&info)
	return info, err
}

// CompareHardware refuses all VMs during the maintenance mode, as a manager's driver does.
func (d editedDriver) CompareHardware(ctx context.Context, machine string, h platform.Hardware) []string {
	var info platform.HostInfo
	if d.edit(&info); info.Maintenance != "" {
		return []string{info.Maintenance}
	}
	return d.hostDriver.CompareHardware(ctx, machine, h)
}

func (h *Host) editInfo(edit func(*platform.HostInfo)) {
	h.EditOptions = func(o *agent.Options) { o.SimulateLibvirt(editedDriver{hostDriver{h.driver, h}, edit}) }
}

// voters is a quorum that has one vote to spare while a voter without an agent is online.
type voters struct {
	isOneDown atomic.Bool
	// isLenient stands for corosync's option two_node.
	isLenient bool
}

func (v *voters) survivesReboot() bool { return v.isLenient || !v.isOneDown.Load() }

// loseVoter lets a voter be down from the start, or fail while a host is drained.
func (o *RollingOperator) loseVoter(during *Host) {
	r := o.rig
	r.votes = &voters{isLenient: o.choice%3 == 2}
	for _, h := range r.site.Hosts {
		h.editInfo(func(info *platform.HostInfo) {
			info.SpareVotes = new(1)
			if r.votes.isOneDown.Load() {
				info.SpareVotes = new(0)
			}
			if r.votes.isLenient {
				info.Votes.Cast, info.Votes.Expected, info.Votes.AcceptsOneOfTwo = 2, 2, true
			}
		})
	}
	if o.choice%3 != 0 {
		r.votes.isOneDown.Store(true)
		return
	}
	fail := sync.OnceFunc(func() { r.votes.isOneDown.Store(true) })
	o.flags.Check = func(_ context.Context, host rolling.Target) error {
		if host.Name == during.Name && host.Stage == api.StageDraining {
			fail()
		}
		return nil
	}
}

// setCommands sets --before and --after.
func (o *RollingOperator) setCommands(command func(host rolling.Target, isBefore bool)) {
	newCommand := func(isBefore bool) rolling.Command {
		return func(_ context.Context, host rolling.Target) error {
			o.rig.InSite(func() {
				o.rig.prepared[host.Name] = isBefore
				command(host, isBefore)
			})
			return nil
		}
	}
	o.flags.Before, o.flags.After = newCommand(true), newCommand(false)
}

// useMaintenanceMode follows the guide's example for HA. An agent sees the end of that mode only after a delay.
func (o *RollingOperator) useMaintenanceMode(delay time.Duration) {
	var closedUntil sync.Map
	for _, h := range o.rig.site.Hosts {
		h.editInfo(func(info *platform.HostInfo) {
			if until, ok := closedUntil.Load(h.Name); ok && time.Now().Before(until.(time.Time)) {
				info.Maintenance = "it is in HA's maintenance mode"
				info.AdviseOnly = info.Maintenance
			}
		})
	}
	o.setCommands(func(host rolling.Target, isBefore bool) {
		until := time.Now().Add(delay)
		if isBefore {
			until = until.AddDate(1, 0, 0)
		}
		closedUntil.Store(host.Name, until)
	})
}

// killVM lets a VM of a host die during its drain, while it is away, or during its return.
func (o *RollingOperator) killVM(home *Host) {
	r, vm := o.rig, home.VMs[0].Name
	r.eachSecond = func() {
		h := r.site.FindHost(r.site.Where(vm))
		if h == nil || h.stop == nil || r.deadHome != nil {
			return
		}
		isCopied := slices.ContainsFunc(Ask[api.List[api.Migration]](h, "GET /migrations", nil).Items, func(m api.Migration) bool {
			return m.VM == vm && m.Role == "source" && m.Ended == nil
		})
		if moments := []bool{isCopied, r.updated[home], isCopied && r.updated[home]}; moments[o.choice%len(moments)] {
			r.deadVM, r.deadHome = vm, home
			h.destroyVM(vm)
		}
	}
}
