package mesh

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// signTrust returns a Trust of the test's CA, as the operator's machine makes it.
func (a *testCA) signTrust(version uint64, key []byte, revoked ...HostID) []byte {
	a.t.Helper()
	ca, err := readCert(a.caFile())
	if err != nil {
		a.t.Fatal(err)
	}
	trust := Trust{Version: version, Cluster: "lab", CAs: [][]byte{ca.Raw}, GossipKey: key}
	for _, id := range revoked {
		trust.Revoke(id, time.Now())
	}
	signed, err := SignTrust(filepath.Join(a.dir, "ca"), trust)
	if err != nil {
		a.t.Fatal(err)
	}
	return signed
}

// withStateDirs lets each host keep its state in a folder of its own.
func withStateDir(t *testing.T) func(*Config) {
	dir := t.TempDir()
	return func(c *Config) { c.StateDir = dir }
}

// TestRevokedHost revokes one of six hosts, while another one is down. Only the revoked one
// loses its place, its open connections end, and the one that was down comes back.
func TestRevokedHost(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		const bad, absent = 6, 5
		var all []*Mesh
		for i := 1; i <= bad; i++ {
			all = append(all, network.startHost(i, withStateDir(t)))
		}
		network.waitFor(time.Minute, "all see all", func() bool { return allSeeAlive(all, bad) })
		ended := make(chan error, 1)
		all[1].HandleStream("wait", func(context.Context, HostID, []byte) (func(Stream) error, error) {
			return func(s Stream) error { _, err := s.Read(make([]byte, 1)); ended <- err; return nil }, nil
		})
		for _, m := range all {
			m.Handle("echo", func(_ context.Context, _ HostID, body []byte) ([]byte, error) { return body, nil })
		}
		stream, err := all[bad-1].OpenStream(t.Context(), idOf(2), "wait", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		synctest.Wait() // a stream that is closed before its handler has started never reaches it
		isAbsent := func(a netip.Addr) bool { return a == ipOf(absent) }
		network.setPartition(func(a, b netip.Addr) bool { return isAbsent(a) != isAbsent(b) })

		begin := time.Now()
		if err := all[0].adoptTrust(network.certs.signTrust(1, testKey(2), idOf(bad))); err != nil {
			t.Fatal(err)
		}
		select {
		case <-ended:
		case <-time.After(time.Second):
			t.Error("the open stream of the revoked host goes on")
		}
		good := all[:absent-1]
		took := network.waitFor(time.Minute, "the revoked host is refused everywhere", func() bool {
			return !slices.ContainsFunc(good, func(m *Mesh) bool {
				_, err := all[bad-1].Call(t.Context(), m.Self(), "echo", nil)
				return err == nil || findMember(t, m, idOf(bad)).Status == StatusAlive || len(m.keyring.GetKeys()) != 1
			})
		})
		t.Logf("refused everywhere after %v", time.Since(begin))
		for _, m := range good {
			for _, peer := range good {
				if findMember(t, m, peer.Self()).Status != StatusAlive {
					t.Errorf("%s has lost %s", m.Self(), peer.Self())
				}
			}
		}
		if took > 30*time.Second {
			t.Errorf("it took %v", took)
		}
		network.setPartition(nil)
		network.waitFor(2*time.Minute, "the absent host is back", func() bool { return findMember(t, all[0], idOf(absent)).Status == StatusAlive })
		if _, err := all[bad-1].Call(t.Context(), idOf(absent), "echo", nil); err == nil {
			t.Error("the host that was absent accepts the revoked one")
		}
	})
}

// TestTrustSurvivesRestart restarts a host with its old files after the gossip key has
// changed: with its state it is a member at once, and without it gets the key from a peer.
func TestTrustSurvivesRestart(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		state := withStateDir(t)
		all := []*Mesh{network.startHost(1, nil), network.startHost(2, state)}
		network.waitFor(time.Minute, "both see each other", func() bool { return allSeeAlive(all, 2) })
		if err := all[0].adoptTrust(network.certs.signTrust(1, testKey(2))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * keyDelay)
		if !allSeeAlive(all, 2) {
			t.Fatal("the hosts lost each other when the gossip key changed")
		}
		for name, edit := range map[string]func(*Config){"state": state, "no state": nil} {
			closeAll(t, all[1])
			all[1] = network.startHost(2, edit)
			took := network.waitFor(time.Minute, name+": the host is back", func() bool { return allSeeAlive(all, 2) })
			if name == "state" && took > time.Second {
				t.Errorf("with its state the host needed %v", took)
			}
		}
	})
}

// TestSleepingHostIsJoinedAfterARevocation wakes a host with the old gossip key, which knows only the address of the revoked one.
func TestSleepingHostIsJoinedAfterARevocation(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		awake := network.startHost(1, nil)
		if err := awake.adoptTrust(network.certs.signTrust(1, testKey(2), idOf(9))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * keyDelay)
		all := []*Mesh{awake, network.startHost(2, func(c *Config) { c.Join = []string{gossipAt(9)} })}
		for range 2 { // the first attempt brings it the key
			awake.JoinHost(t.Context(), gossipAt(2))
			time.Sleep(30 * time.Second)
		}
		if trust, _ := all[1].identity.currentTrust(); !allSeeAlive(all, 2) || trust == nil || len(trust.Revoked) != 1 {
			t.Errorf("it sees %v, and trusts %+v", all[1].Members(), trust)
		}
	})
}

