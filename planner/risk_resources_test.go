package planner

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/predict"
)

// flat is a constant demand.
func flat(v float64) predict.Forecast {
	f := demandShape{level: v}.forecast()
	for i := range f.Peak {
		f.Peak[i] = v
	}
	return f
}

// busyDisk returns a nearly idle host of 2 cores whose VMs need 110 MB/s of its disk,
// which can carry 100, and a peer.
func busyDisk() (*Host, *Peer, Policy) {
	h, peer, p := hostUnderPressure()
	h.Capacity.CPU = 2
	h.TrafficLimits.Disk = 100e6
	for i, rate := range []float64{60e6, 50e6} {
		h.VMs[i].CPU = demandShape{level: 0.1}.forecast()
		h.VMs[i].Disk = flat(rate)
	}
	return h, peer, p
}

// Traffic above the limit, as a share of it, counts as that share of the host's cores.
func TestDiskContentionInCoreSeconds(t *testing.T) {
	h, peer, p := busyDisk()
	d := decide(h, peer, State{}, p)
	in := d.Inputs
	if want := 0.1 * 2 * (testSteps * testStep).Seconds(); math.Abs(float64(in.NonCPUContention)-want) > 1e-9 || in.Contention != in.NonCPUContention {
		t.Errorf("contention for the disk %v of %v core-s, want %v", in.NonCPUContention, in.Contention, want)
	}
	if in.ScarcestResource != "disk" || math.Abs(in.Pressure-1.1) > 1e-9 {
		t.Errorf("pressure %.2f of %q, want 1.10 of disk", in.Pressure, in.ScarcestResource)
	}
	if d.Action != ActionMove || !strings.Contains(d.Reason, "short of disk") {
		t.Errorf("%s", explain(d))
	}
	if text := explain(d); !strings.Contains(text, "pressure 110 % of disk. Its VMs need 0.60 cores now and up to 0.20 within") {
		t.Errorf("the cores are not described by their own figures:\n%s", text)
	}
	if d.PredictedContentionDrop > 1e-6 {
		t.Errorf("a move for the disk predicts %.2f core-s less wait for cores", d.PredictedContentionDrop)
	}
	if d.Need.Disk == nil || d.Need.Network != nil || d.Need.Mem != nil {
		t.Errorf("need %+v", d.Need)
	}
	h.TrafficLimits.Disk = 0
	if d := decide(h, peer, State{}, p); d.Action != ActionStay {
		t.Errorf("without a limit: %s", explain(d))
	}
}

// A VM that reduces contention for two resources leaves before one that reduces the
// larger one alone.
func TestCoresDiskAndNetworkTogether(t *testing.T) {
	h, peer, p := busyDisk()
	h.TrafficLimits.Network = 100e6
	h.VMs[0].Disk, h.VMs[0].Network = flat(70e6), flat(20e6)
	h.VMs[1].Disk, h.VMs[1].Network = flat(40e6), flat(85e6)
	third := testVM("third", 128, demandShape{level: 0.1})
	third.Disk, third.Network = flat(12e6), flat(6e6)
	h.VMs = append(h.VMs, third)
	d := decide(h, peer, State{}, p)
	if d.Action != ActionMove || d.VM != "third" && d.VM != h.VMs[0].ID && d.VM != h.VMs[1].ID {
		t.Fatal(explain(d))
	}
	// 122 of 100 on the disk, 111 on the network: 0.33 of 2 cores for a minute.
	if want := 0.33 * 2 * 60; math.Abs(float64(d.Inputs.NonCPUContention)-want) > 1e-6 {
		t.Errorf("contention %.3f core-s, want %.3f", d.Inputs.NonCPUContention, want)
	}
	if d.VM == "third" {
		t.Errorf("the VM that leaves contention for both was chosen: %s", explain(d))
	}
}

