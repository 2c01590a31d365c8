package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"headroom/agent/hypervisor"
	"headroom/agent/hypervisor/simulated"
	"headroom/agent/units"
)

const (
	gib       = 1024 // MiB
	hostCores = 32
	hostMiB   = 192 * gib
	linkSpeed = 2.8e9 // bytes per second, of 25 Gbit/s

	// A sale adds saleCores to each web server. Its traffic rises for saleRamp, and lasts for saleTime.
	saleCores = 13
	saleRamp  = 100 * time.Second
	saleTime  = 40 * time.Minute
)

// guest is a simulated VM.
type guest struct {
	name       string
	host       int
	vcpus      int
	memoryGiB  float64
	cores      float64 // its mean demand
	usedGiB    float64 // by the guest, at the start
	leakGiB    float64 // per day
	ageDays    int     // 0: it is older than the history
	servesSale bool
}

var guests = []guest{
	{name: "web1", host: 0, vcpus: 16, memoryGiB: 12, cores: 2, usedGiB: 7, servesSale: true},
	{name: "web2", host: 0, vcpus: 16, memoryGiB: 12, cores: 2, usedGiB: 7, servesSale: true},
	{name: "db1", host: 0, vcpus: 12, memoryGiB: 64, cores: 6, usedGiB: 52},
	{name: "cache1", host: 0, vcpus: 2, memoryGiB: 16, cores: 0.8, usedGiB: 13},
	{name: "dns1", host: 0, vcpus: 1, memoryGiB: 1, cores: 0.05, usedGiB: 0.4},
	{name: "db2", host: 1, vcpus: 8, memoryGiB: 48, cores: 3, usedGiB: 38},
	{name: "mail", host: 1, vcpus: 4, memoryGiB: 16, cores: 1.4, usedGiB: 9},
	{name: "wiki", host: 1, vcpus: 2, memoryGiB: 8, cores: 0.4, usedGiB: 6, leakGiB: 0.2},
	{name: "ci1", host: 1, vcpus: 4, memoryGiB: 8, cores: 1.5, usedGiB: 5, ageDays: 11},
	{name: "test1", host: 1, vcpus: 2, memoryGiB: 4, cores: 0.3, usedGiB: 2, ageDays: 3},
	{name: "erp", host: 2, vcpus: 8, memoryGiB: 32, cores: 3.2, usedGiB: 24},
	{name: "archive", host: 2, vcpus: 16, memoryGiB: 32, cores: 0.2, usedGiB: 3},
	{name: "files", host: 2, vcpus: 4, memoryGiB: 12, cores: 1.3, usedGiB: 7},
	{name: "ci2", host: 2, vcpus: 4, memoryGiB: 8, cores: 1.5, usedGiB: 5, ageDays: 6},
	{name: "monitor", host: 2, vcpus: 2, memoryGiB: 4, cores: 0.6, usedGiB: 3, ageDays: 9},
}

func newDomain(i int) hypervisor.Domain {
	g := &guests[i]
	return hypervisor.Domain{ID: fmt.Sprintf("00000000-0000-4000-8000-%012d", i+1), Name: g.name, PID: simulated.FirstPID + i,
		VCPUs: g.vcpus, MemoryMiB: g.memoryGiB * gib, MaxMemoryMiB: g.memoryGiB * gib}
}

// findYesterdaysSale returns when the incident in the history began: shortly before 14:00.
func findYesterdaysSale(now time.Time) time.Time {
	return time.Date(now.Year(), now.Month(), now.Day()-1, 13, 50, 0, 0, time.Local)
}

// findDemand returns the cores that a guest needs at a time, if a sale begins at another.
func findDemand(i int, at, sale time.Time) float64 {
	g := &guests[i]
	daily := math.Cos(2 * math.Pi * at.Sub(findYesterdaysSale(at)).Seconds() / units.Day.Seconds())
	noise := rand.New(rand.NewPCG(uint64(i), uint64(at.Unix()))).Float64() - 0.5
	cores := g.cores * (1 + 0.15*daily + 0.1*noise)
	if g.servesSale {
		sinceStart := at.Sub(sale)
		cores += saleCores * max(0, min(sinceStart, saleTime-sinceStart, saleRamp)).Seconds() / saleRamp.Seconds()
	}
	return cores
}
