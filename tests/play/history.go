package main

import (
	"time"

	"headroom/agent/history"
	"headroom/agent/units"
)

const historyLength = 14 * units.Day

// fillHistory stores what an agent would have measured on a host in the last two weeks. Old history needs few samples.
func fillHistory(store *history.Store, host int) error {
	const coarseStep = 5 * time.Minute
	now := time.Now()
	at := now.Add(-historyLength).Truncate(coarseStep)
	old := map[history.Key][]history.Point{}
	for ; now.Sub(at) > units.Day+time.Hour; at = at.Add(coarseStep) {
		for key, value := range sampleHost(host, at, now) {
			old[key] = append(old[key], history.Point{At: at, Mean: value, P95: 1.04 * value})
		}
	}
	for key, points := range old {
		if err := store.Import(key, points); err != nil {
			return err
		}
	}
	for step := 10 * time.Second; at.Before(now); at = at.Add(step) {
		for key, value := range sampleHost(host, at, now) {
			if err := store.Append(at, key, value); err != nil {
				return err
			}
		}
		if now.Sub(at) < 15*time.Minute {
			step = time.Second
		}
	}
	return nil
}

// sampleHost returns all signals of a host and its VMs at a time. An overloaded host slows all VMs down alike.
func sampleHost(host int, at, now time.Time) map[history.Key]float64 {
	daysAgo := now.Sub(at).Seconds() / units.Day.Seconds()
	demands, total := map[int]float64{}, 0.0
	for i, g := range guests {
		if g.host == host && (g.ageDays == 0 || daysAgo < float64(g.ageDays)) {
			demands[i] = findDemand(i, at, findYesterdaysSale(now))
			total += demands[i]
		}
	}
	samples := make(map[history.Key]float64, 64)
	samples[history.Key{VM: history.HostKey, Signal: history.CPUUnserved}] = max(0, total-hostCores)
	for i, demand := range demands {
		g, id := &guests[i], newDomain(i).ID
		used := demand * min(1, hostCores/total)
		for signal, value := range map[history.Signal]float64{
			history.CPUDemand: demand, history.CPUUsed: used, history.CPUWait: demand - used,
			history.DiskRead: 1e6 * used, history.DiskWrite: 4e5 * used, history.NetRx: 2e5 * used, history.NetTx: 9e5 * used,
		} {
			samples[history.Key{VM: id, Signal: signal}] = value
			samples[history.Key{VM: history.HostKey, Signal: signal}] += value
		}
		samples[history.Key{VM: id, Signal: history.Memory}] = (g.usedGiB - g.leakGiB*daysAgo) * gib
		samples[history.Key{VM: history.MachineKey, Signal: history.Memory}] += g.memoryGiB * gib
	}
	return samples
}