// Demand for more memory than the host has is contention. Without overcommitment there is
// none.
func TestMemoryShortageWhereItIsOvercommitted(t *testing.T) {
	h, peer, p := hostUnderPressure()
	h.Capacity = Capacity{CPU: 2, Memory: 1000}
	for i := range h.VMs {
		h.VMs[i].Memory, h.VMs[i].CPU, h.VMs[i].Mem = 600, demandShape{level: 0.1}.forecast(), flat(550)
	}
	h.MemoryOvercommit = 1.5
	d := decide(h, peer, State{}, p)
	if d.Action != ActionMove || d.Inputs.ScarcestResource != "memory" {
		t.Errorf("%s", explain(d))
	}
	h.Capacity.Memory, h.MemoryOvercommit = 1200, 0
	if d := decide(h, peer, State{}, p); d.Action != ActionStay || d.Inputs.NonCPUContention != 0 {
		t.Errorf("without overcommit: %s", explain(d))
	}
}

// The small VM is cheaper to migrate, and would end the forecast shortage too.
func TestGrowingVMLeavesBeforeSmallOne(t *testing.T) {
	h, peer, p := hostUnderPressure()
	p.MovePrice = DefaultPolicy().MovePrice
	h.Capacity, h.MemoryOvercommit = Capacity{CPU: 2, Memory: 1000}, 2
	h.VMs = []VM{testVM("small", 256, demandShape{level: 0.1}), testVM("growing", 1024, demandShape{level: 0.1})}
	h.VMs[0].Mem, h.VMs[1].Mem = flat(250), flat(800)
	h.VMs[1].Observed.Mem.Now = predict.Present{Demand: 500, Known: true}
	round := BeginRound(epoch, *h, []Peer{*peer}, State{}, p, rand.New(rand.NewPCG(1, 1)))
	d := round.Finish(func(need Need, _ []HostID) []Offer {
		return []Offer{MakeOffer(epoch, *testHost("b", 2, 65536), need, p)}
	}).Decision
	if d.Action != ActionMove || d.VM != "growing" {
		t.Error(explain(d))
	}
}

// A VM with the zero forecast has no traffic. With any other forecast that is not ready, it
// has as much as the others.
func TestTrafficThatIsNotForecastIsAssumed(t *testing.T) {
	h, peer, p := busyDisk()
	h.VMs[1].Disk = predict.Forecast{Why: "no I/O counters"}
	if d := decide(h, peer, State{}, p); !(d.Inputs.Pressure > 1) || !strings.Contains(explain(d), "disk demand is not forecast: no I/O counters") {
		t.Errorf("%s", explain(d))
	}
	h.VMs[1].Disk = flat(50e6)
	h.VMs[1].Disk.Steps[3][2] = math.NaN()
	if d := decide(h, peer, State{}, p); !(d.Inputs.Pressure > 1) || !strings.Contains(explain(d), "malformed") {
		t.Errorf("%s", explain(d))
	}
	h.VMs[1].Disk = predict.Forecast{}
	if d := decide(h, peer, State{}, p); d.Action != ActionStay {
		t.Errorf("%s", explain(d))
	}
}

// The limit is Policy.High, with leases counted. A VM with very little traffic is
// accepted in any case.
func TestDestinationMustCarryTheTraffic(t *testing.T) {
	src, _, p := busyDisk()
	vm := src.VMs[1]
	dst := testHost("b", 2, 2048)
	offer := func() Offer { return MakeOffer(epoch, *dst, NeedOf(vm, *src), p) }
	if o := offer(); len(o.Refusals) > 0 || o.Disk != nil {
		t.Errorf("without a limit: %+v", o)
	}
	dst.TrafficLimits.Disk = 100e6
	resident := testVM("r", 128, demandShape{level: 0.1})
	resident.Disk = flat(34e6)
	dst.VMs = []VM{resident}
	if o := offer(); len(o.Refusals) > 0 {
		t.Errorf("84 %% of the limit: %v", o.Refusals)
	}
	dst.VMs[0].Disk = flat(36e6)
	if o := offer(); !hasKind(o.Refusals, RefuseTraffic) {
		t.Errorf("86 %% of the limit: %v", o.Refusals)
	}
	dst.VMs[0].Disk = flat(16e6)
	held := NeedOf(resident, *src)
	held.VM = "on its way"
	held.Disk = ptr(demandOf(ptr(flat(20e6))))
	dst.Leases = []Lease{{ID: "l", Need: held}}
	p.MaxIncoming = 2
	if o := offer(); !hasKind(o.Refusals, RefuseTraffic) {
		t.Errorf("86 %% of the limit with a lease: %v", o.Refusals)
	}
	dst.Leases, dst.VMs[0].Disk = nil, flat(95e6)
	vm.Disk = flat(0.9e6)
	if o := offer(); len(o.Refusals) > 0 {
		t.Errorf("0.9 MB/s more: %v", o.Refusals)
	}
}

