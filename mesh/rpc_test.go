package mesh

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// startPair starts two hosts on the loopback network, with real sockets and TLS. Gossip and
// requests have a network each.
func startPair(t *testing.T, certs *testCA) (a, b *Mesh) {
	t.Helper()
	access := realNetwork()
	access.noTrustCalls = true
	begin := func(id HostID, join ...string) *Mesh {
		dir := certs.hostDir(id)
		m, err := startWith(t.Context(), Config{Cluster: "lab", ID: id, Name: string(id), Bind: "127.0.0.1:0", RPCBind: "127.0.0.2:0",
			Join: join, Key: testKey(1), CAFile: certs.caFile(), CertFile: filepath.Join(dir, HostCertName), KeyFile: filepath.Join(dir, HostKeyName),
			SnapshotPath: filepath.Join(t.TempDir(), "snapshot"), Logger: discardLogger()}, access)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	a = begin("a")
	events, end := a.Subscribe(16)
	defer end()
	b = begin("b", a.Members()[0].Addr)
	t.Cleanup(func() { closeAll(t, a, b) })
	timeout := time.After(20 * time.Second)
	for countMembers(a, StatusAlive) < 2 {
		select {
		case <-events:
		case <-timeout:
			t.Fatalf("the hosts do not find each other: %v", b.Stats().JoinError)
		}
	}
	for countMembers(b, StatusAlive) < 2 { // b started the join and sees a a moment later
		time.Sleep(10 * time.Millisecond)
	}
	return a, b
}

// newHTTPClient returns a client that is not a member and may use any certificate.
func newHTTPClient(t *testing.T, conf *tls.Config) *http.Client {
	t.Helper()
	c := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: conf}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func TestRPCOverLoopback(t *testing.T) {
	t.Parallel() // it waits for real time
	certs := newTestCA(t, "lab")
	a, b := startPair(t, certs)
	b.Handle("echo", func(_ context.Context, from HostID, body []byte) ([]byte, error) {
		return append([]byte(from+":"), body...), nil
	})
	b.Handle("refuse", func(context.Context, HostID, []byte) ([]byte, error) { return nil, errors.New("no room\x1b[2J") })
	b.Handle("panic", func(context.Context, HostID, []byte) ([]byte, error) { panic("boom") })
	b.Handle("flood", func(context.Context, HostID, []byte) ([]byte, error) { return make([]byte, maxBody+1), nil })

	full := bytes.Repeat([]byte("x"), maxBody-2)
	for range 3 { // the later ones reuse the connection
		if out, err := a.Call(t.Context(), "b", "echo", full); err != nil || !bytes.Equal(out, append([]byte("a:"), full...)) {
			t.Fatalf("echo: %d bytes, %v", len(out), err)
		}
	}
	if out, err := b.Call(t.Context(), "b", "echo", nil); err != nil || string(out) != "b:" {
		t.Errorf("call of the host itself: %q %v", out, err)
	}
	for method, want := range map[string]RemoteError{
		"refuse": {422, "no room?[2J"}, "panic": {500, "the handler failed"},
		"flood": {500, fmt.Sprintf("at most %d", maxBody)}, "absent": {404, "older?"}, "a/b?c": {404, "older?"},
	} {
		_, err := a.Call(t.Context(), "b", method, []byte("x"))
		var got *RemoteError
		if !errors.As(err, &got) || got.Code != want.Code || !strings.Contains(got.Text, want.Text) {
			t.Errorf("%s: %v, want %+v", method, err, want)
		}
	}
	if _, err := a.Call(t.Context(), "b", "echo", make([]byte, maxBody+1)); err == nil || errors.Is(err, ErrUnreachable) {
		t.Errorf("an oversized request: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := a.Call(ctx, "b", "echo", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled call: %v", err)
	}
	if s := b.Stats(); s.Refused["rpc_panic"] != 1 {
		t.Errorf("refused %v", s.Refused)
	}
}

func TestRPCRefusesStrangers(t *testing.T) {
	t.Parallel() // it waits for real time
	certs := newTestCA(t, "lab")
	a, b := startPair(t, certs)
	b.Handle("echo", func(context.Context, HostID, []byte) ([]byte, error) {
		t.Error("a caller without a valid certificate reached the handler")
		return nil, nil
	})
	foreign := newTestCA(t, "lab") // same cluster name, but another CA

	expired := filepath.Join(certs.dir, "expired")
	certs.issueHost(expired, "c", time.Now().Add(-2*hostLifetime))
	old, err := tls.LoadX509KeyPair(filepath.Join(expired, HostCertName), filepath.Join(expired, HostKeyName))
	if err != nil {
		t.Fatal(err)
	}
	alien, _ := foreign.identityOf("c", "lab").currentCert()
	otherCluster, _ := newTestCA(t, "other").identityOf("c", "other").currentCert()
	show := func(c *tls.Certificate) *tls.Config {
		return &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c, nil }}
	}
	tls12 := show(alien)
	tls12.MaxVersion = tls.VersionTLS12
	for _, c := range []struct {
		reason string
		conf   *tls.Config
		scheme string
	}{
		{"rpc_foreign_ca", show(alien), "https"},
		{"rpc_foreign_ca", show(otherCluster), "https"},
		{"rpc_expired", show(&old), "https"},
		{"rpc_no_certificate", show(&tls.Certificate{}), "https"},
		{"rpc_handshake", tls12, "https"},
		{"rpc_handshake", nil, "http"},
	} {
		before := b.Stats().Refused[c.reason]
		resp, err := newHTTPClient(t, c.conf).Post(c.scheme+"://"+b.server.addr+rpcPrefix+"echo", "", strings.NewReader("x"))
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				t.Errorf("%s: answered", c.reason)
			}
		}
		for begin := time.Now(); b.Stats().Refused[c.reason] == before; {
			if time.Since(begin) > 10*time.Second {
				t.Fatalf("%s is not counted: %v (%v)", c.reason, b.Stats().Refused, err)
			}
			time.Sleep(10 * time.Millisecond)
		}
		if from := b.Stats().RefusedFrom[c.reason]; !strings.HasPrefix(from, "127.0.0.1:") {
			t.Errorf("%s: from %q", c.reason, from)
		}
	}
	_ = a
}

