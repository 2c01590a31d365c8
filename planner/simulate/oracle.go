package simulate

// oracle knows the future demand. In each step it looks an hour ahead, at every host that
// will have contention. It makes the move that avoids the most contention at both hosts
// together, as long as a move avoids more than it costs. It is greedy, so another policy
// can be better.
type oracle struct{}

func newOracle() policy { return oracle{} }

func (oracle) roundsPerStep() int { return 1 }

// oracleSteps is how far the oracle looks ahead.
const oracleSteps = 12

// futureDemand is the demand of a host or VM in the coming steps: MIPS, and MB/s of each
// kind of traffic.
type futureDemand struct {
	cores   [oracleSteps]float64
	traffic [trafficKinds][oracleSteps]float64
}

func (o oracle) chooseMigrations(st *simulation, _ bool) []Move {
	hosts := make([]futureDemand, len(st.hosts))
	vms := make([]futureDemand, len(st.vms))
	memory := make([]float64, len(st.hosts))
	where := make([]int, len(st.vms))
	for v := range st.vms {
		g := &st.vms[v]
		where[v] = g.home
		if g.deleted || g.home < 0 {
			continue
		}
		for k := range oracleSteps {
			t := st.now + float64(k+1)*st.setup.Step
			vms[v].cores[k] = st.cpuShareAt(g, t) * g.MIPS
			for f := range trafficKinds {
				if st.traffic {
					vms[v].traffic[f][k] = st.trafficAt(g, f, t)
				}
			}
		}
		hosts[g.home].add(&vms[v], 1, st.traffic)
	}
	for i := range st.hosts {
		memory[i] = st.hosts[i].memory
	}
	var migrations []Move
	moved := map[int]bool{}
	for i := range st.hosts {
		for hosts[i].contentionOn(&st.hosts[i]) > 0 {
			v, to := o.bestMigration(st, i, hosts, vms, memory, where, moved)
			if v < 0 {
				break
			}
			hosts[i].add(&vms[v], -1, st.traffic)
			hosts[to].add(&vms[v], 1, st.traffic)
			memory[to] += st.vms[v].Memory
			where[v], moved[v] = to, true
			migrations = append(migrations, Move{VM: v, To: to})
		}
	}
	return migrations
}

// bestMigration returns the move off host i that avoids the most contention; -1: none is worth
// it. The VM runs at 90 % while it is copied, which is the cost of the move.
func (o oracle) bestMigration(st *simulation, i int, hosts, vms []futureDemand, memory []float64, where []int, moved map[int]bool) (vm, to int) {
	vm, to = -1, -1
	most := 0.0
	short := hosts[i].contentionOn(&st.hosts[i])
	for _, v := range st.hosts[i].vms {
		if where[v] != i || moved[v] || st.vms[v].moving {
			continue
		}
		rest := hosts[i]
		rest.add(&vms[v], -1, st.traffic)
		gain := short - rest.contentionOn(&st.hosts[i])
		if gain <= most {
			continue
		}
		for j := range st.hosts {
			h := &st.hosts[j]
			if j == i || st.setup.EnforceMemory && memory[j]+st.vms[v].Memory > h.Memory {
				continue
			}
			after := hosts[j]
			after.add(&vms[v], 1, st.traffic)
			sent, _ := st.simulateCopy(&st.vms[v], h)
			cost := 0.1 * vms[v].cores[0] * sent / h.Bandwidth / st.setup.Step
			net := gain - (after.contentionOn(h) - hosts[j].contentionOn(h)) - cost
			if net > most+1e-9 {
				vm, to, most = v, j, net
			}
		}
	}
	return vm, to
}

func (o *futureDemand) add(x *futureDemand, sign float64, traffic bool) {
	for k := range o.cores {
		o.cores[k] += sign * x.cores[k]
	}
	if !traffic {
		return
	}
	for f := range o.traffic {
		for k := range o.traffic[f] {
			o.traffic[f][k] += sign * x.traffic[f][k]
		}
	}
}

// contentionOn is the demand that a host could not serve, in MIPS * steps.
func (o *futureDemand) contentionOn(h *hostState) float64 {
	sum := 0.0
	for _, x := range o.cores {
		sum += h.contentionOf(cpuKind, x)
	}
	for f := range o.traffic {
		if h.trafficLimit(f) <= 0 {
			continue
		}
		for _, x := range o.traffic[f] {
			sum += h.contentionOf(f, x)
		}
	}
	return sum
}
