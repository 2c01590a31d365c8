package planner

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"headroom/predict"
)

func TestSummaryChangesNoFigure(t *testing.T) {
	plain := testVM("vm", 1024, demandShape{level: 0.5, spread: 0.1})
	plain.Far.CPU = demandShape{level: 0.2, slope: 0.05, spread: 0.1}.forecast()
	plain.Far.CPU.Step = predict.NextDayStep
	plain.Observed.CPU = Observed{Past: slices.Repeat([]float32{0.25, 0.5, 0.75}, 9), PastUntil: epoch}
	if got := plain.usualUse().CPU; got != 0.5 {
		t.Errorf("the mean of the past is %v, want 0.5", got)
	}
	summarised := plain
	summarised.Observed.CPU.Summarise(&summarised.Far.CPU)
	other := demandShape{level: 0.9}.forecast().Steps
	for name, change := range map[string]func(*VM){
		"as it was":        func(*VM) {},
		"a shorter past":   func(vm *VM) { vm.Observed.CPU.Past = vm.Observed.CPU.Past[:13] },
		"no past":          func(vm *VM) { vm.Observed.CPU.Past = nil },
		"another forecast": func(vm *VM) { vm.Far.CPU.Steps = other },
		"longer steps":     func(vm *VM) { vm.Far.CPU.Step *= 2 },
		"no forecast":      func(vm *VM) { vm.Far.CPU.Ready = false },
	} {
		a, b := plain, summarised
		change(&a)
		change(&b)
		if a.usualUse() != b.usualUse() || !reflect.DeepEqual(a.scenarios(epoch, 0), b.scenarios(epoch, 0)) {
			t.Errorf("%s: the summary changes the demand", name)
		}
	}
}

func TestLeanRoundDecidesTheSame(t *testing.T) {
	for name, cores := range map[string]float64{"calm": 2, "short of cores": 9} {
		w := site("a", "b")
		w.put("a", "x", cores, 2)
		w.put("a", "y", cores, 2)
		completed := false
		full := BeginRound(w.now, *w.hosts["a"], w.peers("a"), State{}, w.policy, rand.New(rand.NewPCG(1, 2)))
		lean := BeginLeanRound(w.now, *w.hosts["a"], w.peers("a"), State{}, w.policy, rand.New(rand.NewPCG(1, 2)), func() { completed = true })
		a, b := full.Finish(w.probe).Decision, lean.Finish(w.probe).Decision
		if a.Action != b.Action || completed != (a.Action == ActionMove) || completed && explain(withoutTexts(a)) != explain(withoutTexts(b)) {
			t.Errorf("%s: peers completed: %v\n%s\n%s", name, completed, explain(a), explain(b))
		}
	}
}

// withoutTexts removes the texts of the terms of a decision's costs.
func withoutTexts(d Decision) Decision {
	terms := [][]CostTerm{d.Evaluation.Cost.Terms}
	for i := range d.Considered {
		terms = append(terms, d.Considered[i].Evaluation.Cost.Terms)
	}
	for _, list := range terms {
		for i := range list {
			list[i].Text = ""
		}
	}
	d.DecidingFactor.TermText = ""
	return d
}

func TestKeptSumsChangeNoFigure(t *testing.T) {
	plain := *testHost("a", 8, 16384)
	for i, name := range []VMID{"x", "y", "z"} {
		vm := testVM(name, 1024, demandShape{level: float64(i) + 1.7, spread: 0.1})
		vm.Far.CPU = demandShape{level: 0.2, slope: 0.05, spread: 0.1}.forecast()
		vm.Observed.CPU = Observed{Past: slices.Repeat([]float32{0.25, 3.1, 0.75}, 9), PastUntil: epoch}
		plain.VMs = append(plain.VMs, vm)
	}
	kept, p := plain, DefaultPolicy()
	kept.KeepSums()
	need := NeedOf(testVM("new", 1024, demandShape{level: 1}), *testHost("b", 8, 16384))
	need.Profile = NewProfile(epoch, need.Scenarios(epoch))
	other := need
	other.VM = "other"
	for _, after := range []time.Duration{0, time.Minute, time.Hour, 0} {
		for name, change := range map[string]func(*Host){
			"as it was":    func(*Host) {},
			"a lease":      func(h *Host) { h.Leases = []Lease{{Need: other}} },
			"a VM arrives": func(h *Host) { h.Incoming = []Incoming{{Need: NeedOf(h.VMs[0], Host{})}} },
			"a VM leaves":  func(h *Host) { h.Outgoing = []VMID{h.VMs[1].ID} },
			"fewer VMs":    func(h *Host) { h.VMs = h.VMs[:2] },
			"more cores":   func(h *Host) { h.Capacity.CPU += 2 },
			"cores yield":  func(h *Host) { h.YieldingCores = 1.5 },
			"a new limit":  func(h *Host) { h.MemoryOvercommit = 2 },
		} {
			describe := func(h Host) []any {
				change(&h)
				s := newSource(epoch.Add(after), h, p)
				c := s.newCandidate(1)
				return []any{MakeOffer(s.now, h, need, p), s.host, s.shares, s.needOf(&c, c.vms[0])}
			}
			if !reflect.DeepEqual(describe(plain), describe(kept)) {
				t.Errorf("%s, after %v: the kept sums change a figure", name, after)
			}
		}
	}
}