// The caller must get an error that tells what is wrong with the peer's certificate.
func TestCallErrorTellsReason(t *testing.T) {
	t.Parallel() // it waits for real time
	certs, foreign := newTestCA(t, "lab"), newTestCA(t, "lab")
	a, b := startPair(t, certs)
	b.Handle("echo", func(_ context.Context, from HostID, _ []byte) ([]byte, error) { return []byte(from), nil })

	impostor := serveTLS(t, certs.identityOf("c", "lab"))
	alien := serveTLS(t, foreign.identityOf("b", "lab"))
	closed := "127.0.0.1:1"
	setAddr := func(addr string) { // sets b's address in the gossiped tags
		b.server.addr = addr
		if err := b.SetTags(Tags{Draining: true}); err != nil {
			t.Fatal(err)
		}
		for begin := time.Now(); findMember(t, a, "b").Tags.RPCAddr != addr; time.Sleep(10 * time.Millisecond) {
			if time.Since(begin) > 20*time.Second {
				t.Fatalf("the tag %s does not arrive", addr)
			}
		}
	}
	for _, c := range []struct {
		what, addr string
		want       error
		text       string
	}{
		{"another host at b's address", impostor, ErrForeignCertificate, "it belongs to host c, but b was called"},
		{"another CA at b's address", alien, ErrForeignCertificate, "not signed by this cluster's CA"},
		{"nobody at b's address", closed, ErrUnreachable, "refused"},
		{"no address", "nonsense", ErrNotMember, "no usable address"},
	} {
		setAddr(c.addr)
		const reason = "rpc_foreign_peer"
		want := a.Stats().Refused[reason]
		if c.want == ErrForeignCertificate {
			want++
		}
		_, err := a.Call(t.Context(), "b", "echo", nil)
		if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v", c.what, err)
		}
		if got := a.Stats().Refused[reason]; got != want {
			t.Errorf("%s: %d foreign peers are counted, want %d", c.what, got, want)
		}
	}
}

// serveTLS starts a server with the certificate of another host, and returns its
// address.
func serveTLS(t *testing.T, id *identity) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{TLSConfig: id.serverTLS(), ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0), Handler: http.NotFoundHandler()}
	done := make(chan struct{})
	go func() { defer close(done); _ = srv.ServeTLS(l, "", "") }()
	t.Cleanup(func() { srv.Close(); <-done })
	return l.Addr().String()
}

