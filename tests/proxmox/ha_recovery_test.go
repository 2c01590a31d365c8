package proxmox

import (
	"testing"
	"time"

	"headroom/tests/proxmox/judge"
)

func newHAGuest(vmid int, name, node string) *judge.Guest {
	g := newProtectedGuest(vmid, name, node)
	g.HA = judge.HA{IsOn: true, HasFailback: true}
	return g
}

// h1 has two small guests. h2 has one large guest, which uses little of its memory.
func TestMockRecoversWithEachScheduler(t *testing.T) {
	for scheduler, want := range map[judge.Scheduler]string{judge.Basic: "h2", judge.Static: "h1", judge.Dynamic: "h2"} {
		t.Run(string(scheduler), func(t *testing.T) {
			simulate(t, equalNodes, func(s *simulation) {
				large := newHAGuest(103, "large", "h2")
				large.LimitMiB, large.UsedMiB = 20<<10, 512
				guests := []*judge.Guest{newHAGuest(100, "db", "h0"), newHAGuest(101, "a", "h1"), newHAGuest(102, "b", "h1"), large}
				for _, g := range guests {
					g.Cores = 1
				}
				s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Nodes: equalNodes, Guests: guests})

				s.change(func() {
					s.scheduler = scheduler
					s.failNode("h0")
				})
				time.Sleep(3 * time.Minute)

				s.change(func() {
					if db := s.guests[100]; db.node != want || db.process == nil {
						t.Errorf("db is on %s (%v), want it running on %s", db.node, db.startFailure, want)
					}
				})
			})
		})
	}
}

// As on Proxmox VE 9.2, HA prefers the empty node to that with the replica.
func TestMockRecoversWithoutRegardToDisks(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.buildSite(newPartlyReplicatedSite())

		s.change(func() { s.failNode("h0") })
		time.Sleep(3 * time.Minute)

		s.change(func() {
			if mail := s.guests[100]; mail.node != "h2" || mail.process != nil || mail.haState != "error" {
				t.Errorf("mail is on %s in the state %s, want it down on h2", mail.node, mail.haState)
			}
		})
	})
}

// newPartlyReplicatedSite has mail under HA on h0, with a replica only on h1.
func newPartlyReplicatedSite() *judge.Site {
	mail, wiki := newHAGuest(100, "mail", "h0"), newProtectedGuest(101, "wiki", "h1")
	mail.Replicas, wiki.Replicas = map[string]judge.Replica{"h1": judge.Current}, map[string]judge.Replica{"h0": judge.Current}
	return &judge.Site{Version: 9, Storage: judge.ZFS, Nodes: equalNodes, Guests: []*judge.Guest{mail, wiki}}
}
