package sites

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

func TestStoppedHostIsNamedUntilItSaysFarewell(t *testing.T) {
	hosts := []HostSpec{newHost("hv1", newVM("web", 16, 0.2)), newHost("hv2", newVM("mail", 16, 0.2)), newHost("hv3", newVM("db3", 60, 0.2))}
	runHosts(t, "auto", hosts, func(s *Site, hv []*Host) {
		hv[2].StopAgent()
		hv[2].ForgetInGossip()
		hv[0].StopAgent()
		hv[0].StartAgent()
		s.WarmUp()
		if c := Ask[api.Capacity](hv[0], "GET /capacity", nil); c.Fits || len(c.Silent) != 1 || c.Silent[0].Host != "hv3" {
			s.T.Errorf("capacity says %q with the silent hosts %v", c.Summary(), c.Silent)
		}
		if p := Ask[api.Placements](hv[0], "POST /place", api.PlaceRequest{Name: "db3", VCPUs: 2, MemoryMiB: 4 * gib}); len(p.Silent) != 1 {
			s.T.Errorf("db3 is to be started on %s without a warning", p.VMs[0].Best.Host)
		}
		if _, err := Try[api.Placements](hv[0], "GET /place?name=db3&vcpus=2&memory_mib=4096&all_hosts=true", nil); err == nil {
			s.T.Error("db3 gets a second host although all were to answer")
		}
		hv[2].StartAgent()
		time.Sleep(time.Second)
		Ask[api.Farewell](hv[2], "POST /farewell", nil)
		hv[2].StopAgent()
		s.WarmUp()
		if c := Ask[api.Capacity](hv[0], "GET /capacity", nil); !c.Fits {
			s.T.Errorf("after its farewell capacity says %q with the silent hosts %v", c.Summary(), c.Silent)
		}
	})
}

func TestAnswersKnowWhatAHostCannotRun(t *testing.T) {
	db, older := newVM("db", 8, 1), newHost("older")
	db.NeedsNewCPU, older.IsOld = true, true
	runHosts(t, "auto", []HostSpec{newHost("newer", db), older}, func(s *Site, hv []*Host) {
		if l := findLoss(Ask[api.Capacity](hv[1], "GET /capacity", nil), "newer"); l.Fits || !strings.Contains(l.Homeless[0].Reason, "avx512f") {
			s.T.Errorf("capacity says %s", formatJSON(l))
		}
		xml := `<domain type="kvm"><name>db2</name><vcpu>4</vcpu><memory unit="GiB">8</memory><os><type arch="x86_64">hvm</type></os>` + newCPU + `</domain>`
		if best := Ask[api.Placements](hv[0], "POST /place", api.PlaceRequest{XML: xml}).VMs[0].Best; best.Host != "newer" {
			s.T.Errorf("db2 is to be started on %s, which cannot run it", best.Host)
		}
	})
}

func TestBoundVMsLeaveCapacityForMore(t *testing.T) {
	var hosts []HostSpec
	for _, name := range []string{"hv1", "hv2", "hv3"} {
		hosts = append(hosts, newHost(name, newVM("etcd-"+name, 2, 0.2).apart("group:etcd"), newVM("dongle-"+name, 1, 0.1).pinned()))
	}
	runHosts(t, "auto", hosts, func(s *Site, hv []*Host) {
		if c := Ask[api.Capacity](hv[0], "GET /capacity", nil); c.Fits || c.More[0].WithoutHost < 100 || !strings.Contains(c.Explain()[0], "etcd-hv2") {
			s.T.Errorf("capacity says %s", formatJSON(c))
		}
	})
}

func TestPlaceSparesAHostWhoseMemoryIsNearlyFull(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		small := s.AddHost(HostSpec{Name: "small", Cores: 32, GiB: 256, VMs: []VMSpec{newVM("a", 192, 1.2)}})
		s.AddHost(HostSpec{Name: "large", Cores: 32, GiB: 768, VMs: []VMSpec{newVM("b", 64, 2.4)}})
		s.WarmUp()
		for _, p := range Ask[api.Placements](small, "POST /place", api.PlaceRequest{Name: "new", VCPUs: 2, MemoryMiB: 16 * gib, Count: 4}).VMs {
			if p.Best.Host != "large" {
				s.T.Errorf("%s goes to %s: %s", p.Name, p.Best.Host, p.Best.Reason)
			}
		}
	})
}

