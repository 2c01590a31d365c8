package proxmox

import (
	"fmt"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// startReplicatedSite starts VMs on h0 whose disks are replicated to h1.
func (s *simulation) startReplicatedSite(version int, guests ...*judge.Guest) {
	for _, g := range guests {
		g.Replicas = map[string]judge.Replica{"h1": judge.Current}
	}

	s.buildSite(&judge.Site{Version: version, Storage: judge.ZFS, Guests: guests, Nodes: equalNodes[:2]})
	s.startAgents()
}

func TestReplicatedVMIsBalancedOnlyOnAQEMUThatKeepsItsWrites(t *testing.T) {
	for version, mayMove := range map[int]bool{8: false, 9: true} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			simulate(t, equalNodes[:2], func(s *simulation) {
				var guests []*judge.Guest
				for id := 100; id < 106; id++ {
					guests = append(guests, newSizedGuest(id, fmt.Sprint("vm", id), "h0", 8))
				}

				s.startReplicatedSite(version, guests...)
				s.failOn(s.acceptDiskCopies()) // the consent to a drain
				s.setAllModes("auto")
				time.Sleep(40 * time.Minute)

				if moved := s.listRequested(); (len(moved) > 0) != mayMove {
					s.t.Errorf("headroom has migrated %v", moved)
				}
			})
		})
	}
}

func TestDrainOfVersion8TakesOneConsent(t *testing.T) {
	const refusal = "its QEMU 9.2.0 can lose writes"

	simulate(t, equalNodes[:2], func(s *simulation) {
		s.startReplicatedSite(8, newHAGuest(100, "mail", "h0"), newProtectedGuest(101, "wiki", "h0"))
		h0 := s.clientOf("h0")

		expectAnswer(h0.Migrate(s.ctx, "wiki", api.MigrateRequest{To: "h1"}))(
			s.t, refusal, "pve-qemu-kvm 10.2.1", "--offline", "`headroom accept wiki disk-copy:",
		)

		plan := s.previewFirstNode()
		if plan.Fits || plan.HA == nil || plan.HA.Fits || len(plan.HA.Guests) > 0 {
			s.t.Errorf("without consent, the dry run is %+v, and leaves to HA %+v", plan, plan.HA)
		}

		if verdict := s.checkCapacity().Verdict; !verdict.IsOK() {
			s.t.Errorf("N+1 does not count the replicas: %+v", verdict)
		}

		_, err := h0.OrderDrain(s.ctx, api.DrainRequest{})
		s.failOn(err)
		s.expectNodes(5*time.Minute, "h0", "h0")

		s.failOn(s.acceptDiskCopies())
		s.expectNodes(10*time.Minute, "h1", "h1")
	})
}
