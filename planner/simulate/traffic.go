package simulate

// Hosts can have limits for the traffic of their VMs. Traffic above a limit, as a share of
// it, counts as that share of the host's capacity. This is the rule of the planner, too.

// trafficKinds is the number of kinds of traffic: disk and network.
const trafficKinds = 2

func (v *VM) trafficSeries(f int) []float32 { return *[trafficKinds]*[]float32{&v.Disk, &v.Network}[f] }

func (h *Host) trafficLimit(f int) float64 { return [trafficKinds]float64{h.Disk, h.Network}[f] }

// hasTraffic says whether any host has a limit for any VM's traffic.
func (s *Setup) hasTraffic() bool {
	for f := range trafficKinds {
		limited, recorded := false, false
		for i := range s.Hosts {
			limited = limited || s.Hosts[i].trafficLimit(f) > 0
		}
		for i := range s.VMs {
			recorded = recorded || s.VMs[i].trafficSeries(f) != nil
		}
		if limited && recorded {
			return true
		}
	}
	return false
}

// trafficContention is the part of some traffic that the host cannot carry, in MIPS.
func (h *hostState) trafficContention(f int, asked float64) float64 {
	limit := h.trafficLimit(f)
	if limit <= 0 || asked <= limit {
		return 0
	}
	return (asked/limit - 1) * h.capacity
}

// hostTrafficContention is the part of the present traffic that the host cannot carry, in
// MIPS.
func (st *simulation) hostTrafficContention(h *hostState) float64 {
	if !st.traffic {
		return 0
	}
	var asked [trafficKinds]float64
	for _, v := range h.vms {
		if h.isReceiving(v) {
			continue
		}
		for f := range trafficKinds {
			asked[f] += st.vms[v].trafficNow[f]
		}
	}
	sum := 0.0
	for f, v := range asked {
		sum += h.trafficContention(f, v)
	}
	return sum
}

// trafficAt is the traffic of VM g at time t, in MB/s.
func (st *simulation) trafficAt(g *vmState, f int, t float64) float64 {
	i := int(t / st.setup.Step)
	from, to := stepEnds(g.trafficSeries(f), i)
	return st.interpolate(from, to, i, t)
}
