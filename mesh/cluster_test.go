package mesh

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/tests/testutil/require"
)

func TestClusterSeesJoinLeaveAndFailure(t *testing.T) {
	for _, n := range []int{3, 10} {
		runVirtual(t, func(t *testing.T, network *testNetwork) {
			all := network.startHosts(n)
			events, _ := all[0].Subscribe(64)
			if err := all[n-1].Close(); err != nil {
				t.Fatal(err)
			}
			network.waitFor(pushPull, "the leaver is seen as left", func() bool { return findMember(t, all[0], idOf(n)).Status == StatusLeft })

			network.hosts[ipOf(n-1)].disconnect() // like a crash
			took := network.waitFor(30*time.Second, "the crashed is seen as failed",
				func() bool { return findMember(t, all[0], idOf(n-1)).Status == StatusFailed })
			t.Logf("%d hosts: crash seen after %v", n, took)

			// Serf updates the member's status before it sends the event.
			synctest.Wait()
			var got []string
			for len(events) > 0 {
				e := <-events
				got = append(got, e.Kind+" "+string(e.Host)+" "+e.Name)
			}
			want := []string{"member-leave " + string(idOf(n)) + " " + all[n-1].cfg.Name, "member-failed " + string(idOf(n-1)) + " " + all[n-2].cfg.Name}
			// Gossip goes to three random hosts. Among more, one can miss that the leaver
			// meant to leave, and sees it as failed until the next exchange of states.
			if n > 3 && len(got) > len(want) {
				want = slices.Insert(want, 0, "member-failed "+string(idOf(n))+" "+all[n-1].cfg.Name)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("events (-want +got):\n%s", diff)
			}
		})
	}
}

func TestStableNeedsQuietAndLittleChurn(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(5)
		network.waitFor(2*time.Minute, "stable after joining", func() bool { ok, _ := all[0].Stable(); return ok })
		if err := all[4].Close(); err != nil {
			t.Fatal(err)
		}
		network.waitFor(pushPull, "the leaver is seen as left", func() bool { return findMember(t, all[0], idOf(5)).Status == StatusLeft })
		if ok, why := all[0].Stable(); ok || !strings.Contains(why, "membership changed") {
			t.Errorf("stable right after a member left: %v %q", ok, why)
		}
		time.Sleep(11 * time.Second)
		if ok, why := all[0].Stable(); ok || !strings.Contains(why, "1 of 5 members joined, left or failed") {
			t.Errorf("stable although a fifth left within the window: %v %q", ok, why)
		}
		time.Sleep(20 * time.Second)
		if ok, why := all[0].Stable(); !ok {
			t.Errorf("not stable after half a minute of quiet: %s", why)
		}
		if score := all[0].HealthScore(); score != 0 {
			t.Errorf("health score %d in a quiet cluster", score)
		}
		// New tags must not count as a change of membership.
		if err := all[1].SetTags(Tags{Draining: true}); err != nil {
			t.Fatal(err)
		}
		network.waitFor(pushPull, "the tags arrive", func() bool { return findMember(t, all[0], idOf(2)).Tags.Draining })
		if got := findMember(t, all[0], idOf(2)).Tags; got.Name != "h2" || got.RPCAddr == "" || got.Version != ProtocolVersion {
			t.Errorf("tags at a peer: %+v", got)
		}
		if ok, why := all[0].Stable(); !ok {
			t.Errorf("new tags made the view unstable: %s", why)
		}
	})
}

func TestSleepingHostLeavesTheClusterStable(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		network.waitFor(2*time.Minute, "stable after joining", func() bool { ok, _ := all[0].Stable(); return ok })
		all[0].SetSleepers(func() []Member { return []Member{{ID: idOf(3)}} })
		if err := all[2].Close(); err != nil {
			t.Fatal(err)
		}
		network.waitFor(pushPull, "the sleeper is seen as left", func() bool { return findMember(t, all[0], idOf(3)).Status == StatusLeft })
		if ok, why := all[0].Stable(); !ok {
			t.Errorf("a host that went to sleep has frozen the planning: %s", why)
		}
	})
}

func TestHostThatKnowsNoAwakeOneIsJoined(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := append(network.startHosts(2), network.startHost(3, func(c *Config) { c.Join = []string{gossipAt(9)} }))
		all[1].JoinHost(t.Context(), gossipAt(3))
		network.waitFor(pushPull, "all see all", func() bool { return allSeeAlive(all, 3) })
		network.waitFor(2*time.Minute, "it plans", func() bool { ok, _ := all[2].Stable(); return ok })
	})
}

