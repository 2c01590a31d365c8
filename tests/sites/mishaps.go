package sites

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
)

// awaitSwitchedOff waits for the hosts that are just going off. They can neither be asked nor woken.
func (j *sleepJudge) awaitSwitchedOff() {
	j.Await(patience, func() bool {
		return !slices.ContainsFunc(j.Hosts, func(h *Host) bool {
			return !h.IsOff() && Ask[api.Power](h, "GET /power", nil).State == api.PowerSwitchingOff
		})
	})
}

func (j *sleepJudge) playMishap(m Mishap) {
	j.awaitSwitchedOff()
	j.checkShownAsleep()
	h := j.findAwake()
	switch m {
	case LoseHost, CutOffHost:
		j.playLoss(h, m == LoseHost)
	case LoseCalls:
		j.network.SetLoss(0.2)
		j.Pass(90 * time.Minute)
		j.network.SetLoss(0)
		j.Pass(5 * time.Minute)
	case RestartAll:
		j.restartAll()
	case RaiseDemand:
		j.playSurge()
	case AddVMs:
		j.playGrowth()
	case DrainHost:
		j.playDrainOf(h)
	default:
		j.T.Fatalf("there is no mishap %q", m)
	}
}

func (j *sleepJudge) playLoss(h *Host, stops bool) {
	h.node.SetCutOff(true)
	if j.lost = h; stops {
		h.StopAgent()
	}
	j.expectWake(h.Name + " is lost")
	h.node.SetCutOff(false)
	if j.lost = nil; stops {
		h.StartAgent()
	}
	j.Pass(5 * time.Minute)
}

func (j *sleepJudge) restartAll() {
	awake := j.listBins(j.listOff()...)
	for _, b := range awake {
		b.StopAgent()
	}
	for _, h := range j.listOff() {
		h.ForgetInGossip()
	}
	for _, b := range awake {
		b.StartAgent()
	}
	j.checkShownAsleep()
	j.Pass(5 * time.Minute)
}

// playSurge lets all VMs need four times as much for some time. That calls for a sleeper if the awake hosts together
// then lack cores, and a VM that can run anywhere is on one that does.
func (j *sleepJudge) playSurge() {
	const factor = 4
	var shortage float64
	var canLeave bool
	for _, b := range j.listBins(j.listOff()...) {
		_, cores := b.sumUse()
		shortage += factor*cores - b.Cores
		canLeave = canLeave || factor*cores > b.Cores && slices.ContainsFunc(b.vms, func(vm VMSpec) bool {
			return vm.mayLeave() && !vm.NeedsNewCPU && len(vm.OnHosts) == 0 && !slices.ContainsFunc(b.vms, func(o VMSpec) bool { return o.With != "" })
		})
	}
	j.surge.Store(factor)
	if shortage > 0 && canLeave {
		j.expectWake(fmt.Sprintf("the awake hosts lack %.1f cores", shortage))
	} else {
		j.Pass(15 * time.Minute)
	}
	j.surge.Store(0)
}

// playGrowth starts VMs on the awake hosts until these could not lose one.
func (j *sleepJudge) playGrowth() {
	off := j.listOff()
	for i := 0; len(off) > 0 && j.findFatalLoss(off) == nil; i++ {
		bins := slices.DeleteFunc(j.listBins(off...), func(b *bin) bool { return Ask[api.Drain](b.Host, "GET /drain", nil).Draining })
		b := slices.MaxFunc(bins, func(a, b *bin) int { return int(sumFreeGiB([]*bin{a}) - sumFreeGiB([]*bin{b})) })
		if sumFreeGiB([]*bin{b}) < 16 { // a VM may be on its way there
			return
		}
		b.AddVM(VMSpec{Name: fmt.Sprint("grown-", i), VCPUs: 2, GiB: 8, Cores: 0.1})
	}
	if j.findFatalLoss(slices.DeleteFunc(off, func(h *Host) bool { return h != j.deaf })) == nil {
		j.expectWake("no host can be lost")
	}
}

// playDrainOf drains a host. A sleeper is needed if the others could then not lose one.
func (j *sleepJudge) playDrainOf(h *Host) {
	for _, m := range h.AskDryRun("").Moves {
		j.mayPart[m.Name] = true // until it returns
	}
	off := j.listOff()
	Ask[api.Drain](h, "PUT /drain", api.DrainRequest{})
	j.Pass(3 * time.Minute)
	without := append(j.listOff(), h)
	isMendable := j.findFatalLoss(slices.DeleteFunc(slices.Clone(without), func(o *Host) bool { return o != j.deaf && o != h })) == nil
	if len(h.ListVMs()) == 0 && len(without) == len(off)+1 && j.findFatalLoss(without) != nil && isMendable {
		j.expectWake(h.Name + " is drained, and no other host can be lost")
	}
	Ask[api.Drain](h, "DELETE /drain", nil)
	j.Pass(time.Minute)
}
