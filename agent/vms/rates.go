package vms

import (
	"math"
	"time"

	"headroom/bpf"
)

// Rates is what a VM did in the last sampling interval. A value that is not known is
// NaN.
type Rates struct {
	Used, Waited        float64 // CPU time and run-queue wait, in cores
	Overhead            float64 // the part of Used that is of QEMU's own threads, and not of the virtual CPUs
	DiskRead, DiskWrite float64 // bytes/s
	Network             NetworkRates
	MajorFaults         float64 // per second; while the host uses swap, as of the last inventory
	Switches            float64 // context switches per second
}

// NetworkRates is what passed a VM's taps, as the guest sees it.
type NetworkRates struct {
	Rx, Tx               float64 // bytes/s
	RxPackets, TxPackets float64 // per second
	RxDrops, TxDrops     float64 // per second, lost on the way to the guest and from it
}

func unknownRates() Rates {
	n := math.NaN()
	return Rates{Used: n, Waited: n, Overhead: n, DiskRead: n, DiskWrite: n, MajorFaults: n, Switches: n,
		Network: NetworkRates{n, n, n, n, n, n}}
}

// ratesBetween derives rates from two samples. It reports false when the CPU demand
// cannot be derived from them: they are of different processes, or the run-queue wait
// is not known.
func ratesBetween(prev, next *bpf.Sample) (r Rates, ok bool) {
	r = unknownRates()
	dt := next.At - prev.At
	if !prev.Valid || !next.Valid || prev.Since != next.Since || dt <= 0 {
		return r, false
	}
	r.Used = perSecond(next.CPU()-prev.CPU(), dt)
	if next.Has(bpf.SignalRoles) && next.VCPU > 0 {
		r.Overhead = max(0, r.Used-perSecond(next.VCPU-prev.VCPU, dt))
	}
	if next.Has(bpf.SignalWait) {
		r.Waited = perSecond(vcpuWait(next)-vcpuWait(prev), dt)
	}
	if next.Has(bpf.SignalIO) {
		r.DiskRead = float64(next.ReadBytes-prev.ReadBytes) / dt.Seconds()
		r.DiskWrite = float64(next.WriteBytes-prev.WriteBytes) / dt.Seconds()
	}
	if next.Has(bpf.SignalFaults) {
		r.MajorFaults = float64(next.MajorFaults-prev.MajorFaults) / dt.Seconds()
	}
	if next.Has(bpf.SignalSwitches) {
		r.Switches = float64(next.VoluntarySwitches-prev.VoluntarySwitches+next.InvoluntarySwitches-prev.InvoluntarySwitches) / dt.Seconds()
	}
	return r, next.Has(bpf.SignalWait)
}

// vcpuWait returns the run-queue wait of the vCPU threads, which the guest sees as
// steal time. The emulator's threads run for moments only. When a quota throttles the
// VM they wait together with the vCPUs, and counting them would count the same missing
// core twice. Where the roles of threads are not known, all threads count.
func vcpuWait(s *bpf.Sample) time.Duration {
	if s.Has(bpf.SignalRoles) {
		return s.VCPUWait
	}
	return s.Wait
}

func perSecond(d, dt time.Duration) float64 { return max(0, d.Seconds()/dt.Seconds()) }

// addTapRates adds the network rates from two readings of the VM's taps. What the host
// receives, the guest has sent.
func (r *Rates) addTapRates(prev, next bpf.LinkStats, dt time.Duration) {
	if dt <= 0 || next.RxBytes < prev.RxBytes || next.TxBytes < prev.TxBytes ||
		next.RxPackets < prev.RxPackets || next.TxPackets < prev.TxPackets ||
		next.RxDropped < prev.RxDropped || next.TxDropped < prev.TxDropped {
		return // the tap is a new one
	}
	per := func(next, prev uint64) float64 { return float64(next-prev) / dt.Seconds() }
	r.Network = NetworkRates{
		Rx: per(next.TxBytes, prev.TxBytes), Tx: per(next.RxBytes, prev.RxBytes),
		RxPackets: per(next.TxPackets, prev.TxPackets), TxPackets: per(next.RxPackets, prev.RxPackets),
		RxDrops: per(next.TxDropped, prev.TxDropped), TxDrops: per(next.RxDropped, prev.RxDropped),
	}
}
