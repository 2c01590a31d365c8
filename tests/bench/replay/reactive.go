package main

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headroom/planner"
	"headroom/tests/bench/workload"
	"headroom/tests/sites"
)

const reactiveThreshold = 0.9

// reactiveBalancer is the fixed baseline on a resourceSite, by the rule of package simulate: a host above the threshold
// gives its largest consumers to the emptiest host that stays below it. It knows the true demand and the true capacity.
type reactiveBalancer struct {
	*resourceSite
	// placement counts a migrating VM for its destination.
	placement []int
	isMoving  [resourceVMs]atomic.Bool
	// shares has each VM's mean demand of the last minute for each limit, as a share of a host's capacity.
	shares [resourceVMs][]float64
}

func (s *resourceSite) playReactive(ctx context.Context, t *testing.T) (o outcome) {
	s.run(t, planner.ModeAuto, func(cluster *sites.Site) {
		b := &reactiveBalancer{resourceSite: s, placement: slices.Clone(s.start)}
		var copies sync.WaitGroup
		migrations := 0
		o = s.watch(ctx, cluster, func() {
			for _, m := range b.chooseMigrations(secondOf(time.Now())) {
				migrations++
				copies.Go(func() {
					defer b.isMoving[m.VM].Store(false)
					if err := cluster.Hosts[m.From].MigrateDirectly(cluster.T.Context(), s.vms[m.VM].Name, cluster.Hosts[m.To]); err != nil {
						cluster.T.Error(err)
					}
				})
			}
		})
		o.Migrations = migrations
		copies.Wait()
	})
	return o
}

func (b *reactiveBalancer) chooseMigrations(second int) (chosen []workload.Migration) {
	b.measureShares(second)
	for from := range b.hosts {
		vms := b.listVMs(from)
		limit, _ := b.findFullestLimit(vms)
		slices.SortStableFunc(vms, func(x, y int) int { return cmp.Compare(b.shares[y][limit], b.shares[x][limit]) })
		for _, vm := range vms {
			if _, load := b.findFullestLimit(b.listVMs(from)); load <= reactiveThreshold {
				break
			}
			if to := b.findEmptiestHost(vm); to >= 0 && b.isMoving[vm].CompareAndSwap(false, true) {
				b.placement[vm] = to
				chosen = append(chosen, workload.Migration{VM: vm, From: from, To: to})
			}
		}
	}
	return chosen
}

func (b *reactiveBalancer) measureShares(second int) {
	limits := scarcities[b.kind].limits
	for vm := range b.vms {
		b.shares[vm] = make([]float64, len(limits))
		for limit, columns := range limits {
			for _, c := range columns {
				for _, demand := range b.vms[vm].demand[c][second-60 : second] {
					b.shares[vm][limit] += float64(demand) / 60 / b.capacity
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

func (b *reactiveBalancer) findFullestLimit(vms []int) (fullest int, load float64) {
	for limit := range scarcities[b.kind].limits {
		sum := 0.0
		for _, vm := range vms {
			sum += b.shares[vm][limit]
		}
		if sum > load {
			fullest, load = limit, sum
		}
	}
	return fullest, load
}

// findEmptiestHost returns -1 if no other host can take the VM.
func (b *reactiveBalancer) findEmptiestHost(vm int) int {
	emptiest, least := -1, reactiveThreshold
	for host := range b.hosts {
		vms := append(b.listVMs(host), vm)
		if _, load := b.findFullestLimit(vms); host != b.placement[vm] && len(vms) <= b.countSlots() && load < least {
			emptiest, least = host, load
		}
	}
	return emptiest
}
