package planner

import (
	"fmt"
	"testing"
	"time"

	"headroom/predict"
)

// farForecast returns the forecast of a day in steps of 15 minutes for a known demand.
func farForecast(now time.Time, demand func(time.Time) float64) predict.Forecast {
	const step = 15 * time.Minute
	f := predict.Forecast{Step: step, Method: "test", Observed: 4000, Ready: true}
	for h := range 96 {
		v := demand(now.Add(time.Duration(h)*step + step/2))
		q := predict.Quantiles{v, 1.02 * v, 1.04 * v, 1.06 * v, 1.1 * v}
		f.Steps = append(f.Steps, q)
		for i := range q {
			f.Peak[i] = max(f.Peak[i], q[i])
		}
	}
	return f
}

func TestFarForecastCoversADayBesideANewVM(t *testing.T) {
	old, arrived := testVM("old", 1024, demandShape{level: 1}), testVM("arrived", 1024, demandShape{level: 1})
	old.Far.CPU = farForecast(time.Now(), steady(1))
	arrived.CPU.Ready, arrived.Measured = false, false

	for _, vms := range [][]VM{{old, arrived}, {arrived, old}} {
		h := testHost("h", 16, 1<<16)
		h.VMs = vms

		if f := HostFarForecast(*h); f.Step*time.Duration(len(f.Steps)) != 24*time.Hour {
			t.Errorf("with %s first, it has %d steps of %s", vms[0].Name, len(f.Steps), f.Step)
		}
	}
}

// nightly is 0.5 cores, and 6 from 03:00 to 04:00.
func nightly(at time.Time) float64 {
	if at.Hour() == 3 {
		return 6
	}
	return 0.5
}

// newNight returns a world at 20:00 on which web and batch share a host of 8 cores. They
// need 10 cores from 03:00 to 04:00.
func newNight(policy func(*Policy)) *night {
	w := newWorld()
	w.policy = DefaultPolicy()
	w.policy.Mode = ModeAuto
	if policy != nil {
		policy(&w.policy)
	}
	w.now = time.Date(2026, 9, 1, 20, 0, 0, 0, time.UTC)
	for _, id := range []HostID{"a", "b", "c"} {
		w.hosts[id] = testHost(id, 8, 65536)
	}
	return &night{world: w, demand: map[VMID]func(time.Time) float64{}}
}

type night struct {
	*world
	demand map[VMID]func(time.Time) float64
}

func (n *night) add(host HostID, id VMID, demand func(time.Time) float64) {
	vm := testVM(id, 4096, demandShape{})
	vm.VCPUs = 8
	n.hosts[host].VMs = append(n.hosts[host].VMs, vm)
	n.demand[id] = demand
}

func steady(v float64) func(time.Time) float64 { return func(time.Time) float64 { return v } }

// plan forecasts all VMs and lets a host decide.
func (n *night) plan(id HostID) Decision {
	n.forecast()
	return n.round(id)
}

func (n *night) forecast() {
	for _, h := range n.hosts {
		for i := range h.VMs {
			vm := &h.VMs[i]
			level := n.demand[vm.ID](n.now)
			vm.CPU, vm.NowCPU = demandShape{level: level, spread: 0.01 * level}.forecast(), Cores(level)
			vm.Far.CPU = farForecast(n.now, n.demand[vm.ID])
		}
	}
}

// runUntil plans every ten minutes and returns the moves.
func (n *night) runUntil(t *testing.T, end time.Time) []Decision {
	t.Helper()
	var migrations []Decision
	for ; n.now.Before(end); n.now = n.now.Add(10 * time.Minute) {
		for _, id := range n.ids() {
			if d := n.plan(id); d.Action == ActionMove && d.To != "" {
				migrations = append(migrations, d)
				n.apply(d)
			}
		}
	}
	return migrations
}

func TestNightlyJobIsForeseen(t *testing.T) {
	n := newNight(nil)
	n.add("a", "web", steady(4))
	n.add("a", "batch", nightly)
	n.add("b", "mail", steady(1))
	d := n.plan("a")
	contention := time.Date(2026, 9, 2, 3, 0, 0, 0, time.UTC)
	if d.Action != ActionMove || d.To == "" || !d.Foreseen || !d.At.Add(d.ContentionAt).Equal(contention) {
		t.Fatalf("want a migration at 20:00, because of contention at 03:00:\n%s", explain(d))
	}
	n.apply(d)
	if more := n.runUntil(t, contention.Add(2*time.Hour)); len(more) > 0 {
		t.Errorf("%d more migrations: %v", len(more), more)
	}
}

// The far forecast counts little seven hours ahead. That must not make a foreseen overload a trifle.
func TestSlightNightlyOverloadIsPreventedBeforeQuietHours(t *testing.T) {
	n := newNight(func(p *Policy) {
		p.Quiet = []QuietHours{{Days: [7]bool{true, true, true, true, true, true, true}, From: 21 * 60, To: 6 * 60}}
	})
	n.add("a", "web", steady(2.5))
	n.add("a", "batch", nightly)
	if migrations := n.runUntil(t, n.now.Add(time.Hour)); len(migrations) != 1 {
		t.Errorf("%d migrations before a night with 8.5 of 8 cores, want 1:\n%s", len(migrations), explain(n.last))
	}
}

