package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headroom/planner"
	"headroom/tests/bench/workload"
	"headroom/tests/sites"
)

// reactiveRule is the setting of a reactiveBalancer.
type reactiveRule struct {
	// Threshold is the load in percent above which a host gives VMs away.
	Threshold int
	// Interval is the time between two decisions in seconds, and that over which the demand is averaged.
	Interval int
	// Levels lets a destination exceed the threshold, if it stays levelMargin below the source.
	Levels bool
}

const levelMargin = 0.1

// String returns its name.
func (r reactiveRule) String() string {
	policy := "reactive"
	if r.Levels {
		policy = "levelling"
	}
	return fmt.Sprintf("%s-%d every %d s", policy, r.Threshold, r.Interval)
}

// reactiveBalancer is a baseline on a resourceSite, by the rule of package simulate: a host above the threshold
// gives its largest consumers to the emptiest host that stays below it. It knows the true demand and the true capacity
// of each pool, and relieves one pool after the other.
type reactiveBalancer struct {
	reactiveRule
	*resourceSite
	// placement counts a migrating VM for its destination.
	placement []int
	isMoving  [multiPoolVMs]atomic.Bool
	// demands has each VM's mean demand of the last interval for each limit.
	demands [multiPoolVMs][]float64
}

// playReactive plays a baseline. If the site has a limit to learn and that is not known, the baseline learns all
// capacities from the first minute in which a VM is slow.
func (s *resourceSite) playReactive(ctx context.Context, t *testing.T, rule reactiveRule) (o outcome) {
	s.run(t, planner.ModeAuto, func(cluster *sites.Site) {
		b := &reactiveBalancer{reactiveRule: rule, resourceSite: s, placement: slices.Clone(s.start)}
		migrations := make(chan int)
		go func() { migrations <- b.relieveHosts(ctx, cluster) }()

		o = s.watch(ctx, cluster, func() {})
		o.Migrations = <-migrations
	})
	return o
}

// relieveHosts returns the number of its migrations, once the replay and all of them have ended.
func (b *reactiveBalancer) relieveHosts(ctx context.Context, cluster *sites.Site) (migrations int) {
	var copies sync.WaitGroup
	defer copies.Wait()

	time.Sleep(time.Millisecond) // watch reads the loss at full minutes
	if b.hasLimitToLearn() && b.knownLimits == nil {
		b.awaitSlowMinute(ctx, cluster)
	}

	time.Sleep(time.Until(timeOf(b.Interval)))
	for b.isPlaying(ctx) {
		for _, m := range b.chooseMigrations(secondOf(time.Now())) {
			migrations++
			copies.Go(func() {
				defer b.isMoving[m.VM].Store(false)
				if err := cluster.Hosts[m.From].MigrateDirectly(cluster.T.Context(), b.vms[m.VM].Name, cluster.Hosts[m.To]); err != nil {
					cluster.T.Error(err)
				}
			})
		}
		time.Sleep(time.Duration(b.Interval) * time.Second)
	}
	return migrations
}

func (b *reactiveBalancer) isPlaying(ctx context.Context) bool {
	return ctx.Err() == nil && secondOf(time.Now()) < b.seconds
}

func (b *reactiveBalancer) awaitSlowMinute(ctx context.Context, cluster *sites.Site) {
	before := make([]float64, len(b.vms))
	for isSlow := false; !isSlow && b.isPlaying(ctx); {
		time.Sleep(time.Minute)
		for vm := range b.vms {
			lost := cluster.World.Resources().Loss(b.vms[vm].Name).Contention()
			isSlow = isSlow || lost-before[vm] > slowShare*60
			before[vm] = lost
		}
	}
}

func (b *reactiveBalancer) chooseMigrations(second int) (chosen []workload.Migration) {
	b.measureDemands(second)
	for from := range b.hosts {
		for pool := range b.countPools() {
			chosen = append(chosen, b.relievePool(from, pool)...)
		}
	}
	return chosen
}

func (b *reactiveBalancer) relievePool(from, pool int) (chosen []workload.Migration) {
	vms := slices.DeleteFunc(b.listVMs(from), func(vm int) bool { return b.vms[vm].poolShares[pool] == 0 })
	limit, _ := b.findFullestLimit(from, pool, vms)
	slices.SortStableFunc(vms, func(x, y int) int { return cmp.Compare(b.demands[y][limit], b.demands[x][limit]) })
	for _, vm := range vms {
		_, load := b.findFullestLimit(from, pool, b.listVMs(from))
		ceiling := float64(b.Threshold) / 100
		if load <= ceiling {
			break
		}

		if b.Levels {
			ceiling = max(ceiling, load-levelMargin)
		}
		if to := b.findEmptiestHost(vm, ceiling); to >= 0 && b.isMoving[vm].CompareAndSwap(false, true) {
			b.placement[vm] = to
			chosen = append(chosen, workload.Migration{VM: vm, From: from, To: to})
		}
	}
	return chosen
}

func (b *reactiveBalancer) measureDemands(second int) {
	limits := b.listLimits()
	for vm := range b.vms {
		b.demands[vm] = make([]float64, len(limits))
		for i, limit := range limits {
			for _, c := range limit.columns {
				for _, demand := range b.vms[vm].demand[c][second-b.Interval : second] {
					b.demands[vm][i] += float64(demand) / float64(b.Interval) * b.vms[vm].poolShares[limit.pool]
				}
			}
		}
	}
}

func (b *reactiveBalancer) listVMs(host int) (vms []int) {
	for vm, at := range b.placement {
		if at == host {
			vms = append(vms, vm)
		}
	}
	return vms
}

func (b *reactiveBalancer) findFullestLimit(host, pool int, vms []int) (fullest int, load float64) {
	for i, limit := range b.listLimits() {
		sum := 0.0
		for _, vm := range vms {
			sum += b.demands[vm][i] / b.capacityOf(host, pool)
		}
		if limit.pool == pool && sum > load {
			fullest, load = i, sum
		}
	}
	return fullest, load
}

// findEmptiestHost compares the pools that the VM uses. It returns -1 if no other host can take the VM.
func (b *reactiveBalancer) findEmptiestHost(vm int, ceiling float64) int {
	emptiest, least := -1, ceiling
	for host := range b.hosts {
		vms := append(b.listVMs(host), vm)
		load := 0.0
		for pool, share := range b.vms[vm].poolShares {
			if share > 0 {
				_, ofPool := b.findFullestLimit(host, pool, vms)
				load = max(load, ofPool)
			}
		}
		if host != b.placement[vm] && len(vms) <= b.countSlots() && load < least {
			emptiest, least = host, load
		}
	}
	return emptiest
}
