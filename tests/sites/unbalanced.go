package sites

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Unbalanced is a site whose hosts are not equally full.
type Unbalanced struct {
	Hosts []HostSpec
	// LastJoins says that the last host is empty, and joins when the others run.
	LastJoins bool
	HasRules  bool
}

// DrawUnbalanced returns the site of a seed: 2 to 8 unequal hosts with 10 to 30 % of their cores in use. With an
// odd seed they have 60 to 90 % of their memory in use and an empty host joins, else 10 to 90 %. Half of
// both kinds have rules, pinned VMs and older CPUs.
func DrawUnbalanced(seed uint64) Unbalanced {
	r := rand.New(rand.NewPCG(seed, 48))
	u := Unbalanced{LastJoins: seed%2 == 1, HasRules: seed%4 >= 2}
	count, fill := pick(r, 2, 3, 3, 3, 4, 4, 5, 6, 8), 0.6+0.3*r.Float64()
	for i := range count {
		h := HostSpec{Name: fmt.Sprint("hv", i+1), Cores: pick(r, 16., 24, 32), GiB: pick(r, 64., 96, 128, 128, 192), IsOld: u.HasRules && r.IntN(4) == 0}
		switch {
		case !u.LastJoins:
			fillHost(r, &h, 0.1+0.8*r.Float64(), u.HasRules)
		case i < count-1:
			fillHost(r, &h, fill, u.HasRules)
		}
		u.Hosts = append(u.Hosts, h)
	}
	if u.HasRules {
		drawRules(r, u.Hosts)
	}
	drawNoise(r, u.Hosts)
	return u
}

// fillHost gives a host VMs up to a share of its memory.
func fillHost(r *rand.Rand, h *HostSpec, share float64, hasRules bool) {
	left, coresPerGiB := share*h.GiB, (0.1+0.2*r.Float64())*h.Cores/(max(0.5, share)*h.GiB)
	for misses := 0; misses < 2; {
		vm := VMSpec{Name: fmt.Sprintf("%s-%d", h.Name, len(h.VMs)+1), GiB: pick(r, 2., 4, 4, 8, 8, 8, 12, 16, 16, 24, 32)}
		if vm.GiB > left {
			misses++
			continue
		}
		vm.Cores = math.Round(100*coresPerGiB*vm.GiB*(0.5+r.Float64())) / 100
		vm.VCPUs = int(2 * math.Ceil(vm.Cores))
		if hasRules {
			vm.IsPinned, vm.HasLocalDisk, vm.NeedsNewCPU = r.IntN(20) == 0, r.IntN(40) == 0, !h.IsOld && r.IntN(8) == 0
		}
		h.VMs, left = append(h.VMs, vm), left-vm.GiB
	}
}

// Migration is a migration of a VM, by names.
type Migration struct{ VM, To string }

// Spreading is what came of an uneven site.
type Spreading struct {
	Result
	// Migrations are those until the site came to rest, and RestlessMigrations counts those after that.
	Migrations         []Migration
	RestlessMigrations int
}

const (
	// restTime without a move says that a site has come to rest. A host waits for a fuller one for less than that.
	restTime = 35 * time.Minute
	// watchTime is for how long it is watched after that: until each VM may move again.
	watchTime = 90 * time.Minute
)

// PlayUnbalanced lets the agents of a site work in mode auto, with the default strategy.
func PlayUnbalanced(t *testing.T, u Unbalanced) (out Spreading) {
	Run(t, "auto", func(site *Site) {
		j := &judge{Site: site}
		for i, spec := range u.Hosts {
			if u.LastJoins && i == len(u.Hosts)-1 {
				site.WarmUp()
			}
			site.AddHost(spec)
		}
		for began, last := time.Now(), time.Now(); time.Since(last) < restTime; time.Sleep(5 * time.Minute) {
			if all := site.ListMigrations(); len(all) > 0 {
				last = all[len(all)-1].Started
			}
			if j.checkRules(); time.Since(began) > 3*patience {
				j.report(Restless, "VMs still move after %v", 3*patience)
				break
			}
		}
		for _, m := range site.ListSuccessfulMigrations() {
			out.Migrations = append(out.Migrations, Migration{m.VMName, m.To})
		}
		time.Sleep(watchTime)
		if out.RestlessMigrations = len(site.ListSuccessfulMigrations()) - len(out.Migrations); out.RestlessMigrations > 0 {
			j.report(Restless, "%d moves after %v without any", out.RestlessMigrations, restTime)
		}
		j.checkRules()
		j.checkAffinity()
		j.checkMigrations()
		out.Result = j.Result
	})
	return out
}