func TestDistantContentionWithoutDestinationIsNotStuck(t *testing.T) {
	n := newNight(nil)
	n.add("a", "web", steady(4))
	n.add("a", "batch", nightly)
	n.add("b", "mail", steady(7.5))
	n.add("c", "db", steady(7.5))
	if d := n.plan("a"); d.Action != ActionStay {
		t.Errorf("seven hours ahead:\n%s", explain(d))
	}
	n.now = n.now.Add(6*time.Hour + 45*time.Minute)
	if d := n.plan("a"); d.Action != ActionStuck {
		t.Errorf("15 minutes ahead:\n%s", explain(d))
	}
}

// The destination has a nightly job of its own: it has room now, and none at 03:00.
func TestNoMigrationToHostThatFillsUpLater(t *testing.T) {
	n := newNight(nil)
	n.add("a", "web", steady(4))
	n.add("a", "batch", nightly)
	n.add("b", "backup", nightly)
	n.add("c", "mail", steady(1))
	for _, d := range n.runUntil(t, time.Date(2026, 9, 2, 5, 0, 0, 0, time.UTC)) {
		if d.To == "b" {
			t.Errorf("moved to the host that is full at 03:00:\n%s", explain(d))
		}
	}
}

// The host is overloaded now, which its history did not tell. Of the others, b has most
// room now, but not at 03:00.
func TestMoveNowRespectsTheNextDay(t *testing.T) {
	n := newNight(nil)
	n.add("a", "web", steady(4))
	n.add("a", "db", steady(5))
	n.add("b", "backup", nightly)
	n.add("c", "mail", steady(1))
	for range 20 {
		n.forecast()
		n.findVM("db").Far.CPU = farForecast(n.now, steady(1))
		if d := n.round("a"); d.To != "" {
			if d.Foreseen || d.To != "c" {
				t.Errorf("moved to %s, want c, by the forecast of the next minutes:\n%s", d.To, explain(d))
			}
			return
		}
		n.now = n.now.Add(10 * time.Second)
	}
	t.Error("no move in 20 rounds of overload")
}

func TestShortageOfDisksIsForeseen(t *testing.T) {
	n := newNight(nil)
	n.now = n.now.Add(6*time.Hour + 45*time.Minute) // a gain for traffic must be large, so it has to be near
	n.add("a", "web", steady(4))
	n.add("a", "batch", nightly)
	n.add("b", "mail", steady(1))
	n.forecast()
	for _, h := range n.hosts {
		h.TrafficLimits.Disk = 6.5
		for i := range h.VMs { // what was said of cores holds for the disks
			vm := &h.VMs[i]
			vm.Disk, vm.Far.Disk = vm.CPU, vm.Far.CPU
			vm.Far.CPU = farForecast(n.now, steady(1))
		}
	}
	if d := n.round("a"); d.Action != ActionMove || !d.Foreseen || d.Resource != "disk" {
		t.Errorf("want a migration before the disks are short:\n%s", explain(d))
	}
}

// For minutes after a burst, the near forecast of its VM has a wide spread. That says nothing
// of the next day.
func TestNoMigrationByTheSpreadAfterABurst(t *testing.T) {
	n := newNight(nil)
	n.add("a", "web", steady(0.5))
	n.add("a", "db", steady(5))
	n.add("b", "mail", steady(1))
	n.forecast()
	n.findVM("web").CPU = demandShape{level: 0.5, spread: 3}.forecast()
	if d := n.round("a"); d.Action != ActionStay {
		t.Errorf("a migration because of a burst that is over:\n%s", explain(d))
	}
}

// A slot is not promised if the host's own VMs will need it later in the day.
func TestSlotsLeaveCapacityForTheNight(t *testing.T) {
	n := newNight(nil)
	n.add("a", "batch", nightly)
	n.forecast()
	free := func() (int, time.Duration) {
		s := Slots(*n.hosts["a"], []SlotClass{{Name: "medium", VCPU: 2, Memory: 1024}}, 0.95, n.now)[0]
		return s.Free, s.Until.Sub(n.now)
	}
	if got, lasts := free(); got != 0 || lasts != 24*time.Hour {
		t.Errorf("%d slots of 2 cores for %v beside a job that needs 6 of 8 cores at night, want 0 for a day", got, lasts)
	}
	n.findVM("batch").Far = FarForecasts{}
	if got, _ := free(); got != 3 {
		t.Errorf("control: %d slots without the forecast of the night, want 3", got)
	}
}

// Three moves of ten minutes each must all begin before quiet hours do, at 22:00.
func TestAllForeseenMigrationsBeginBeforeQuietHours(t *testing.T) {
	n := newNight(func(p *Policy) {
		p.Bandwidth = 0.9 * 125e6
		p.Quiet = []QuietHours{{Days: [7]bool{true, true, true, true, true, true, true}, From: 22 * 60, To: 6 * 60}}
	})
	n.hosts["d"] = testHost("d", 8, 0)
	for _, h := range n.hosts {
		h.Capacity.Memory = 1536 << 10
	}
	for i := range 4 { // each needs 6 of the 8 cores at 03:00
		n.add("a", VMID(fmt.Sprint("batch", i)), nightly)
		n.hosts["a"].VMs[i].Memory = 64 << 10
	}
	for end := n.now.Add(150 * time.Minute); n.now.Before(end); n.now = n.now.Add(time.Minute) {
		if d := n.plan("a"); d.Action == ActionMove && d.To != "" {
			n.apply(d)
			n.now = n.now.Add(d.Evaluation.Cost.CopyTime)
		}
	}
	if left := len(n.hosts["a"].VMs); left != 1 {
		t.Errorf("%d VMs are left for the night, want 1", left)
	}
}
