package sites

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/rolling"
	"headroom/tests/testutil/require"
)

// runSettling gives an operator with --no-return a site of some hosts.
func runSettling(t *testing.T, hosts []HostSpec, fn func(*Site, *RollingOperator)) {
	require.Time(t)
	Run(t, "advise", func(s *Site) {
		for _, h := range hosts {
			h.PoolGiB = 1000
			s.AddHost(h)
		}

		s.WarmUp()

		operator := s.NewRollingRig().NewOperator()
		operator.flags.Drain.NoReturn = true
		operator.flags.Drain.DeleteSource = true
		fn(s, operator)
	})
}

func TestUpdatedHostsTakeTheGuestsOfTheNextOne(t *testing.T) {
	var hosts []HostSpec
	for i := 1; i <= 4; i++ {
		first, second := newVM(fmt.Sprint("a", i), 4, 0.5), newVM(fmt.Sprint("b", i), 4, 0.5)
		hosts = append(hosts, newHost(fmt.Sprint("hv", i), first, second))
	}

	runSettling(t, hosts, func(s *Site, o *RollingOperator) {
		var plan rolling.Plan

		o.rig.Perform(func() { plan, _ = o.NewConductor().Preview(s.T.Context()) })
		with, without := plan.Comparison.WithReturns, plan.Comparison.WithoutReturns
		if with.Migrations != 16 || without.Migrations != 10 || without.TakesS >= with.TakesS {
			s.T.Errorf("the dry run compares %+v", plan.Comparison)
		}

		o.expectRun("{hv4 done}] []", 4, func(*rolling.Conductor) {})
		if count := len(s.ListMigrations()); count != 10 || len(s.Hosts[3].ListVMs()) > 0 {
			s.T.Errorf("%d migrations have led to %s", count, s.DescribeLayout())
		}

		// The guests now belong to their new hosts.
		s.Pass(time.Minute)
		layout := s.DescribeLayout()
		s.Hosts[0].Drain(api.DrainRequest{})
		s.Hosts[0].ApproveReturn()
		s.Hosts[0].BringBack()
		if s.DescribeLayout() != layout {
			s.T.Errorf("a drain and its return have changed %s to %s", layout, s.DescribeLayout())
		}
	})
}

func TestBoundGuestsReturnDespiteNoReturn(t *testing.T) {
	home := newHost("hv1",
		VMSpec{Name: "advised", Mode: "advise"},
		VMSpec{Name: "disk", HasLocalDisk: true},
		VMSpec{Name: "licensed", OnHosts: []string{"hv1", "hv2"}},
		VMSpec{Name: "app", With: "db"},
		VMSpec{Name: "db"},
		VMSpec{Name: "free"},
	)
	for i := range home.VMs {
		home.VMs[i].VCPUs, home.VMs[i].GiB, home.VMs[i].Cores = 1, 2, 0.2
	}

	runSettling(t, []HostSpec{home, newHost("hv2"), newHost("hv3")}, func(s *Site, o *RollingOperator) {
		for _, m := range s.Hosts[0].AskDryRun("no_return=true&with_disks=true").Moves {
			if isFree := m.Name == "free"; m.MayStay != isFree || (m.WhyReturns == "") != isFree {
				s.T.Errorf("the dry run says %+v", m)
			}
		}

		o.expectRun("{hv1 done}] []", 1, func(c *rolling.Conductor) { c.Hosts = []string{"hv1"} })
		if len(s.Hosts[0].ListVMs()) != 5 || s.Where("free") == "hv1" {
			s.T.Error(s.DescribeLayout())
		}
	})
}

func TestGuestReturnsThatWouldAddContention(t *testing.T) {
	busy := VMSpec{Name: "busy", VCPUs: 12, GiB: 4, Cores: 1}
	busy.Demand = func(age time.Duration) float64 { // it is calm during the maintenance
		if age < 20*time.Minute {
			return 12
		}

		return 1
	}

	other := VMSpec{Name: "other", VCPUs: 12, GiB: 4, Cores: 9.5}
	hosts := []HostSpec{
		{Name: "hv1", Cores: 32, GiB: 64, VMs: []VMSpec{busy}},
		{Name: "hv2", Cores: 18, GiB: 64, VMs: []VMSpec{other}},
	}

	runSettling(t, hosts, func(s *Site, o *RollingOperator) {
		s.Pass(time.Hour)

		m := s.Hosts[0].AskDryRun("no_return=true").Moves[0]
		if m.To != "hv2" || !strings.Contains(m.WhyReturns, "hv2") {
			s.T.Errorf("the dry run says %+v", m)
		}

		o.expectRun("{hv1 done}] []", 1, func(c *rolling.Conductor) { c.Hosts = []string{"hv1"} })
		if s.Where("busy") != "hv1" {
			s.T.Error(s.DescribeLayout())
		}
	})
}

// The small guests leave hv1 for hosts on which they take the only places for each other's large guest.
func TestGuestsReturnIfFailoverIsWorse(t *testing.T) {
	hosts := []HostSpec{
		{Name: "hv1", Cores: 16, GiB: 24, VMs: []VMSpec{newVM("small1", 8, 0.2), newVM("small2", 8, 0.2)}},
		{Name: "hv2", Cores: 16, GiB: 64, VMs: []VMSpec{newVM("large1", 30, 0.2)}},
		{Name: "hv3", Cores: 16, GiB: 64, VMs: []VMSpec{newVM("large2", 30, 0.2)}},
	}

	runSettling(t, hosts, func(s *Site, o *RollingOperator) {
		layout := s.DescribeLayout()
		if m := s.Hosts[0].AskDryRun("no_return=true").Moves; !m[0].MayStay || !m[1].MayStay {
			s.T.Errorf("the dry run says %+v", m)
		}

		o.expectRun("{hv1 done}] []", 1, func(c *rolling.Conductor) { c.Hosts = []string{"hv1"} })
		if s.DescribeLayout() != layout {
			s.T.Error(s.DescribeLayout())
		}
	})
}
