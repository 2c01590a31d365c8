package vms

import "headroom/bpf"

// The taps also count what VMs of one host send each other, which never reaches the uplink.
// If that is much, moving one of them away would fill the uplink instead of relieving it. So
// its speed limits the VMs only while most of their traffic leaves the host.

const (
	// leavingShare is the least share of the VMs' traffic that must pass the uplinks.
	leavingShare = 0.8
	// uplinkMemory is the time over which the shares are averaged, in seconds.
	uplinkMemory = 300
)

// uplinkMeter compares the traffic of the VMs with that of the host's uplinks.
type uplinkMeter struct {
	last           bpf.LinkStats // of all uplinks
	known          bool
	taps           float64 // bytes in the busier directions since the last update
	passed, wanted float64 // bytes on the uplinks and on the taps, fading
}

// update reads the uplinks, some seconds after the last time.
func (u *uplinkMeter) update(links Links, uplinks []string, seconds float64) {
	var sum bpf.LinkStats
	for _, name := range uplinks {
		s, ok := links.Stats(name)
		if !ok {
			u.known = false
			return
		}
		sum.Add(s)
	}
	if u.known && sum.RxBytes >= u.last.RxBytes && sum.TxBytes >= u.last.TxBytes {
		keep := max(0, 1-seconds/uplinkMemory)
		u.passed = keep*u.passed + float64(max(sum.RxBytes-u.last.RxBytes, sum.TxBytes-u.last.TxBytes))
		u.wanted = keep*u.wanted + u.taps
	}
	u.last, u.known, u.taps = sum, true, 0
}

// NetworkIsLimited reports whether most traffic of the VMs leaves the host, so that the speed
// of the uplinks limits it.
func (m *Monitor) NetworkIsLimited() bool {
	return m.uplinks.wanted > 0 && m.uplinks.passed >= leavingShare*m.uplinks.wanted
}

// SetUplinks replaces Options.Uplinks.
func (m *Monitor) SetUplinks(names []string) { m.opts.Uplinks = names }