// TestReturningHostLearnsOfARevokedOperator: that changes no gossip key, so the hosts that were down join at once.
func TestReturningHostLearnsOfARevokedOperator(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		ann := Operator{Name: "ann"}.RevocationID()
		if err := network.startHost(1, nil).adoptTrust(network.certs.signTrust(1, testKey(1), ann)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * keyDelay)
		back := []*Mesh{network.startHost(2, nil), network.startHost(3, nil)}
		network.waitFor(2*time.Second, "both know of it", func() bool { return back[0].WasRevoked(ann) && back[1].WasRevoked(ann) })
	})
}

// TestGossipKeyChangesAtOnce: a peer that does not answer does not delay the new gossip key.
// Hosts with different keys take each other for failed.
func TestGossipKeyChangesAtOnce(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(4)
		good := all[:3]
		network.setPartition(func(a, b netip.Addr) bool { return a == ipOf(1) && b == ipOf(4) })
		for _, signed := range [][]byte{network.certs.signTrust(1, testKey(2)), network.certs.signTrust(2, testKey(3))} {
			for _, m := range good {
				time.Sleep(100 * time.Millisecond)
				if err := m.adoptTrust(signed); err != nil {
					t.Fatal(err)
				}
			}
		}
		usesNewKey := func(m *Mesh) bool { return string(m.keyring.GetPrimaryKey()) == string(testKey(3)) }
		network.waitFor(time.Minute, "a host uses the new key", func() bool { return slices.ContainsFunc(good, usesNewKey) })
		time.Sleep(time.Second / 2)
		for _, m := range good {
			if !usesNewKey(m) {
				t.Errorf("%s still uses the old key", m.Self())
			}
		}
	})
}

// TestNoKeyByQuery: a member cannot give the others a gossip key with Serf's own query.
func TestNoKeyByQuery(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(3)
		if _, err := all[2].serf.KeyManager().InstallKey("MDEyMzQ1Njc4OTAxMjM0NQ=="); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		for _, m := range all {
			if keys := m.keyring.GetKeys(); len(keys) != 1 || string(keys[0]) != string(testKey(1)) {
				t.Errorf("%s has %d keys", m.Self(), len(keys))
			}
		}
	})
}

func TestForgedTrust(t *testing.T) {
	certs, other := newTestCA(t, "lab"), newTestCA(t, "lab")
	id := certs.identityOf("a", "lab")
	second := certs.signTrust(2, testKey(2))
	if changed, err := id.adoptTrust(second); err != nil || !changed {
		t.Fatal(changed, err)
	}
	forged := slices.Clone(certs.signTrust(9, testKey(3)))
	forged[len(forged)/2] ^= 1
	for name, signed := range map[string][]byte{
		"foreign CA": other.signTrust(3, testKey(3)), "changed": forged, "no JSON": []byte("x"),
		"short key": certs.signTrust(3, []byte("short")),
	} {
		if _, err := id.adoptTrust(signed); !errors.Is(err, errTrust) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, signed := range map[string][]byte{"older": certs.signTrust(1, testKey(3)), "same": second} {
		if changed, err := id.adoptTrust(signed); err != nil || changed {
			t.Errorf("%s: changed %v, %v", name, changed, err)
		}
	}
}

// TestRevokedHostMayReturn with a certificate that it gets later.
func TestRevokedHostMayReturn(t *testing.T) {
	certs := newTestCA(t, "lab")
	old, _ := certs.identityOf("b", "lab").currentCert()
	var trust Trust
	trust.Revoke("b", time.Now())
	later := filepath.Join(certs.dir, "later")
	certs.issueHost(later, "b", time.Now().Add(2*time.Second))
	cert, err := readCert(filepath.Join(later, HostCertName))
	if err != nil {
		t.Fatal(err)
	}
	if !trust.isRevoked("b", old.Leaf) || trust.isRevoked("b", cert) || trust.isRevoked("c", old.Leaf) {
		t.Error("want only the old certificate of the host to be refused")
	}
	trust.Revoke(Operator{Name: "ann"}.RevocationID(), time.Now())
	trust.Revoke("c", time.Now().Add(2*hostLifetime))
	if len(trust.Revoked) != 2 || !trust.isRevoked("b", old.Leaf) {
		t.Errorf("after two years, want the revocation of the host, but not that of the operator: %v", trust.Revoked)
	}
	for i := range maxOldRevocations {
		trust.Revoke(idOf(i), time.Now().Add(4*hostLifetime))
	}
	if len(trust.Revoked) != maxOldRevocations {
		t.Errorf("%d revocations are kept, want %d", len(trust.Revoked), maxOldRevocations)
	}
}

// A call that waits for an unreachable host must not delay the next revocation.
func TestUnreachableHostDelaysNoRevocation(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := []*Mesh{network.startHost(1, nil), network.startHost(2, nil), network.startHost(3, nil)}
		network.waitFor(time.Minute, "all see all", func() bool { return allSeeAlive(all, len(all)) })
		all[2].Handle(methodTrust, func(ctx context.Context, _ HostID, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		for version := 1; version <= 2; version++ {
			revoked := idOf(10 + version)
			if err := all[0].adoptTrust(network.certs.signTrust(uint64(version), testKey(2), revoked)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			if trust, _ := all[1].identity.currentTrust(); trust == nil || trust.Version != uint64(version) {
				t.Fatalf("version %d has not reached the second host after a second", version)
			}
		}
	})
}
