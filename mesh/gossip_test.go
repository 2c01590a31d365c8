package mesh

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/tests/testutil/require"
)

// pushPull is the time after which hosts have synchronised over TCP. By then, an event
// has arrived at the hosts that missed its packets.
const pushPull = 70 * time.Second

// Anybody who has the key can send anything. Malformed events are counted and change
// nothing.
func TestMalformedGossip(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		good, err := encodeDigest(idOf(2), Digest{Seq: 7, ValidFor: 5 * time.Minute, Free: [4]uint8{3, 2, 1}})
		if err != nil {
			t.Fatal(err)
		}
		later := append([]byte{9}, good[1:]...)
		for _, e := range []struct {
			name    string
			payload []byte
		}{
			{eventDigest, nil}, {eventDigest, []byte("x")}, {eventDigest, good[:len(good)-1]}, {eventDigest, later},
			{eventAnnouncement, []byte("{")}, {eventAnnouncement, []byte(`{"kind":"x"}`)}, {"another", []byte("x")}, {eventDigest, good},
		} {
			if err := all[1].serf.UserEvent(e.name, e.payload, false); err != nil {
				t.Fatal(err)
			}
			time.Sleep(300 * time.Millisecond)
		}
		// Send packets that are not encrypted, with and without the cluster's label.
		junk := network.addHost(netip.MustParseAddr("10.0.9.9"))
		for _, b := range [][]byte{{0}, []byte("hello"), append([]byte{244, 3}, "lab"...),
			append([]byte{244, 3}, "lab\x01aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"...)} {
			if _, err := junk.WriteTo(b, gossipAt(1)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(pushPull)
		s := all[0].Stats()
		want := map[string]uint64{"digest_malformed": 3, "digest_version": 1,
			"announcement_malformed": 2, "event_unknown": 1, "gossip_label": 2, "gossip_key": 2}
		if diff := cmp.Diff(want, s.Refused); diff != "" {
			t.Errorf("refused (-want +got):\n%s", diff)
		}
		if x := findMember(t, all[0], idOf(2)); !x.HasDigest || x.Digest.Free != [4]uint8{3, 2, 1} {
			t.Errorf("the valid digest was lost: %+v", x)
		}
		if !allSeeAlive(all, 3) {
			t.Error("membership changed")
		}
	})
}

// Hosts whose state changes all the time must stay within the digests' share of the
// budget, and the queues must stay short.
//
//ci:long
func TestDigestBudget(t *testing.T) { checkDigestBudget(t, 30, 90*time.Second) }

func checkDigestBudget(t *testing.T, n int, lasting time.Duration) {
	require.Time(t)
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		begin := time.Now()
		all := network.startHosts(n)
		t.Logf("%d hosts see each other after %v", n, time.Since(begin).Round(time.Millisecond))
		time.Sleep(30 * time.Second)
		begin = time.Now()
		deepest := 0
		for i := range int(lasting.Seconds()) {
			for _, m := range all {
				if _, err := m.PublishDigest(Digest{ValidFor: 5 * time.Minute, Free: [4]uint8{uint8(i), uint8(2 * i)}}); err != nil {
					t.Fatal(err)
				}
			}
			if i > 20 { // the hosts send their first digests all at once
				deepest = max(deepest, all[0].Stats().QueueDepth)
			}
			time.Sleep(time.Second)
		}
		var sent, delayed uint64
		for _, m := range all {
			s := m.Stats()
			sent, delayed = sent+s.DigestsSent, delayed+s.DigestsDelayed
		}
		rate := float64(sent-uint64(n)) / time.Since(begin).Seconds()
		s := all[0].Stats()
		t.Logf("%d hosts: %.2f digests/s of a budget of %.1f, one every %v per host; %d delayed, queue at most %d",
			n, rate, s.BudgetPerSecond, s.MinInterval, delayed, deepest)
		if limit := s.BudgetPerSecond * digestShare; rate > limit {
			t.Errorf("%.2f digests/s, at most %.2f", rate, limit)
		}
		if delayed == 0 {
			t.Error("no digest was delayed")
		}
		if deepest > maxQueueDepth {
			t.Errorf("queue of %d messages", deepest)
		}
		// Gossip may have lost the latest digest of one host, but not two in a row.
		late := 0
		for _, x := range all[n/2].Members() {
			if x.DigestAge > s.MinInterval*5/4+10*time.Second {
				late++
			}
			if !x.HasDigest || x.DigestAge > s.MinInterval*5/2+10*time.Second || late > 1 {
				t.Errorf("%s: digest known=%v, age %v", x.ID, x.HasDigest, x.DigestAge)
			}
		}
	})
}

