package simulate

// balancer is a central load balancer in the manner of VMware DRS and ProxLB. At each sample it
// makes the moves that lower the sum of the squared utilisations most, of all hosts and resources,
// as long as a move does as much as closing a gap between two hosts would.
type balancer struct {
	gap float64 // share of a host
}

// balance is the state of one round of a balancer.
type balance struct {
	load, weight []demandVector // of each host
	memory       []float64
	moved        []bool // of each VM
}

func (b *balancer) roundsPerStep() int { return 1 }

func (b *balancer) chooseMigrations(st *simulation, _ bool) (migrations []Move) {
	if st.warming {
		return nil
	}
	s := newBalance(st)
	for {
		m, ok := s.findBestMigration(st, b.gap*b.gap/2)
		if !ok {
			return migrations
		}
		s.load[st.vms[m.VM].home].add(currentDemand(st, m.VM), -1)
		s.load[m.To].add(currentDemand(st, m.VM), 1)
		s.memory[m.To] += st.vms[m.VM].Memory
		s.moved[m.VM], migrations = true, append(migrations, m)
	}
}

func newBalance(st *simulation) *balance {
	n := len(st.hosts)
	s := &balance{load: make([]demandVector, n), weight: make([]demandVector, n), memory: make([]float64, n), moved: make([]bool, len(st.vms))}
	for i := range st.hosts {
		h := &st.hosts[i]
		s.memory[i] = h.memory
		for _, v := range h.vms {
			if !st.vms[v].moving || h.isReceiving(v) {
				s.load[i].add(currentDemand(st, v), 1)
			}
		}
		for k := range s.weight[i] { // by the size of the host, so that equal shares are best
			if limit, first := h.limitOf(k), st.hosts[0].limitOf(k); limit > 0 && first > 0 {
				s.weight[i][k] = 1 / limit / first
			}
		}
	}
	return s
}

// findBestMigration returns the move that lowers the sum most, if it does by more than least.
func (s *balance) findBestMigration(st *simulation, least float64) (best Move, ok bool) {
	for v := range st.vms {
		g, x := &st.vms[v], currentDemand(st, v)
		if g.moving || g.home < 0 || s.moved[v] || st.hosts[g.home].unmanaged {
			continue
		}
		gain := 0.0
		for k := range x {
			gain += s.weight[g.home][k] * x[k] * (2*s.load[g.home][k] - x[k])
		}
		for j := 0; j < len(st.hosts) && gain > least; j++ {
			net := gain
			for k := range x {
				net -= s.weight[j][k] * x[k] * (2*s.load[j][k] + x[k])
			}
			if net > least && j != g.home && !st.hosts[j].unmanaged && s.memory[j]+g.Memory <= st.hosts[j].Memory {
				best, least, ok = Move{VM: v, To: j}, net, true
			}
		}
	}
	return best, ok
}

// limitOf is what the host has of the resource that is k-th in a demandVector; 0: no limit.
func (h *hostState) limitOf(k int) float64 {
	if k == 0 {
		return h.capacity
	}
	return h.trafficLimit(k - 1)
}