// On a cluster without room, a destination may get as full as the source.
func TestDestinationMayBeAsFullAsTheSource(t *testing.T) {
	src, _, p := busyDisk() // at 110 %
	dst := testHost("b", 2, 2048)
	dst.TrafficLimits.Disk = 100e6
	dst.VMs = []VM{testVM("r", 128, demandShape{level: 0.1})}
	need := probeFor("web", src, p)
	need.Drain = true
	for there, refused := range map[float64]bool{58e6: false, 62e6: true} {
		dst.VMs[0].Disk = flat(there)
		if o := MakeOffer(epoch, *dst, need, p); hasKind(o.Refusals, RefuseTraffic) != refused {
			t.Errorf("%.0f MB/s there and 50 more: %v", there/1e6, o.Refusals)
		}
	}
}

// A destination that would have as much contention as the source is refused.
func TestContentionIsNotMovedToTheDestination(t *testing.T) {
	src, _, p := busyDisk()
	dst := testHost("b", 2, 2048)
	dst.TrafficLimits.Disk = 100e6
	dst.VMs = []VM{testVM("r", 128, demandShape{level: 0.1})}
	dst.VMs[0].Disk = flat(20e6)
	free := MakeOffer(epoch, *dst, NeedOf(src.VMs[0], *src), p)
	e := EvaluateMigration(src.VMs[0], *src, free, p)
	if !e.Allowed() || e.Gain != e.NonCPUGain {
		t.Errorf("a free disk: gain %.2f, shared %.2f, %v", e.Gain, e.NonCPUGain, e.Refusals)
	}
	full := free
	full.Disk = ptr(demandOf(ptr(flat(52e6))))
	e = EvaluateMigration(src.VMs[0], *src, full, p)
	if passed := e.Destination.With - e.Destination.Without; e.Allowed() || !(passed > 0) || !hasKind(e.Refusals, RefuseGain) {
		t.Errorf("a full disk: passed on %.2f, %v", passed, e.Refusals)
	}
}

func TestNoSlotsOnAFullDisk(t *testing.T) {
	h, _, p := busyDisk()
	for _, s := range Slots(*h, p.SlotClasses, p.SlotProbability, epoch) {
		if s.Free != 0 || s.Why != "disk" {
			t.Errorf("%+v", s)
		}
	}
	if got := HostPressure(*h); math.Abs(got-1.1) > 1e-9 {
		t.Errorf("pressure %.3f, want 1.1", got)
	}
	h.TrafficLimits.Disk = 200e6
	if s := Slots(*h, p.SlotClasses, p.SlotProbability, epoch); s[0].Free == 0 {
		t.Errorf("%+v", s)
	}
	h.Complete = false
	if got := HostPressure(*h); !math.IsNaN(got) {
		t.Errorf("pressure %.3f of a host whose data are missing", got)
	}
}

// What is sent is what is read, and invalid values are refused.
func TestNeedOfTrafficTravels(t *testing.T) {
	src, _, p := busyDisk()
	need := NeedOf(src.VMs[0], *src)
	b, err := json.Marshal(need)
	if err != nil {
		t.Fatal(err)
	}
	var back Need
	if err := json.Unmarshal(b, &back); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(need, back); diff != "" {
		t.Error(diff)
	}
	back.Disk.Steps[2][1] = -1
	if o := MakeOffer(epoch, *testHost("b", 2, 2048), back, p); !hasKind(o.Refusals, RefuseMissingData) {
		t.Errorf("a falling distribution: %+v", o.Refusals)
	}
	o := MakeOffer(epoch, *testHost("b", 2, 2048), need, p)
	o.Network = &Demand{Step: -time.Second, Steps: []predict.Quantiles{{}}}
	if e := EvaluateMigration(src.VMs[0], *src, o, p); !hasKind(e.Refusals, RefuseMissingData) {
		t.Errorf("an offer with a step of -1 s: %+v", e.Refusals)
	}
}