// A digest is known as long as its host refreshes it, and expires afterwards.
//
//ci:untimed
func TestDigestExpires(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		d := Digest{ValidFor: time.Minute, Free: [4]uint8{1}, Pressure: 80}
		for i := range 300 {
			if _, err := all[1].PublishDigest(d); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			if x := findMember(t, all[0], idOf(2)); i > 40 && (!x.HasDigest || x.Digest.Free != d.Free || x.Digest.Pressure != 80) {
				t.Fatalf("after %d s: %+v", i, x)
			}
		}
		if s := all[1].Stats(); s.DigestsSent != 15 || s.DigestsDelayed != 0 {
			t.Errorf("%d sent, %d delayed in 300 s; want one every 20 s, a third of its lifetime", s.DigestsSent, s.DigestsDelayed)
		}
		time.Sleep(61 * time.Second)
		if x := findMember(t, all[0], idOf(2)); x.HasDigest || x.Digest != (Digest{}) {
			t.Errorf("still known after its lifetime: %+v", x)
		}
	})
}

// The budget lets these hosts send a digest only every 4.6 s, although their digests
// are meant to be valid for 2 s. All of them must be known all the time, also when
// gossip loses one, and expire soon after the last. Gossip misses a host with about one
// digest in 4000. Only two such losses in a row make a digest expire, which happens in
// one of 50,000 runs.
//
//ci:long
func TestDigestOutlivesItsInterval(t *testing.T) {
	require.Time(t)
	const n = 30
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(n)
		publish := func() {
			for _, m := range all[1:] {
				if _, err := m.PublishDigest(Digest{ValidFor: 2 * time.Second, Free: [4]uint8{1}}); err != nil {
					t.Fatal(err)
				}
			}
		}
		known := func() (n int) {
			for _, x := range all[0].Members() {
				if x.HasDigest {
					n++
				}
			}
			return n
		}
		for range 10 {
			publish()
			time.Sleep(time.Second)
		}
		for i := range 60 {
			publish()
			time.Sleep(time.Second)
			if got := known(); got != n-1 {
				t.Fatalf("after %d s the digests of %d of %d hosts are known", i, got, n-1)
			}
		}
		// The last digest of a host may arrive as late as the next synchronisation.
		time.Sleep(pushPull + DigestLifetime(2*time.Second, n))
		if got := known(); got != 0 {
			t.Errorf("%d digests are still known of hosts that stopped sending", got)
		}
	})
}