//ci:untimed
func TestPartitionHeals(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(10)
		network.setPartition(splitAfter(4))
		took := network.waitFor(time.Minute, "each side sees itself alone", func() bool {
			return allSeeAlive(all[:4], 4) && allSeeAlive(all[4:], 6)
		})
		// The status of hosts behind the cut is "failed", so a call fails at once.
		if _, err := all[0].Call(t.Context(), idOf(9), "any", nil); !errors.Is(err, ErrNotMember) {
			t.Errorf("call across the cut: %v", err)
		}
		time.Sleep(5 * time.Minute)
		network.setPartition(nil)
		healed := network.waitFor(2*time.Minute, "all see all again", func() bool { return allSeeAlive(all, 10) })
		t.Logf("parted after %v, healed after %v", took, healed)
	})
}

// TestOutageCostsOneCall: after an outage, what is sent on the old connections may not arrive for
// long. Only the first call pays for that.
func TestOutageCostsOneCall(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(2)
		all[1].Handle("wait", func(context.Context, HostID, []byte) ([]byte, error) { time.Sleep(time.Second); return nil, nil })
		call := func() error {
			_, err := all[0].Call(t.Context(), idOf(2), "wait", nil)
			return err
		}
		var calls sync.WaitGroup
		for range 2 { // each on a connection of its own
			calls.Go(func() {
				if err := call(); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		network.stallStreams()
		if err := call(); !errors.Is(err, ErrUnreachable) {
			t.Errorf("on an old connection: %v", err)
		}
		if err := call(); err != nil {
			t.Errorf("the next call: %v", err)
		}
	})
}

// The two parts start while their common seed is down. They must find each other when
// it comes up.
func TestPartsFindEachOther(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		seeds := func(s ...string) func(*Config) { return func(c *Config) { c.Join = s } }
		all := []*Mesh{network.startHost(2, seeds(gossipAt(1), gossipAt(3))), network.startHost(3, seeds(gossipAt(1), gossipAt(2)))}
		network.waitFor(time.Minute, "the first half is together", func() bool { return allSeeAlive(all, 2) })
		lone := network.startHost(1, seeds())
		all = append(all, lone)
		took := network.waitFor(time.Minute, "the seed is found", func() bool { return allSeeAlive(all, 3) })
		t.Logf("found after %v", took)
	})
}

//ci:long
func TestPacketLossDoesNotFailMembers(t *testing.T) {
	require.Time(t)
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(20)
		events, _ := all[7].Subscribe(256)
		network.setLoss(0.2)
		until := time.Now().Add(5 * time.Minute)
		for i := uint8(0); time.Now().Before(until); i++ {
			if _, err := all[3].PublishDigest(Digest{ValidFor: time.Minute, Free: [4]uint8{i}}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
		}
		for len(events) > 0 {
			if e := <-events; e.Kind == "member-failed" {
				t.Errorf("%s failed by loss alone", e.Host)
			}
		}
		for _, m := range all {
			if x := findMember(t, m, idOf(4)); !x.HasDigest || x.DigestAge > 30*time.Second {
				t.Errorf("%s: digest known=%v, age %v", m.Self(), x.HasDigest, x.DigestAge)
			}
		}
	})
}

func TestWrongKeyIsToldOnBothSides(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		stranger := network.startHost(4, func(c *Config) { c.Key = testKey(2) })
		events, _ := stranger.Subscribe(8)
		time.Sleep(time.Minute)

		if ok, why := stranger.Stable(); ok || !strings.Contains(why, "gossip key differs") {
			t.Errorf("the stranger's view: stable=%v, %q", ok, why)
		}
		if e := stranger.Stats().JoinError; !strings.Contains(e, gossipAt(1)) || !strings.Contains(e, "copy the same key file") {
			t.Errorf("the stranger's error does not tell what to do: %q", e)
		}
		// There is one event, although the host has tried many times.
		if diff := cmp.Diff([]string{EventJoinFailed}, joinEventKinds(events)); diff != "" {
			t.Errorf("events (-want +got):\n%s", diff)
		}
		s := all[0].Stats()
		if s.Refused["gossip_key"] == 0 || !strings.HasPrefix(s.RefusedFrom["gossip_key"], "10.0.0.4:") {
			t.Errorf("the seed counts %v from %v", s.Refused, s.RefusedFrom)
		}
		if !allSeeAlive(all, 3) || countMembers(stranger, StatusAlive) != 1 {
			t.Error("a host with another key became a member")
		}
	})
}

func TestOtherClusterIsTurnedAway(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		foreign := newTestCA(t, "other")
		stranger := network.startHost(4, func(c *Config) {
			dir := foreign.hostDir(c.ID)
			c.Cluster, c.CAFile = "other", foreign.caFile()
			c.CertFile, c.KeyFile = filepath.Join(dir, HostCertName), filepath.Join(dir, HostKeyName)
		})
		time.Sleep(time.Minute)
		if _, why := stranger.Stable(); !strings.Contains(why, "mesh.cluster") {
			t.Errorf("the stranger's view: %q", why)
		}
		if s := all[0].Stats(); s.Refused["gossip_label"] == 0 {
			t.Errorf("the seed counts %v", s.Refused)
		}
	})
}