func TestShutOffVMIsNotDefinedTwice(t *testing.T) {
	off := newVM("files", 8, 1)
	off.IsOff = true
	runHosts(t, "advise", []HostSpec{newHost("hv1", newVM("web", 32, 4), off), newHost("hv2")}, func(s *Site, hv []*Host) {
		request := api.PlaceRequest{Name: "files", VCPUs: 2, MemoryMiB: 8 * gib}
		if best := Ask[api.Placements](hv[1], "POST /place", request).VMs[0].Best; best.Host != "hv1" {
			s.T.Errorf("files is defined on hv1, and is to start on %s", best.Host)
		}
		if p := hv[0].AskDryRun(""); !p.Fits || p.Others == nil || len(p.Others.ShutOff) != 1 {
			s.T.Errorf("the dry run says %s", formatJSON(p))
		}
	})
}

func TestRulesNameZones(t *testing.T) {
	hosts := []HostSpec{
		newHost("a1", newVM("etcd1", 4, 0.2).apart("zones:etcd"), newVM("ledger", 4, 0.2).on("a1", "zone:b")).inZone("a"),
		newHost("b1", newVM("etcd2", 4, 0.2).apart("zones:etcd")).inZone("b"), newHost("b2").inZone("b"),
		newHost("c1", newVM("busy", 32, 6)).inZone("c"),
	}
	runHosts(t, "auto", hosts, func(s *Site, hv []*Host) {
		if _, err := Try[api.MigrateReply](hv[0], "POST /vms/etcd1/migrate", api.MigrateRequest{To: "b2"}); err == nil ||
			!strings.Contains(err.Error(), "must not share a zone with etcd2") {
			s.T.Errorf("a move into the zone of etcd2: %v", err)
		}
		if hv[0].Drain(api.DrainRequest{}); s.Where("etcd1") != "c1" || s.Where("ledger")[0] != 'b' {
			s.T.Errorf("after the drain: %s", s.DescribeLayout())
		}
	})
}

func TestAntiAffineVMsDoNotEnterAZoneTogether(t *testing.T) {
	hosts := []HostSpec{newHost("a1", newVM("etcd1", 4, 0.2).apart("zones:etcd")).inZone("a"),
		newHost("b1", newVM("etcd2", 4, 0.2).apart("zones:etcd")).inZone("b"), newHost("c1").inZone("c"), newHost("c2").inZone("c")}
	runHosts(t, "advise", hosts, func(s *Site, hv []*Host) {
		errs := make(chan error)
		for i, vm := range []string{"etcd1", "etcd2"} {
			go func() {
				_, err := Try[api.MigrateReply](hv[i], "POST /vms/"+vm+"/migrate", api.MigrateRequest{To: hv[i+2].Name})
				errs <- err
			}()
		}
		if first, second := <-errs, <-errs; first == nil && second == nil {
			s.T.Error("both were let into zone c")
		}
	})
}

func TestAntiAffineVMsInOneZoneAreSeparated(t *testing.T) {
	hosts := []HostSpec{newHost("a1", newVM("etcd1", 4, 0.2).apart("zones:etcd")).inZone("a"),
		newHost("a2", newVM("etcd2", 4, 0.2).apart("zones:etcd")).inZone("a"), newHost("a3").inZone("a"), newHost("b1", newVM("busy", 32, 6)).inZone("b")}
	runHosts(t, "auto", hosts, func(s *Site, hv []*Host) {
		if s.WarmUp(); s.Where("etcd2") != "b1" || len(s.ListMigrations()) != 1 {
			s.T.Errorf("after %d moves: %s", len(s.ListMigrations()), s.DescribeLayout())
		}
		for _, r := range Ask[api.RuleReport](hv[0], "GET /cluster/rules", nil).Rules {
			if r.State != api.RuleHolds {
				s.T.Errorf("rules says %s", formatJSON(r))
			}
		}
	})
}

// TestVMThatHasLeftIsNoReasonToMoveAnother has a round between the end of a move and the next list of the VMs. Each
// size gives the copy another end.
func TestVMThatHasLeftIsNoReasonToMoveAnother(t *testing.T) {
	for _, size := range []float64{4, 8, 10} {
		full := newHost("hv1", newVM("a", size, 6), newVM("b", size, 6), newVM("c", size, 6))
		full.ListTime = 4 * time.Second
		runHosts(t, "auto", []HostSpec{full, newHost("hv2"), newHost("hv3")}, func(s *Site, _ []*Host) {
			if s.AwaitRest(2*time.Minute, patience); len(s.ListSuccessfulMigrations()) != 1 {
				s.T.Errorf("VMs of %g GiB end as %s", size, s.DescribeLayout())
			}
		})
	}
}