// If gossip loses a digest completely, the next one must arrive before the previous one
// expires.
//
//ci:untimed
func TestLostDigestLeavesNoGap(t *testing.T) {
	const n = 30
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(n)
		publish := func() (sent bool) {
			sent, err := all[1].PublishDigest(Digest{ValidFor: 2 * time.Second, Free: [4]uint8{1}})
			if err != nil {
				t.Fatal(err)
			}
			return sent
		}
		for range 20 {
			publish()
			time.Sleep(time.Second)
		}
		for !publish() {
			time.Sleep(time.Second)
		}
		// The host is cut off until it has stopped repeating the digest.
		network.setPartition(func(a, b netip.Addr) bool { return a == ipOf(2) || b == ipOf(2) })
		for i := range 200 {
			if i == 20 {
				network.setPartition(nil)
			}
			if i%10 == 0 {
				publish()
			}
			if !findMember(t, all[0], idOf(2)).HasDigest {
				t.Fatalf("no digest is known %d ms after one was lost", 100*i)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}

func TestAnnouncementsReachAllHosts(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		events, end := all[2].Subscribe(64)
		slow, _ := all[2].Subscribe(1)
		long := strings.Repeat("ü\"", 400) // JSON doubles the quotes
		for i := range 20 {
			err := all[0].Announce(Announcement{Kind: fmt.Sprint("k", i), VM: "vm\x1b[2J", Detail: long, Attempt: 3})
			if wantErr := i >= announcementBurst; errors.Is(err, errBusy) != wantErr {
				t.Errorf("announcement %d: %v", i, err)
			}
		}
		time.Sleep(3 * time.Second)
		if err := all[0].Announce(Announcement{Kind: "later"}); err != nil {
			t.Errorf("three seconds later: %v", err)
		}
		if err := all[0].Announce(Announcement{Kind: strings.Repeat("k", maxAnnouncement)}); err == nil {
			t.Error("an announcement that is too long without its detail was sent")
		}
		time.Sleep(pushPull)
		got := 0
		for len(events) > 0 {
			e := <-events
			if e.Kind != EventAnnouncement {
				t.Errorf("unexpected %+v", e)
				continue
			}
			got++
			if e.Host != idOf(1) || e.Name != "h1" || e.Announcement.Host != idOf(1) {
				t.Errorf("announcement of %s %q", e.Host, e.Name)
			}
			if e.Announcement.Kind != "later" && (e.Announcement.VM != "vm?[2J" ||
				!strings.HasPrefix(long, e.Announcement.Detail) || len(e.Announcement.Detail) < 100) {
				t.Errorf("announcement %+v", e.Announcement)
			}
		}
		if got != announcementBurst+1 {
			t.Errorf("%d announcements arrived, %d were sent", got, announcementBurst+1)
		}
		if s := all[2].Stats(); s.DroppedEvents != announcementBurst || len(slow) != 1 {
			t.Errorf("%d events dropped by the slow subscriber, want %d", s.DroppedEvents, announcementBurst)
		}
		if s := all[0].Stats(); s.AnnouncementsSent != announcementBurst+1 || s.AnnouncementsRejected != 4 {
			t.Errorf("announcements sent %d, rejected %d", s.AnnouncementsSent, s.AnnouncementsRejected)
		}
		end()
	})
}

// A host sends no digest while its gossip queue is long, whoever filled it.
func TestLongQueueDelaysDigests(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(2)
		for i := range maxQueueDepth + 1 {
			if err := all[0].serf.UserEvent("flood", fmt.Append(nil, i), false); err != nil {
				t.Fatal(err)
			}
		}
		if sent, err := all[0].PublishDigest(Digest{ValidFor: time.Minute}); sent || err != nil {
			t.Errorf("sent=%v, %v, with %d messages in the queue", sent, err, all[0].Stats().QueueDepth)
		}
		time.Sleep(10 * time.Second)
		if sent, err := all[0].PublishDigest(Digest{ValidFor: time.Minute}); !sent || err != nil {
			t.Errorf("sent=%v, %v, with %d messages in the queue", sent, err, all[0].Stats().QueueDepth)
		}
		if s := all[0].Stats(); s.DigestsSent != 1 || s.DigestsDelayed != 1 {
			t.Errorf("%d sent, %d delayed", s.DigestsSent, s.DigestsDelayed)
		}
	})
}

