package main

import (
	"encoding/json"
	"testing"

	"headroom/tests/machines"
)

func TestSummaryOfSeveralRuns(t *testing.T) {
	var all []result
	for _, s := range []float64{9, 7, 8} {
		all = append(all, result{Part: "install", Release: machines.Bookworm, Figures: map[string]float64{"s": s}})
	}
	all = append(all,
		result{Part: "install", Release: machines.Trixie, Figures: map[string]float64{"s": 5}},
		result{Part: "migrations", Release: machines.Bookworm, Figures: map[string]float64{"moved": 1, "alarms": 0, "double": 0, "lost": 0}},
		result{Part: "migrations", Release: machines.Bookworm, Figures: map[string]float64{"moved": 0, "alarms": 2, "double": 0, "lost": 0}},
		result{Part: "migrations", Release: machines.BookwormXen, Variant: byHeadroom, Figures: map[string]float64{"moved": 1, "downtime_ms": 3}},
		result{Part: "migrations", Release: machines.BookwormXen, Variant: byVirsh, Figures: map[string]float64{"moved": 1, "downtime_ms": 2, "double": 1}},
		result{Part: "faults", Release: machines.BookwormXen, Figures: map[string]float64{"attempts": 1, "double": 0, "lost": 1, "leaked": 2}})
	got, err := json.Marshal(summarizeResults(all))
	if err != nil {
		t.Fatal(err)
	}
	const want = `{"steal_error_percent":null,"install_to_status_s":8,"kvm_migrations":1,"kvm_alarms":2,"kvm_double_runs":0,"kvm_lost_vms":0,` +
		`"migrations":1,"faults":1,"double_runs":0,"lost_vms":1,"leaked_leases":2,"alarms":null,` +
		`"wait_error_percent":null,"sampler_us_per_vm":null,"blackout_ratio":1.5,"encrypted_blackout_ratio":null}`
	if string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