// The peer trusts another CA than this host.
func TestOwnCertificateRefused(t *testing.T) {
	certs, foreign := newTestCA(t, "lab"), newTestCA(t, "lab")
	server := foreign.identityOf("b", "lab")
	addr := serveTLS(t, server)
	ours, theirs := certs.identityOf("a", "lab"), foreign.identityOf("a", "lab")
	// The client presents its own certificate, but trusts the server's CA. So the
	// server is the one that refuses.
	_, ours.pool = theirs.currentCert()
	ours.checked = time.Now().Add(time.Hour)
	clients := newRPCClients(ours, realNetwork().dial)
	defer clients.close()
	m := &Mesh{identity: ours, refusals: newCounters(discardLogger()), runCtx: t.Context()}
	refused := 0
	for range 20 {
		c, err := clients.clientFor("b", addr)
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.Post("https://"+addr+rpcPrefix+"x", "", strings.NewReader("x"))
		clients.activeCalls.Done()
		err = m.explainCallError(err, addr)
		switch {
		case errors.Is(err, ErrCertificateRefused):
			refused++
		case !errors.Is(err, ErrUnreachable):
			t.Fatalf("got %v", err)
		}
	}
	// The connection may close before the alert arrives.
	t.Logf("%d of 20 refusals were recognised", refused)
	if refused == 0 {
		t.Error("no refusal was recognised")
	}
}

func TestOversizedAndBrokenRequests(t *testing.T) {
	t.Parallel() // it waits for real time
	certs := newTestCA(t, "lab")
	_, b := startPair(t, certs)
	b.Handle("echo", func(_ context.Context, _ HostID, body []byte) ([]byte, error) { return body, nil })
	client := newHTTPClient(t, certs.identityOf("a", "lab").clientTLS("b"))
	resp, err := client.Post("https://"+b.server.addr+rpcPrefix+"echo", "", io.LimitReader(zeros{}, 10*maxBody))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusRequestEntityTooLarge || b.Stats().Refused["rpc_oversized"] != 1 {
		t.Errorf("status %d, %v", resp.StatusCode, b.Stats().Refused)
	}
	resp, err = client.Get("https://" + b.server.addr + rpcPrefix + "echo")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusNotFound {
		t.Errorf("GET: status %d", resp.StatusCode)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestVerifyPeer(t *testing.T) {
	certs := newTestCA(t, "lab")
	id := certs.identityOf("c", "lab")
	cert, pool := id.currentCert()
	now := time.Now()
	ca, err := readCert(certs.caFile())
	if err != nil {
		t.Fatal(err)
	}
	for what, c := range map[string]struct {
		chain  []*x509.Certificate
		at     time.Time
		reason string
	}{
		"good": {[]*x509.Certificate{cert.Leaf}, now, ""}, "none": {nil, now, "rpc_no_certificate"},
		"expired": {[]*x509.Certificate{cert.Leaf}, now.Add(2 * hostLifetime), "rpc_expired"},
		"not yet": {[]*x509.Certificate{cert.Leaf}, now.Add(-time.Hour), "rpc_expired"},
		// The CA's own certificate names no host.
		"the CA itself": {[]*x509.Certificate{ca}, now, "rpc_other_cluster"},
	} {
		host, reason, err := verifyPeer(c.chain, pool, "lab", x509.ExtKeyUsageClientAuth, c.at)
		if reason != c.reason || (err == nil) != (c.reason == "") || (err == nil && host != "c") {
			t.Errorf("%s: %q %q %v", what, host, reason, err)
		}
		if err != nil && !errors.Is(err, ErrForeignCertificate) {
			t.Errorf("%s: %v is not ErrForeignCertificate", what, err)
		}
	}
	if _, reason, _ := verifyPeer([]*x509.Certificate{cert.Leaf}, pool, "other", x509.ExtKeyUsageClientAuth, now); reason != "rpc_other_cluster" {
		t.Errorf("another cluster of the same CA: %q", reason)
	}
}

// A caller with many requests dials connections that it then does not need.
func TestUnusedConnectionDoesNotFailClose(t *testing.T) {
	t.Parallel() // it waits for real time
	a, b := startPair(t, newTestCA(t, "lab"))

	conf := a.identity.clientTLS("b")
	unused, err := tls.Dial("tcp", b.server.addr, conf)
	if err != nil {
		t.Fatal(err)
	}
	defer unused.Close()
	time.Sleep(200 * time.Millisecond) // closing would interrupt the server's part of the handshake

	if err := b.server.close(); err != nil {
		t.Error(err)
	}
}
