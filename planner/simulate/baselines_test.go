package simulate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// steadySite returns hosts of 16 cores and 64 GiB for a day. Each has so many VMs of 1 virtual CPU and 4 GiB,
// which need a share of it.
func steadySite(share float32, vmsOfHost ...int) Setup {
	s := Setup{Step: 300, Steps: 288, CoreMIPS: 1000}.Corrected()
	for i, count := range vmsOfHost {
		s.Hosts = append(s.Hosts, Host{ID: fmt.Sprint("h", i), PEs: 16, MIPS: 1000, Memory: 64 << 10, Bandwidth: 100, Power: &PowerML110G5})
		for range count {
			s.VMs = append(s.VMs, VM{ID: fmt.Sprint("v", len(s.VMs)), VCPUs: 1, MIPS: 1000, Memory: 4 << 10, Demand: slices.Repeat([]float32{share}, s.Steps)})
			s.Start = append(s.Start, i)
		}
	}
	return s
}

func listMigrations(t *testing.T, s Setup, policy string) (migrations []MoveSummary) {
	t.Helper()
	if _, err := Run(s, Options{Policy: policy, NoVerdicts: true, OnMove: func(m MoveSummary) { migrations = append(migrations, m) }}); err != nil {
		t.Fatal(err)
	}
	return migrations
}

func TestManagersBalanceIdleVMsByTheirMemory(t *testing.T) {
	for _, c := range []struct {
		policy     string
		vms        []int
		migrations int
		why        string
	}{
		{"imbalance", []int{12, 0}, 5, "7 and 5 have an imbalance of 17 %, 8 and 4 of 33 %"},
		{"imbalance", []int{9, 5}, 0, "the imbalance is 29 %"},
		{"imbalance-5", []int{9, 5}, 2, "7 and 7 are even"},
		{"imbalance-5", []int{8, 7}, 0, "a move gains nothing"},
		{"imbalance-5", []int{16, 16, 16, 16, 0, 0, 0, 0}, 0, "no move gains a tenth"},
		{"score", []int{12, 0}, 4, "with its whole virtual CPU a fifth VM brings the score to 18, which is the middle"},
		{"score", []int{10, 9}, 0, "the scores differ by less than a fifth"},
		{"balance-15", []int{12, 0}, 0, "it does not look at memory"},
	} {
		if migrations := listMigrations(t, steadySite(0, c.vms...), c.policy); len(migrations) != c.migrations {
			t.Errorf("%s makes %d moves for %v, want %d: %s", c.policy, len(migrations), c.vms, c.migrations, c.why)
		}
	}
}

func TestProxmoxWaitsThreeRoundsAfterEachMigration(t *testing.T) {
	migrations := listMigrations(t, steadySite(0.5, 12, 0), "imbalance")
	for i := 1; i < len(migrations); i++ {
		if pause := migrations[i].Start - migrations[i-1].End; pause < imbalanceHold || pause > 2*imbalanceCycle {
			t.Errorf("move %d begins %.0f s after the one before has ended", i, pause)
		}
	}
	if len(migrations) != 5 {
		t.Errorf("%d moves", len(migrations))
	}
}

// The busy VMs change each hour, so that there is always a reason to move.
func TestIncusLetsAVMRestForSixHours(t *testing.T) {
	s, rng := steadySite(0, 10, 10), rand.New(rand.NewPCG(1, 1))
	for v := range s.VMs {
		s.VMs[v].Memory = 256
		for hour := range 24 {
			copy(s.VMs[v].Demand[12*hour:], slices.Repeat([]float32{float32(rng.IntN(2))}, 12))
		}
	}
	arrived, again := map[int]float64{}, 0
	for _, m := range listMigrations(t, s, "score") {
		if at, ok := arrived[m.VM]; ok {
			if again++; m.Start-at < scoreCooldown {
				t.Errorf("VM %d moves again after %.0f s", m.VM, m.Start-at)
			}
		}
		arrived[m.VM] = m.End
	}
	if again == 0 {
		t.Error("no VM moved twice")
	}
}

func TestResultSaysHowBalancedTheHostsWere(t *testing.T) {
	r, err := Run(steadySite(0.5, 12, 8, 4), Options{Policy: "none"})
	if err != nil || math.Abs(r.MemoryGap-50)+math.Abs(r.CPUGap-25)+math.Abs(r.FullestMemory-75) > 1e-6 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestARunEndsOnceItHasLostTooMuch(t *testing.T) {
	s := steadySite(1, 12, 0)
	s.Hosts[0].PEs = 11 // it lacks one core
	for most, want := range map[float64]bool{3000: true, 100_000: false} {
		r, err := Run(s, Options{Policy: "none", MaxLost: most})
		if err != nil || r.HasEndedEarly != want || r.Lost() > most != want || r.Lost() > most+s.Step {
			t.Errorf("at most %.0f: lost %.0f, ended early: %v, %v", most, r.Lost(), r.HasEndedEarly, err)
		}
	}
}