// Contention for the disk of the destination reduces the gain.
func TestSharedGainIsNetOfTheDestination(t *testing.T) {
	src, _, p := busyDisk()
	dst := testHost("b", 2, 2048)
	dst.TrafficLimits.Disk = 100e6
	dst.VMs = []VM{testVM("r", 128, demandShape{level: 0.1})}
	dst.VMs[0].Disk = flat(52e6) // 102 % with 50 more: a fifth of what the source is spared
	e := EvaluateMigration(src.VMs[1], *src, MakeOffer(epoch, *dst, probeFor("web", src, p), p), p)
	passed := e.Destination.With - e.Destination.Without
	if !e.Allowed() || !(passed > 0) || math.Abs(float64(e.Gain-e.NonCPUGain)) > 1e-9 {
		t.Errorf("gain %.2f, of it not of cores %.2f, passed on %.2f, %v", e.Gain, e.NonCPUGain, passed, e.Refusals)
	}
}

// A VM that is leaving needs nothing more here. One that arrives without a forecast of
// its memory may need all of it.
func TestMigrationsUnderWayCountAsDone(t *testing.T) {
	h, peer, p := busyDisk()
	p.MaxOutgoing = 2
	h.Outgoing = []VMID{h.VMs[0].ID}
	if d := decide(h, peer, State{}, p); d.Inputs.NonCPUContention != 0 || d.Action != ActionStay {
		t.Errorf("with the VM on its way: %s", explain(d))
	}
	h, peer, p = hostUnderPressure()
	h.Capacity, h.MemoryOvercommit = Capacity{CPU: 2, Memory: 1000}, 2
	for i := range h.VMs {
		h.VMs[i].Memory, h.VMs[i].CPU, h.VMs[i].Mem = 400, demandShape{level: 0.1}.forecast(), flat(300)
	}
	h.Incoming = []Incoming{{Need: Need{VM: "new", Memory: 500, CPU: ConstantDemand(0.1)}}}
	if d := decide(h, peer, State{}, p); !(d.Inputs.NonCPUContention > 0) || d.Inputs.ScarcestResource != "memory" {
		t.Errorf("600 MiB here and 500 on their way into 1000: %s", explain(d))
	}
}

// Expected contention for a disk is not compared with that for cores.
func TestOutcomeCountsCPUAlone(t *testing.T) {
	h, peer, p := busyDisk()
	h.VMs[0].Policy.Pin, h.VMs[1].Policy.Pin = PinHere, PinHere
	d := decide(h, peer, State{}, p)
	v := EvaluateOutcome(d, Measurement{Measured: true})
	if d.Action != ActionStuck || v.Finding != FoundAsPredicted {
		t.Errorf("%s: %s", d.Action, v.Text)
	}
}

// A VM that needs more than any host has gains nothing by moving. Its neighbour does.
func TestVMAboveWholeLimitStays(t *testing.T) {
	w := site("a", "b")
	w.hosts["a"].TrafficLimits.Disk, w.hosts["b"].TrafficLimits.Disk = 100e6, 100e6
	w.put("a", "hungry", 1, 4).Disk = flat(250e6)
	if d := w.round("a"); d.To != "" {
		t.Errorf("alone: %s", explain(d))
	}
	w.put("a", "other", 1, 4).Disk = flat(30e6)
	if d := w.round("a"); d.To != "b" {
		t.Errorf("with a neighbour: %s", explain(d))
	}
}

// Without overcommitment, memory counts while the kernel reports a lack of it.
func TestMemoryPressureMovesAVM(t *testing.T) {
	w := site("a", "b")
	for _, id := range []VMID{"x", "y"} {
		w.put("a", id, 1, 32).Mem = flat(32 << 10)
	}
	for _, w.hosts["a"].MemoryPressure = range []bool{false, true} {
		if d := w.round("a"); (d.To == "b") != w.hosts["a"].MemoryPressure {
			t.Errorf("pressure %v: %s", w.hosts["a"].MemoryPressure, explain(d))
		}
	}
}
