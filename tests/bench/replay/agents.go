package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/history"
	"headroom/agent/records"
	"headroom/bpf"
	"headroom/planner"
	"headroom/planner/simulate"
	"headroom/tests/bench/workload"
	"headroom/tests/sites"
)

// activity is what the agents of a site have done.
type activity struct {
	migrations []workload.Migration
	// decisions has the stored decisions of each host, the oldest first.
	decisions [][]planner.Decision
	// lostByMinute is the true loss, to print beside the decisions.
	lostByMinute []float64
	// reportedBenefit is what the report claims to have saved, in core-seconds.
	reportedBenefit float64
}

// runAgents replays the site through whole agents in virtual time.
func (s *site) runAgents(ctx context.Context, t *testing.T, mode planner.Mode) (a activity) {
	sites.Run(t, string(mode), func(cluster *sites.Site) {
		cluster.UseDefaults()
		s.addHosts(cluster)
		startAgents(cluster, 0)
		for secondOf(time.Now()) < s.CountSeconds() && ctx.Err() == nil {
			time.Sleep(time.Minute)
		}
		a.reportedBenefit = askBenefit(cluster.Hosts[0])
		a.migrations = s.listMigrations(cluster)
		a.decisions = readAllDecisions(cluster)
	})
	return a
}

// agentSpacing keeps the timers of different hosts from falling on one instant, where virtual time orders them at random.
const agentSpacing = 2013 * time.Millisecond

func startAgents(cluster *sites.Site, timing int) {
	time.Sleep(time.Duration(timing*len(cluster.Hosts)) * agentSpacing)
	for i := range cluster.Hosts {
		cluster.Hosts[(i+timing)%len(cluster.Hosts)].StartAgent()
		time.Sleep(agentSpacing)
	}
}

func (s *site) addHosts(cluster *sites.Site) {
	vcpus := map[string]int{}
	linkSpeed := s.Hosts[0].Bandwidth * (1 << 20)
	cluster.World.BytesPerSecond, cluster.Config.Planner.Bandwidth = linkSpeed, linkSpeed
	for _, spec := range s.Hosts {
		// The baselines know no reserve, so it comes on top of the memory for VMs.
		memory := spec.Memory + float64(cluster.Config.Planner.ReserveMemoryMiB)
		host := cluster.AddHostWithoutAgent(sites.HostSpec{Name: spec.ID, Cores: float64(spec.PEs), GiB: memory / gib})
		host.EditOptions = func(o *agent.Options) {
			o.Sampler = &queueingSampler{Sampler: o.Sampler, vcpus: vcpus, last: map[string]counters{}}
		}
	}
	for i, vm := range s.VMs {
		host, seconds := cluster.Hosts[s.Start[i]], s.Demand[i]
		demand := func(age time.Duration) float64 { return float64(seconds[min(len(seconds)-1, int(age/time.Second))]) }
		vcpus[vm.ID] = vm.VCPUs
		host.AddVM(sites.VMSpec{Name: vm.ID, VCPUs: vm.VCPUs, GiB: vm.Memory / gib, Demand: demand})
		cluster.World.SetDirtyRate(vm.ID, s.DirtyRate(i)*(1<<20))
		key := history.Key{VM: vm.ID, Signal: history.CPUDemand}
		if err := host.Store.Import(key, s.SeriesOf(i).DrawHistory(epoch)); err != nil {
			cluster.T.Fatal(err)
		}
	}
}

func (s *site) listMigrations(cluster *sites.Site) (migrations []workload.Migration) {
	findHost := func(id string) int {
		return slices.IndexFunc(s.Hosts, func(h simulate.Host) bool { return h.ID == id })
	}
	for _, m := range cluster.ListSuccessfulMigrations() {
		migrations = append(migrations, workload.Migration{
			VM:   slices.IndexFunc(s.VMs, func(vm simulate.VM) bool { return vm.ID == m.VM }),
			From: findHost(m.From), To: findHost(m.To),
			Start: m.Started.Sub(epoch).Seconds(), End: m.Ended.Sub(epoch).Seconds(),
		})
	}
	return migrations
}

func readAllDecisions(cluster *sites.Site) (all [][]planner.Decision) {
	for _, host := range cluster.Hosts {
		all = append(all, readDecisions(cluster.T, host))
	}
	return all
}

func readDecisions(t *testing.T, host *sites.Host) (decisions []planner.Decision) {
	stored, err := host.Store.Records("decision", time.Time{}, "", math.MaxInt32)
	if err != nil {
		t.Fatal(err)
	}
	for _, record := range slices.Backward(stored) {
		var d records.Decision
		if err := json.Unmarshal(record.Value, &d); err != nil {
			t.Fatal(err)
		}
		decisions = append(decisions, d.Decision)
	}
	return decisions
}

// countAdviceChanges counts how often a host has given, replaced or withdrawn advice.
func (a *activity) countAdviceChanges() (changes int) {
	for _, decisions := range a.decisions {
		wasAdvice := false
		for i := range decisions {
			isAdvice := decisions[i].Action == planner.ActionAdvise
			if isAdvice || wasAdvice {
				changes++
			}
			wasAdvice = isAdvice
		}
	}
	return changes
}

func (a *activity) printDecisions(w io.Writer) {
	all := slices.Concat(a.decisions...)
	slices.SortStableFunc(all, func(a, b planner.Decision) int { return a.At.Compare(b.At) })
	for minute, lost := range a.lostByMinute {
		end := time.Duration(minute+1) * time.Minute
		for ; len(all) > 0 && all[0].At.Sub(epoch) < end; all = all[1:] {
			d := &all[0]
			fmt.Fprintln(w, d.At.Sub(epoch).Round(time.Second), d.Host, d.Action, d.VM, d.To, d.Cause, d.Reason)
			if d.Action == planner.ActionStuck {
				fmt.Fprintf(w, "    refused by %+v\n", d.Refused)
			}
		}
		if lost > slowShare*60 {
			fmt.Fprintf(w, "%v truth: %.0f lost in this minute\n", end, lost)
		}
	}
}

// queueingSampler shows a VM that lacks CPU as waiting with all its vCPUs, because its work queues up.
// So agents cannot read the true demand of an overloaded host from their counters.
type queueingSampler struct {
	agent.Sampler
	vcpus map[string]int
	last  map[string]counters
}

type counters struct{ at, used, unserved, waited time.Duration }

// Sample replaces the time that the VMs have waited.
func (q *queueingSampler) Sample(samples []bpf.Sample) ([]bpf.Sample, error) {
	samples, err := q.Sampler.Sample(samples)
	for i := range samples {
		sample := &samples[i]
		last := q.last[sample.ID]
		now := counters{at: sample.At, used: sample.VCPU, unserved: sample.Wait, waited: last.waited}
		if now.unserved > last.unserved {
			runnable := time.Duration(q.vcpus[sample.ID]) * (now.at - last.at)
			now.waited += max(0, runnable-(now.used-last.used))
		}
		q.last[sample.ID] = now
		sample.Wait, sample.VCPUWait = now.waited, now.waited
	}
	return samples, err
}
