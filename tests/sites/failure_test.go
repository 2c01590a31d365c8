package sites

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

// addFailureHosts adds hv1 with shop, hv2 with mail, and an empty hv3.
func (s *Site) addFailureHosts() (hv1, hv2 *Host) {
	shop := VMSpec{Name: "shop", VCPUs: 2, GiB: 32, Cores: 0.5}
	mail := VMSpec{Name: "mail", VCPUs: 2, GiB: 8, Cores: 0.5}

	hv1 = s.AddHost(HostSpec{Name: "hv1", Cores: 16, GiB: 128, VMs: []VMSpec{shop}})
	hv2 = s.AddHost(HostSpec{Name: "hv2", Cores: 16, GiB: 128, VMs: []VMSpec{mail}})
	s.AddHost(HostSpec{Name: "hv3", Cores: 16, GiB: 128})
	s.WarmUp()

	return hv1, hv2
}

// crashAgent gives the agent no chance to write to its journal.
func (h *Host) crashAgent() {
	h.node.SetCutOff(true)
	h.journal.Fail(errors.New("the process has ended"))
	h.KillAgent()
	h.journal.Fail(nil)
}

func (h *Host) rebootWithoutGuests() {
	h.shutDownVMs("")
	h.machine.change(func() { h.machine.boots++ })
}

func TestFailureNamesTheGuestThatArrivedLast(t *testing.T) {
	for name, c := range map[string]struct {
		failsAfter time.Duration
		hasFate    bool
	}{
		"at once":     {},
		"a bit after": {failsAfter: 2 * time.Minute, hasFate: true},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, "advise", func(s *Site) {
				source, failed := s.addFailureHosts()
				source.sendByHand("shop", failed)
				time.Sleep(c.failsAfter)
				failed.crashAgent()
				time.Sleep(4 * time.Minute)

				plan, err := source.NewOperatorClient().
					StatePoweredOff(s.T.Context(), api.PowerOffStatement{Host: "hv2"})
				isShop := func(g api.GuestFate) bool { return g.Name == "shop" && (g.Fate != "" || !c.hasFate) }

				if !slices.ContainsFunc(plan.Failure.Guests, isShop) {
					s.T.Errorf(
						"shop is on %s, but the failure has %s: %v",
						s.Where("shop"),
						formatJSON(plan.Failure),
						err,
					)
				}
			})
		})
	}
}

func TestFailureOmitsAGuestThatNeverArrived(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		source, failed := s.addFailureHosts()
		Ask[api.MigrateReply](source, "POST /vms/shop/migrate", api.MigrateRequest{To: "hv2"})
		time.Sleep(20 * time.Second)
		s.World.SetDown("hv2", true)
		failed.crashAgent()
		time.Sleep(4 * time.Minute)

		plan, err := source.NewOperatorClient().StatePoweredOff(s.T.Context(), api.PowerOffStatement{Host: "hv2"})
		if guests := plan.Failure.Guests; s.Where("shop") != "hv1" || len(guests) != 1 || guests[0].Name != "mail" {
			s.T.Errorf("shop is on %s, and the failure has %s: %v", s.Where("shop"), formatJSON(guests), err)
		}
	})
}

func (h *Host) reportsLeftOff(guest string) bool {
	return slices.ContainsFunc(Ask[api.Health](h, "GET /health", nil).Problems, func(p api.HealthProblem) bool {
		return p.Code == "guests_left_off" && strings.HasSuffix(p.Text, ": "+guest)
	})
}

func TestGuestsLeftOffAreReportedUntilTheyRun(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		other, failed := s.addFailureHosts()
		mail := failed.ListVMs()[0]

		failed.crashAgent()
		failed.rebootWithoutGuests()
		time.Sleep(10 * time.Minute)
		failed.node.SetCutOff(false)
		failed.StartAgent()
		time.Sleep(7 * time.Minute)

		failed.StopAgent()
		failed.StartAgent()

		for range 10 {
			time.Sleep(20 * time.Second)

			if !failed.reportsLeftOff("mail") {
				s.T.Fatal("health does not name mail")
			}
		}

		other.AddVM(mail)
		time.Sleep(3 * time.Minute)

		if failed.reportsLeftOff("mail") {
			s.T.Error("health names mail, which runs on hv1")
		}
	})
}

func TestGuestsThatWereShutDownAreNotLeftOff(t *testing.T) {
	for name, interrupt := range map[string]func(*Host){
		"orderly reboot":         func(h *Host) { h.StopAgent(); h.rebootWithoutGuests() },
		"only the agent crashes": func(h *Host) { h.crashAgent(); h.shutDownVMs("mail") },
		"off before the crash": func(h *Host) {
			h.shutDownVMs("mail")
			time.Sleep(time.Minute)
			h.crashAgent()
			h.rebootWithoutGuests()
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, "advise", func(s *Site) {
				_, h := s.addFailureHosts()
				interrupt(h)
				h.node.SetCutOff(false)
				h.StartAgent()
				time.Sleep(7 * time.Minute)

				if h.reportsLeftOff("mail") {
					s.T.Error("health names mail")
				}
			})
		})
	}
}