// A new member must not receive old announcements: people would take them for new ones.
func TestNewMemberGetsNoOldAnnouncements(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		if err := all[0].Announce(Announcement{Kind: "old"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		all = append(all, network.startHost(4, nil))
		events, _ := all[3].Subscribe(64)
		time.Sleep(2 * time.Minute)
		if err := all[0].Announce(Announcement{Kind: "new"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(pushPull)
		var got []string
		for len(events) > 0 {
			if e := <-events; e.Announcement != nil {
				got = append(got, e.Announcement.Kind)
			}
		}
		if diff := cmp.Diff([]string{"new"}, got); diff != "" {
			t.Errorf("announcements (-want +got):\n%s", diff)
		}
	})
}

// Gossip repeats and reorders digests.
func TestLateDigests(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		m := network.startHost(1, func(c *Config) { c.Join = nil })
		d := func(seq uint32) Digest { return Digest{Seq: seq, ValidFor: time.Minute} }
		seq := func() uint32 {
			m.mu.Lock()
			defer m.mu.Unlock()
			return m.digests["p"].digest.Seq
		}
		steps := []struct {
			what string
			do   func()
			want uint32
		}{
			{"the first", func() { m.storeDigest("p", d(10)) }, 10},
			{"a newer", func() { m.storeDigest("p", d(12)) }, 12},
			{"an older, late", func() { m.storeDigest("p", d(11)) }, 12},
			{"the member rejoined with an earlier clock", func() {
				m.mu.Lock()
				m.recordMemberChange(0, "p", time.Now())
				m.mu.Unlock()
				m.storeDigest("p", d(3))
			}, 3},
			{"an older than that", func() { m.storeDigest("p", d(2)) }, 3},
			{"an older, when the newer has expired", func() { time.Sleep(61 * time.Second); m.storeDigest("p", d(1)) }, 1},
		}
		for _, s := range steps {
			if s.do(); seq() != s.want {
				t.Errorf("%s: sequence %d, want %d", s.what, seq(), s.want)
			}
		}
		// Receiving a digest again does not extend its validity.
		time.Sleep(50 * time.Second)
		m.storeDigest("p", d(1))
		time.Sleep(11 * time.Second)
		if m.digests["p"].isValid(time.Now()) {
			t.Error("a repeated digest is still valid")
		}
		// If somebody forges digests of many hosts, the known ones stay, and memory is
		// limited.
		m.storeDigest("p", d(20))
		for i := range maxPeers + 10 {
			m.storeDigest(HostID(fmt.Sprint("forged", i)), d(1))
		}
		if seq() != 20 || len(m.digests) != maxPeers || m.Stats().Refused["digest_overflow"] == 0 {
			t.Errorf("%d digests kept, sequence %d, %v", len(m.digests), seq(), m.Stats().Refused)
		}
		time.Sleep(61 * time.Second)
		m.storeDigest("late", d(1))
		if len(m.digests) != 1 {
			t.Errorf("%d digests after all but one expired", len(m.digests))
		}
	})
}

// The RPC runs over the same virtual network as gossip.
func TestRPCOverVirtualNetwork(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		all[1].Handle("echo", func(_ context.Context, from HostID, body []byte) ([]byte, error) {
			return []byte(string(from) + " said " + string(body)), nil
		})
		out, err := all[0].Call(t.Context(), idOf(2), "echo", []byte("hi"))
		if err != nil || string(out) != "host-001 said hi" {
			t.Errorf("%q, %v", out, err)
		}
		if _, err := all[0].Call(t.Context(), "nobody", "echo", nil); !errors.Is(err, ErrNotMember) {
			t.Errorf("call of an unknown host: %v", err)
		}
		// Cut the connection. Gossip has not noticed it yet.
		network.setPartition(splitAfter(1))
		network.stallStreams() // the hosts may have compared whom they trust
		begin := time.Now()
		_, err = all[0].Call(t.Context(), idOf(3), "echo", nil)
		if took := time.Since(begin); !errors.Is(err, ErrUnreachable) || took != callTimeout {
			t.Errorf("call across a cut: %v after %v", err, took)
		}
	})
}
