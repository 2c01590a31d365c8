package simulate

// scoreBalancer follows the rules and defaults of the balancer of Incus 7 (cluster.rebalance), with a round
// at each sample. It is a model, not that program.
//
// A host's score is the mean of its whole percents of CPU load and of memory in use. If the lowest score is
// below the highest by the threshold, in percent of the highest, one VM moves between these two hosts: the
// first that leaves its destination below the middle of both scores. A VM counts there with all its
// virtual CPUs, and stays for six hours.
type scoreBalancer struct {
	threshold int // percent
}

const scoreCooldown = 6 * 3600 // s

func (b *scoreBalancer) roundsPerStep() int { return 1 }

// scoreHost is the score of a host with so many more virtual CPUs and MiB.
func scoreHost(h *hostState, vcpus int, memory float64) int {
	load := h.requested/h.capacity + float64(vcpus)/float64(h.PEs)
	return (int(100*load) + int(100*(h.memory+memory)/h.Memory)) / 2
}

func (b *scoreBalancer) chooseMigrations(st *simulation, _ bool) []Move {
	if len(st.migrations) > 0 { // a round waits for its move
		return nil
	}
	var from, to, highest, lowest int
	isFirst := true
	for i := range st.hosts {
		if st.hosts[i].unmanaged {
			continue
		}
		score := scoreHost(&st.hosts[i], 0, 0)
		if isFirst || score > highest {
			from, highest = i, score
		}
		if isFirst || score < lowest {
			to, lowest = i, score
		}
		isFirst = false
	}
	if highest == 0 || 100*(highest-lowest)/highest < b.threshold {
		return nil
	}
	for v := range st.vms {
		g := &st.vms[v]
		isResting := g.lastFrom >= 0 && st.now-g.leftAt < scoreCooldown
		if g.home == from && !isResting && st.memoryFits(to, v) && scoreHost(&st.hosts[to], g.VCPUs, g.Memory) < (highest+lowest)/2 {
			return []Move{{VM: v, To: to}}
		}
	}
	return nil
}