// joinEventKinds returns the kinds of the waiting events that are about joining.
func joinEventKinds(events <-chan Event) []string {
	var kinds []string
	for len(events) > 0 {
		if e := <-events; e.Kind == EventJoinFailed || e.Kind == EventJoined {
			kinds = append(kinds, e.Kind)
		}
	}
	return kinds
}

func TestUnreachableSeedIsRetried(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		early := network.startHost(2, nil)
		events, _ := early.Subscribe(16)
		time.Sleep(time.Minute)
		if e := early.Stats().JoinError; !strings.Contains(e, ErrUnreachable.Error()) || strings.Contains(e, "\n") {
			t.Errorf("join error %q", e)
		}
		seed := network.startHost(1, nil)
		network.waitFor(10*time.Second, "they find each other", func() bool { return allSeeAlive([]*Mesh{seed, early}, 2) })
		time.Sleep(time.Second)
		if e := early.Stats().JoinError; e != "" {
			t.Errorf("still %q", e)
		}
		if diff := cmp.Diff([]string{EventJoinFailed, EventJoined}, joinEventKinds(events)); diff != "" {
			t.Errorf("events (-want +got):\n%s", diff)
		}
	})
}

// If two hosts have the same machine ID, Serf shuts down on one of them. That must be
// visible, and its membership must not count as stable.
func TestSameNameTwice(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(4)
		clone := network.startHost(9, func(c *Config) {
			*c = network.config(2)
			c.Bind = gossipAt(9)
		})
		events, _ := clone.Subscribe(64)
		network.waitFor(2*time.Minute, "one of the two is down", func() bool { return clone.checkRunning() != nil || all[1].checkRunning() != nil })
		t.Logf("clone down: %v, first down: %v", clone.checkRunning() != nil, all[1].checkRunning() != nil)
		if clone.checkRunning() == nil {
			t.Fatal("the original host shut down instead of the clone")
		}
		time.Sleep(time.Second)
		down := false
		for len(events) > 0 {
			down = (<-events).Kind == EventDown || down
		}
		if !down {
			t.Error("no event tells that the mesh is down")
		}
		if ok, why := clone.Stable(); ok || !strings.Contains(why, "machine-id") {
			t.Errorf("stable=%v %q", ok, why)
		}
		if _, err := clone.PublishDigest(Digest{ValidFor: time.Minute}); !errors.Is(err, errClosed) {
			t.Errorf("publish: %v", err)
		}
		if err := clone.SetTags(Tags{}); !errors.Is(err, errClosed) {
			t.Errorf("set tags: %v", err)
		}
	})
}

func TestRestartRejoinsFromSnapshot(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		snap := filepath.Join(t.TempDir(), "serf.snapshot")
		withSnapshot := func(c *Config) { c.SnapshotPath = snap }
		m := network.startHost(4, withSnapshot)
		network.waitFor(10*time.Second, "joined", func() bool { return countMembers(m, StatusAlive) == 4 })
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		m = network.startHost(4, func(c *Config) { withSnapshot(c); c.Join = nil })
		took := network.waitFor(time.Minute, "rejoined without a seed", func() bool { return countMembers(m, StatusAlive) == 4 && allSeeAlive(all, 4) })
		t.Logf("rejoined after %v", took)
	})
}

//ci:untimed
func TestRoundTripsNeedTime(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(6)
		time.Sleep(4 * time.Minute)
		if x := findMember(t, all[0], idOf(2)); x.RTTKnown {
			t.Errorf("round trip %v known after 4 minutes", x.RTT)
		}
		time.Sleep(2 * time.Minute)
		for _, x := range all[0].Members() {
			if x.ID == all[0].Self() {
				continue
			}
			if !x.RTTKnown || x.RTT < 200*time.Microsecond || x.RTT > 800*time.Microsecond {
				t.Errorf("%s: round trip %v known=%v, want about 400 us", x.ID, x.RTT, x.RTTKnown)
			}
		}
	})
}

func TestClosedMeshReturnsErrClosed(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		m := network.startHost(1, nil)
		events, _ := m.Subscribe(1)
		begin := time.Now()
		if err := errors.Join(m.Close(), m.Close()); err != nil {
			t.Error(err)
		}
		if took := time.Since(begin); took > 5*time.Second {
			t.Errorf("close took %v", took)
		}
		for range events { // ends when the channel is closed
		}
		late, _ := m.Subscribe(1)
		if _, open := <-late; open {
			t.Error("a subscription after Close blocks")
		}
		_, callErr := m.Call(t.Context(), "x", "y", nil)
		_, pubErr := m.PublishDigest(Digest{})
		for _, err := range []error{callErr, pubErr, m.Announce(Announcement{Kind: "x"}), m.SetTags(Tags{})} {
			if !errors.Is(err, errClosed) {
				t.Errorf("%v, want ErrClosed", err)
			}
		}
		if ok, _ := m.Stable(); ok {
			t.Error("a closed mesh is stable")
		}
	})
}
