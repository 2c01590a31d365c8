package workload

import (
	"cmp"
	"math"
	"slices"

	"gonum.org/v1/gonum/blas/gonum"
)

// The judge knows only the true demand, and which VM migrated when. It uses nothing that an agent has measured.

// The first seconds are not counted: every policy first repairs the random placement. That takes longer on slow links.
const (
	FastSettleSeconds = 1800
	slowSettleSeconds = 3 * 3600
)

const (
	// reversalSeconds is the time within which a return undoes a migration.
	reversalSeconds = 7200
	// A VM loses copySlowdown of its work while its memory is copied, and all of it for downtimeSeconds.
	copySlowdown    = 0.1
	downtimeSeconds = 0.2
)

// Migration is a completed migration. VM and hosts are indexes, and times are seconds of the replay.
type Migration struct {
	VM, From, To int
	Start, End   float64
}

// FirstSecond returns the first second that the VM spends on its destination.
func (m Migration) FirstSecond() int { return int(math.Ceil(m.End)) }

// reverses reports whether a migration undoes one of the earlier ones, which are sorted by their end.
func (m Migration) reverses(earlier []Migration) bool {
	for _, other := range slices.Backward(earlier) {
		if m.End-other.End >= reversalSeconds {
			break
		}
		if other.VM == m.VM && other.From == m.To {
			return true
		}
	}
	return false
}

// SortByEnd returns a sorted copy.
func SortByEnd(migrations []Migration) []Migration {
	return slices.SortedFunc(slices.Values(migrations), func(a, b Migration) int { return cmp.Compare(a.End, b.End) })
}

// Score is the ground truth about a policy on a site.
type Score struct {
	// Lost is the demand that was not served, in core-seconds. It includes the cost of migrations.
	Lost       float64
	Migrations int
	// Reversed counts the migrations to a host that the VM left within two hours, by whichever way.
	Reversed int
}

// Add adds the score of another site.
func (s *Score) Add(other Score) {
	s.Lost += other.Lost
	s.Migrations += other.Migrations
	s.Reversed += other.Reversed
}

// SettleSeconds returns the first second that counts.
func (s *Site) SettleSeconds() int {
	if s.Hardware == SlowLinks || s.Hardware == LocalDisks {
		return slowSettleSeconds
	}
	return FastSettleSeconds
}

// CountVMDays returns the time that counts, of all VMs together.
func (s *Site) CountVMDays() float64 {
	return float64(len(s.VMs)*(s.CountSeconds()-s.SettleSeconds())) / (24 * 3600)
}

// JudgeMigrations scores a policy by its migrations.
func (s *Site) JudgeMigrations(migrations []Migration) Score {
	migrations = SortByEnd(migrations)
	var result Score
	for host, loads := range s.ListLoads(migrations) {
		result.Lost += SumExcess(loads[s.SettleSeconds():], float64(s.Hosts[host].PEs))
	}
	for i, m := range migrations {
		if m.End < float64(s.SettleSeconds()) || int(m.End) >= s.CountSeconds() {
			continue
		}
		result.Migrations++
		result.Lost += s.ComputeCost(m)
		if m.reverses(migrations[:i]) {
			result.Reversed++
		}
	}
	return result
}

// ComputeCost returns what a VM loses by being copied, in core-seconds.
func (s *Site) ComputeCost(m Migration) float64 {
	diskSeconds, _ := s.CopySeconds(m.VM)
	seconds := max(0, m.End-m.Start-diskSeconds)
	demand := s.Demand[m.VM][max(0, int(m.End-seconds)) : int(m.End)+1]
	mean := SumExcess(demand, 0) / float64(len(demand))
	return mean * (copySlowdown*seconds + downtimeSeconds)
}

// ListLoads returns the demand on each host in each second. The migrations are sorted by their end.
func (s *Site) ListLoads(migrations []Migration) [][]float32 {
	loads := make([][]float32, len(s.Hosts))
	for host := range loads {
		loads[host] = make([]float32, s.CountSeconds())
	}
	hosts, since := slices.Clone(s.Start), make([]int, len(s.VMs))
	addStay := func(vm, until int) {
		addSeries(loads[hosts[vm]][since[vm]:until], s.Demand[vm][since[vm]:until], 1)
		since[vm] = until
	}
	for _, m := range migrations {
		addStay(m.VM, min(m.FirstSecond(), s.CountSeconds()))
		hosts[m.VM] = m.To
	}
	for vm := range hosts {
		addStay(vm, s.CountSeconds())
	}
	return loads
}

// addSeries adds factor times each value to a sum of the same length.
func addSeries(sum, values []float32, factor float32) {
	gonum.Implementation{}.Saxpy(len(values), factor, values, 1, sum, 1)
}

// SumExcess adds up what the loads have beyond a limit.
func SumExcess(loads []float32, limit float64) (sum float64) {
	for _, load := range loads {
		if excess := float64(load) - limit; excess > 0 {
			sum += excess
		}
	}
	return sum
}

// CountCores returns the cores of all hosts together.
func (s *Site) CountCores() (cores float64) {
	for _, host := range s.Hosts {
		cores += float64(host.PEs)
	}
	return cores
}

// SumDemand adds up the demand of all VMs in the time that counts.
func (s *Site) SumDemand() float64 { return s.SumDemandAbove(0) }

// SumDemandAbove adds up the demand of all VMs together beyond some cores.
func (s *Site) SumDemandAbove(cores float64) float64 {
	total := make([]float32, s.CountSeconds())
	for _, demand := range s.Demand {
		addSeries(total, demand, 1)
	}
	return SumExcess(total[s.SettleSeconds():], cores)
}