// layout says on which host each VM of a site runs, by their places.
type layout struct {
	hosts []HostSpec
	vms   []VMSpec
	at    []int
	homes []int // where they began
}

func (u *Unbalanced) newLayout() *layout {
	l := &layout{hosts: u.Hosts}
	for i, h := range u.Hosts {
		l.vms, l.at = append(l.vms, h.VMs...), append(l.at, slices.Repeat([]int{i}, len(h.VMs))...)
	}
	l.homes = slices.Clone(l.at)
	return l
}

func (l *layout) listShares() []float64 {
	shares := make([]float64, len(l.hosts))
	for v, i := range l.at {
		shares[i] += l.vms[v].GiB / l.hosts[i].GiB
	}
	return shares
}

// gap is that between the fullest and the emptiest host, in points of memory in use.
func (l *layout) gap() float64 {
	shares := l.listShares()
	return 100 * (slices.Max(shares) - slices.Min(shares))
}

// Progress is the gap in points after some GiB have moved.
type Progress struct{ GiB, Gap float64 }

// Replay returns the progress before the first of some moves, and after each.
func (u *Unbalanced) Replay(migrations []Migration) ([]Progress, error) {
	l := u.newLayout()
	out := []Progress{{Gap: l.gap()}}
	for _, m := range migrations {
		v := slices.IndexFunc(l.vms, func(vm VMSpec) bool { return vm.Name == m.VM })
		to := slices.IndexFunc(l.hosts, func(h HostSpec) bool { return h.Name == m.To })
		if v < 0 || to < 0 {
			return nil, fmt.Errorf("move of %q to %q: the site has no such VM or host", m.VM, m.To)
		}
		l.at[v] = to
		out = append(out, Progress{out[len(out)-1].GiB + l.vms[v].GiB, l.gap()})
	}
	return out, nil
}

// FindForcedGap returns the least gap that a random search finds within all rules, however many VMs it
// moves. The search is no proof, so the gap that rules and sizes force may be a little smaller.
func (u *Unbalanced) FindForcedGap() float64 {
	const tries = 60_000
	r, l := rand.New(rand.NewPCG(1, 1)), u.newLayout()
	least, now := l.gap(), l.gap()
	for try := 0; try < tries && len(l.vms) > 0; try++ {
		before := slices.Clone(l.at)
		for range 1 + r.IntN(3) {
			l.moveGroup(r.IntN(len(l.vms)), r.IntN(len(l.hosts)))
		}
		tolerated := 3 * r.ExpFloat64() * float64(tries-try) / tries // so that it leaves local minima
		if gap := l.gap(); gap <= now+tolerated && l.obeysRules() {
			now, least = gap, min(least, gap)
		} else {
			l.at = before
		}
	}
	return least
}

// moveGroup puts a VM on a host, with those that must stay with it.
func (l *layout) moveGroup(v, to int) {
	for w, other := range l.vms {
		if w == v || other.With == l.vms[v].Name || other.Name == l.vms[v].With {
			l.at[w] = to
		}
	}
}

func (l *layout) obeysRules() bool {
	groups := map[string]bool{}
	for v, vm := range l.vms {
		h := &Host{HostSpec: l.hosts[l.at[v]]}
		if !vm.mayLeave() && l.at[v] != l.homes[v] || vm.whyForbidden(h) != "" || groups[vm.Apart+h.Name] {
			return false
		}
		if vm.Apart != "" {
			groups[vm.Apart+h.Name] = true
		}
	}
	return slices.Max(l.listShares()) <= 1
}
