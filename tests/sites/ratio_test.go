package sites

import (
	"testing"
	"time"

	"headroom/agent/api"
)

func (s *Site) migrateWithConsent(vm string, to *Host) {
	s.T.Helper()
	request := api.MigrateRequest{To: to.Name}
	request.Overcommit = true
	Ask[api.MigrateReply](s.FindHost(s.Where(vm)), "POST /vms/"+vm+"/migrate", request)

	if !s.Await(5*time.Minute, func() bool { return s.Where(vm) == to.Name }) {
		s.T.Fatalf("%s has not reached %s", vm, to.Name)
	}
	s.Pass(time.Minute)
}

// The operator never has more than 56 of 64 GiB on hv2. Only headroom takes it beyond that.
func TestRestartOfAGuestDoesNotRaiseTheOperatorsRatio(t *testing.T) {
	sets := []guestSet{{count: 1, size: 8, peak: 1}, {count: 7, size: 8, peak: 1}, {count: 2, size: 8, peak: 1}}
	runGuestSets(t, "advise", 0, sets, func(p *memoryPlay) {
		refilled := p.Hosts[1]
		newGuests := []MemoryGuest{{Name: "new0", GiB: 8, PeakGiB: 1}, {Name: "new1", GiB: 8, PeakGiB: 1}}

		p.migrateWithConsent("hv2-0", p.Hosts[0])
		p.migrateWithConsent("hv2-1", p.Hosts[0])
		for _, guest := range newGuests {
			p.startGuest(refilled, guest, idleDemand)
		}
		p.Pass(2 * time.Minute)
		p.migrateWithConsent("hv3-0", refilled)
		p.migrateWithConsent("hv3-1", refilled)
		expectOperatorGiB(t, p, "before the restarts", 8, 56, 16)

		for _, guest := range newGuests {
			p.DestroyVM(guest.Name)
			p.Pass(time.Minute)
			p.startGuest(refilled, guest, idleDemand)
			p.Pass(time.Minute)
			expectOperatorGiB(t, p, "after a restart of "+guest.Name, 8, 56, 16)
		}
	})
}

func TestReturnRefillsAHostUpToTheOperatorsRatio(t *testing.T) {
	for name, c := range map[string]struct {
		hasVisitor bool
		want       int
	}{
		"as it was":        {want: 9},
		"beside a visitor": {hasVisitor: true, want: 8},
	} {
		t.Run(name, func(t *testing.T) {
			sets := []guestSet{{count: 1, size: 8, peak: 1}, {count: 9, size: 8, peak: 1}, {count: 1, size: 8, peak: 1}}
			runGuestSets(t, "advise", 0, sets, func(p *memoryPlay) {
				home := p.Hosts[1]
				if !home.Drain(api.DrainRequest{Force: true}).Done() {
					t.Fatalf("VMs stay: %s", p.DescribeLayout())
				}

				visitors := 0
				if c.hasVisitor {
					Ask[api.Drain](home, "DELETE /drain", nil)
					p.Pass(time.Minute)
					p.migrateWithConsent("hv3-0", home)
					visitors = 1
				}
				home.BringBack()

				if got := len(home.ListVMs()) - visitors; got != c.want {
					t.Errorf("%d guests have returned, want %d: %s", got, c.want, p.DescribeLayout())
				}
			})
		})
	}
}
