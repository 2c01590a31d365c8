package capacity_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity/capacitytest"
	"headroom/planner"
)

func TestUnreachableHostIsNoCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hv := capacitytest.Start(t, []planner.VM{capacitytest.NewVM("db", 40)}, []planner.VM{capacitytest.NewVM("mail", 40)}, nil)
		for _, isDown := range []bool{false, true} {
			hv[2].Mesh.SetCutOff(isDown)
			answer, err := hv[0].Capacity(t.Context(), api.CapacityQuery{})
			if err != nil || answer.Hosts[0].Fits == isDown {
				t.Errorf("hv3 is down: %t; answer %+v, error %v", isDown, answer, err)
			}
		}
	})
}

func TestFailoverCheckRefusesOnlyWhatCostsNPlus1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hv := capacitytest.Start(t, []planner.VM{capacitytest.NewVM("small", 4), capacitytest.NewVM("db", 24), capacitytest.NewVM("mail", 24)},
			[]planner.VM{capacitytest.NewVM("large", 48)}, nil)
		check := hv[0].NewFailoverCheck(t.Context(), []planner.HostID{"hv3"})
		if refusals := check([]planner.VMID{"small"}, "hv3"); len(refusals) > 0 {
			t.Errorf("small is refused: %v", refusals)
		}
		refusals := check([]planner.VMID{"db"}, "hv3")
		if len(refusals) != 1 || refusals[0].Kind != planner.RefuseFailover || !strings.Contains(refusals[0].Text, "hv2") {
			t.Errorf("db takes the only place of large, and gets the refusals %v", refusals)
		}
	})
}

// checkMigration runs the N+1 check of one planning round.
func checkMigration(t *testing.T, source *capacitytest.Host, vm planner.VMID, to planner.HostID) []planner.Refusal {
	return source.NewFailoverCheck(t.Context(), []planner.HostID{to})([]planner.VMID{vm}, to)
}

func TestVMsOfADegradedHostStillCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hv := capacitytest.Start(t, []planner.VM{capacitytest.NewVM("small", 4), capacitytest.NewVM("db", 24), capacitytest.NewVM("mail", 24)},
			[]planner.VM{capacitytest.NewVM("large", 48)}, nil)
		hv[1].IsDegraded.Store(true)
		if refusals := checkMigration(t, hv[0], "small", "hv3"); len(refusals) > 0 {
			t.Errorf("small is refused: %v", refusals)
		}
		if refusals := checkMigration(t, hv[0], "db", "hv3"); len(refusals) != 1 || !strings.Contains(refusals[0].Text, "hv2") {
			t.Errorf("db takes the only place of large, and gets the refusals %v", refusals)
		}
	})
}

func TestHostWithoutAReportOnlyDelaysMigrations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hv := capacitytest.Start(t, []planner.VM{capacitytest.NewVM("db", 4)}, nil, nil)
		hv[1].IsDegraded.Store(true)
		if refusals := checkMigration(t, hv[0], "db", "hv3"); len(refusals) != 1 || !strings.Contains(refusals[0].Text, "hv2") {
			t.Errorf("at first the refusals are %v", refusals)
		}
		time.Sleep(3 * time.Minute)
		if refusals := checkMigration(t, hv[0], "db", "hv3"); len(refusals) > 0 {
			t.Errorf("later the refusals are %v", refusals)
		}
	})
}

func TestLargeClusterReusesOnlyTheCheckOfUnchangedAdvice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		advised := capacitytest.NewVM("advised", 4)
		advised.Policy.Mode = planner.ModeAdvise
		vms := make([][]planner.VM, 16)
		vms[0] = []planner.VM{advised, capacitytest.NewVM("automatic", 4)}
		hv := capacitytest.Start(t, vms...)
		expectReports := func(vm planner.VMID, want int) {
			t.Helper()
			checkMigration(t, hv[0], vm, "hv2")
			if got := hv[0].Network.TakeCalls()["sheet"]; got != want {
				t.Errorf("the check of %s fetches %d reports, want %d", vm, got, want)
			}
		}
		expectReports("advised", 15)
		expectReports("advised", 0)
		expectReports("automatic", 15)
		expectReports("automatic", 15)
		hv[15].Mesh.Fail()
		expectReports("advised", 14)
	})
}

func TestIdleSurveyOfALargeClusterAsksFewHosts(t *testing.T) {
	const size = 14
	synctest.Test(t, func(t *testing.T) {
		var vms [][]planner.VM
		for i := range size {
			vms = append(vms, []planner.VM{capacitytest.NewVM(fmt.Sprint("vm", i), 8)})
		}
		vms[0][0].Memory = 60 << 10
		vms[1][0].Policy.Pin = planner.PinHere
		hv := capacitytest.Start(t, vms...)
		time.Sleep(30 * time.Second) // the first survey
		hv[0].Network.TakeCalls()
		time.Sleep(time.Minute) // the second, with new examples from 8 hosts
		if calls := hv[0].Network.TakeCalls()["sheet"]; calls == 0 || calls > size*16 {
			t.Errorf("%d hosts have fetched %d reports", size, calls)
		}
		for i, want := range [][2]int{{1, 0}, {0, 1}, {0, 0}} {
			if got, isKnown := hv[i].CountUnprotected(); !isKnown || [2]int{got.Short, got.Tied} != want {
				t.Errorf("%s counts %+v, want %v", hv[i].Name, got, want)
			}
		}
	})
}

func TestFirstSurveyReportsNoShortageFromAssumedDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unmeasured := planner.VM{ID: "db", Name: "db", VCPUs: 256, Memory: 1024}
		hv := capacitytest.Start(t, []planner.VM{unmeasured}, nil)
		time.Sleep(30 * time.Second)
		if got, isKnown := hv[0].CountUnprotected(); isKnown {
			t.Errorf("the first survey counts %+v", got)
		}
		time.Sleep(15 * time.Minute)
		if got, _ := hv[0].CountUnprotected(); got.Short != 1 {
			t.Errorf("a later survey counts %+v, want the VM that is still not measured", got)
		}
	})
}
