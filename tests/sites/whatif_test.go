package sites

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

// addEqualHosts adds hosts of 16 cores and 65 GiB. Each has so many VMs like one.
func (s *Site) addEqualHosts(like VMSpec, counts ...int) {
	var hosts []HostSpec

	for i, count := range counts {
		h := HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 16, GiB: 65}

		for k := range count {
			like.Name = fmt.Sprint(h.Name, "-vm", k)
			h.VMs = append(h.VMs, like)
		}

		hosts = append(hosts, h)
	}

	s.addHosts(hosts)
}

func TestWhatIfSetsTiedGuestsAsideAndJudgesTheRest(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		s.addEqualHosts(VMSpec{VCPUs: 2, GiB: 8, Cores: 1}, 2, 2, 2)
		s.Hosts[2].AddVM(VMSpec{Name: "tied", VCPUs: 1, GiB: 1, Cores: 0.1, IsPinned: true})
		s.WarmUp()

		c := s.Hosts[0].askWhatIf(api.Scenario{Without: []string{"hv3"}})
		text := readOverview(c)

		for _, want := range []string{"N+1 holds except for 1 VM", "All figures leave out tied", "Growth that fits with N+1"} {
			if !strings.Contains(text, want) || c.Fits || c.Verdict.IsOK() {
				t.Errorf("%q is missing, or N+1 is called OK:\n%s", want, text)
			}
		}
	})
}

func TestWhatIfNamesItsMigrationsFromTheirTrueHosts(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		s.addEqualHosts(VMSpec{VCPUs: 8, GiB: 4, Cores: 3}, 4, 1, 1, 1)
		s.WarmUp()

		for _, growth := range []float64{45, 55, 70} {
			c := s.Hosts[0].askWhatIf(api.Scenario{GrowthPercent: growth})
			if growth == 45 && !strings.Contains(readOverview(c), "migrating hv1-vm") {
				t.Errorf("hv1 would need 17 of 16 cores:\n%s", readOverview(c))
			}

			moves := c.Assumed
			if c.Remedy != nil {
				moves = slices.Concat(moves, c.Remedy.Migrations)
			}

			for _, m := range moves {
				if !strings.HasPrefix(m.VMs[0].Name, m.From.Name+"-") {
					t.Errorf("with %v %% growth, %s leaves %s", growth, m.VMs[0].Name, m.From.Name)
				}
			}
		}
	})
}

func TestNoPurchaseIsAdvisedWhileACordonedHostWouldDo(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		s.addEqualHosts(VMSpec{VCPUs: 2, GiB: 16, Cores: 1}, 3, 3, 0)
		s.WarmUp()
		Ask[api.Cordon](s.Hosts[2], "PUT /cordon", api.CordonRequest{Reason: "new firmware"})

		text := readOverview(Ask[api.Capacity](s.Hosts[2], "GET /capacity", nil))
		if !strings.Contains(text, "To restore N+1, uncordon hv3.") || strings.Contains(text, "host like") {
			t.Errorf("hv3 is empty:\n%s", text)
		}

		cordoned := Ask[api.Capacity](s.Hosts[2], "GET /capacity/what-if?growth_percent=300", nil)

		Ask[api.Cordon](s.Hosts[2], "DELETE /cordon", nil)

		if c := Ask[api.Capacity](s.Hosts[2], "GET /capacity", nil); !c.Fits {
			t.Errorf("after the remedy: %s", c.Summary())
		}

		open := Ask[api.Capacity](s.Hosts[2], "GET /capacity/what-if?growth_percent=300", nil)
		if got := cordoned.DescribeRemedy(); !strings.Contains(got, "uncordon hv3 and add") ||
			cordoned.Remedy.Purchase.Hosts != open.Remedy.Purchase.Hosts {
			t.Errorf("beside growth, the remedy is %q, and without the cordon %q", got, open.DescribeRemedy())
		}
	})
}

func TestLaterReservationIsShownFromItsStart(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		s.addEqualHosts(VMSpec{VCPUs: 2, GiB: 8, Cores: 1}, 1, 1)
		s.WarmUp()

		from := time.Now().AddDate(0, 0, 21)
		request := api.ReserveRequest{Name: "sale", MemoryMiB: 32 << 10, From: &from, Until: from.Add(time.Hour)}
		Ask[api.Reservation](s.Hosts[0], "POST /reservations", request)

		c := Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil)
		memory, notes := c.Hosts[0].Memory, strings.Join(c.Notes, " ")

		isLater := memory.AllocatedMiB == 8<<10 && memory.ReservedLaterMiB == 32<<10
		if !isLater || !strings.Contains(notes, "sale (from "+from.UTC().Format(time.DateOnly)) {
			t.Errorf("hv1 has %s. %s", memory.DescribeShares(), notes)
		}
	})
}
