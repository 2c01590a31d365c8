package main

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"headroom/agent/history"
	"headroom/internal/hostmodel"
	"headroom/planner"
	"headroom/tests/bench/workload"
	"headroom/tests/sites"
)

// This file plays sites whose hosts have all resources. The simulated hypervisor is their judge.

// modelDirtyShare of its memory is what a VM of such a site writes to in each second.
const modelDirtyShare = 0.002

// epoch is when virtual time begins.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func secondOf(at time.Time) int   { return int(at.Sub(epoch) / time.Second) }
func timeOf(second int) time.Time { return epoch.Add(time.Duration(second) * time.Second) }

// modelSite is a site whose hosts have all resources.
type modelSite struct {
	hosts   []sites.HostSpec
	vms     []modelVM
	start   []int // the host of each VM
	seconds int
	// overcommit is how many times a host's memory the baseline may allocate.
	overcommit float64
	// timing chooses the bursts, the noise, and when and in which order the agents start.
	timing int
	// knownBalloonLimit is stored on each host before its agent starts; 0: none is.
	knownBalloonLimit float64
}

type modelVM struct {
	sites.VMSpec
	workload hostmodel.Workload
	columns  [columnCount]workload.Series
	// demand has each column second by second, once drawDemand was called.
	demand       [columnCount][]float32
	requestBytes float64
	// poolShares divide its demand for the scarce resource.
	poolShares [maxPools]float64
	// edit changes the need of a second; nil: nothing does.
	edit func(second int, need *hostmodel.Need)
}

func (s *modelSite) drawDemand() {
	for i := range s.vms {
		for c, series := range s.vms[i].columns {
			series.Seed += uint64(s.timing) << 32
			s.vms[i].demand[c] = series.DrawSeconds()
		}
	}
}

func (vm *modelVM) needAt(at time.Time) hostmodel.Need {
	second := min(secondOf(at), len(vm.demand[cpuColumn])-1)
	of := func(c column) float64 { return float64(vm.demand[c][second]) }
	need := hostmodel.Need{Threads: of(cpuColumn), MemoryMiB: max(1, of(memoryColumn)), Read: of(readColumn), Write: of(writeColumn),
		RequestBytes: vm.requestBytes, Receive: of(receiveColumn), Send: of(sendColumn)}
	if vm.edit != nil {
		vm.edit(second, &need)
	}
	return need
}

// run calls fn with the site's hosts and VMs. No agent runs yet.
func (s *modelSite) run(t *testing.T, mode planner.Mode, fn func(*sites.Site)) {
	sites.Run(t, string(mode), func(cluster *sites.Site) {
		cluster.UseDefaults()
		for _, spec := range s.hosts {
			cluster.AddHostWithoutAgent(spec)
		}
		for i, vm := range s.vms {
			vm.workload.Need, vm.Workload = vm.needAt, &vm.workload
			cluster.Hosts[s.start[i]].AddVM(vm.VMSpec)
			cluster.World.SetDirtyRate(vm.Name, modelDirtyShare*vm.GiB*(1<<30))
		}
		fn(cluster)
	})
}

// storedSignals are those in which an agent stores each column while nothing is contended.
var storedSignals = [columnCount][]history.Signal{
	cpuColumn:     {history.CPUDemand, history.CPUUsed},
	memoryColumn:  {history.Memory, history.RSS},
	readColumn:    {history.DiskRead},
	writeColumn:   {history.DiskWrite},
	receiveColumn: {history.NetRx},
	sendColumn:    {history.NetTx},
}

// diskDemandRequestBytes is the least that a request counts for in history.DiskDemand.
const diskDemandRequestBytes = 64 << 10

func (vm *modelVM) drawHistory() map[history.Signal][]history.Point {
	all := map[history.Signal][]history.Point{}
	for c, series := range vm.columns {
		points := series.DrawHistory(epoch)
		for _, signal := range storedSignals[c] {
			all[signal] = slices.Clone(points)
		}
	}
	requestBytes := cmp.Or(vm.requestBytes, diskDemandRequestBytes)
	for step, read := range all[history.DiskRead] {
		write := all[history.DiskWrite][step]
		add := func(signal history.Signal, factor float64) {
			point := history.Point{At: read.At, N: read.N, Mean: factor * (read.Mean + write.Mean), P95: factor * (read.P95 + write.P95)}
			all[signal] = append(all[signal], point)
		}
		add(history.DiskIOPS, 1/requestBytes)
		if vm.workload.Shared == nil {
			add(history.DiskDemand, max(1, diskDemandRequestBytes/requestBytes))
		}
	}
	return all
}

func (s *modelSite) startAgents(cluster *sites.Site) {
	for i, vm := range s.vms {
		for signal, points := range vm.drawHistory() {
			if err := cluster.Hosts[s.start[i]].Store.Import(history.Key{VM: vm.Name, Signal: signal}, points); err != nil {
				cluster.T.Fatal(err)
			}
		}
	}
	if s.knownBalloonLimit > 0 {
		storeBalloonLimit(cluster, s.knownBalloonLimit)
	}
	startAgents(cluster, s.timing)
}

// outcome is the ground truth about a policy on a modelSite.
type outcome struct {
	// Lost is the time that the VMs have lost to contention and migrations, in VM-seconds.
	Lost                    float64
	SlowMinutes, Migrations int
	// byMinute splits Lost.
	byMinute []float64
	// balloonLimit is the lowest that an agent has learned; 0: none has.
	balloonLimit float64
}

// watch lets the site's time pass, and calls act after each minute.
func (s *modelSite) watch(ctx context.Context, cluster *sites.Site, act func()) (o outcome) {
	before := make([]float64, len(s.vms))
	o.byMinute = make([]float64, s.seconds/60)
	for minute := 0; minute < len(o.byMinute) && ctx.Err() == nil; minute++ {
		time.Sleep(time.Until(timeOf(60 * (minute + 1))))
		for i := range s.vms {
			loss := cluster.World.Resources().Loss(s.vms[i].Name)
			lost := loss.Contention() + loss.Migration - before[i]
			before[i] += lost
			o.byMinute[minute] += lost
			if lost > slowShare*60 {
				o.SlowMinutes++
			}
		}
		o.Lost += o.byMinute[minute]
		act()
	}
	return o
}

// playStatic keeps the VMs on the given hosts.
func (s *modelSite) playStatic(ctx context.Context, t *testing.T, placement []int) (o outcome) {
	placed := *s
	placed.start = placement
	placed.run(t, planner.ModeAuto, func(cluster *sites.Site) { o = s.watch(ctx, cluster, func() {}) })
	return o
}

// playAgents also counts the migrations that have failed.
func (s *modelSite) playAgents(ctx context.Context, t *testing.T) (o outcome, a activity) {
	s.run(t, planner.ModeAuto, func(cluster *sites.Site) {
		s.startAgents(cluster)
		o = s.watch(ctx, cluster, func() {})
		o.Migrations = len(cluster.ListMigrations())
		o.balloonLimit = readBalloonLimit(cluster)
		a.decisions, a.lostByMinute = readAllDecisions(cluster), o.byMinute
	})
	return o, a
}
