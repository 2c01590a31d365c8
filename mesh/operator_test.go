package mesh

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestNameLeadsToOneHost: an order must not reach another host than the one that the operator means.
func TestNameLeadsToOneHost(t *testing.T) {
	parse := func(text string) (out []MemberAddress) {
		for _, host := range strings.Fields(text) {
			id, name, _ := strings.Cut(host, "=")
			out = append(out, MemberAddress{HostID(id), name, "address of " + id})
		}
		return out
	}
	for _, c := range []struct{ name, issued, alive, host, want string }{
		{"as at the issue", "a=hv1 b=hv2", "a=hv1 b=hv2", "hv2", "b"},
		{"it is down", "a=hv1 b=hv2", "a=hv1", "hv2", "b"},
		{"it has joined since", "a=hv1", "a=hv1 b=hv2", "hv2", "b"},
		{"it was installed anew", "a=hv1 b=hv2", "a=hv1 c=hv2", "hv2", "bc"},
		{"its name went to a new host", "a=hv1 b=hv2", "b=old c=hv2", "hv2", "give the ID"},
		{"two have swapped names", "a=hv1 b=hv2", "a=hv2 b=hv1", "hv2", "give the ID"},
		{"another claims the name of one that is down", "a=hv1 b=hv2", "a=hv2", "hv2", "give the ID"},
		{"two new ones claim it", "a=hv1 b=hv2", "c=hv2 d=hv2", "hv2", "give the ID"},
		{"another has its ID as a name", "a=hv1 b=hv2", "a=b b=hv2", "b", "b"},
		{"nobody", "a=hv1", "a=hv1", "hv2", ErrNotMember.Error()},
	} {
		found, err := findAddresses(parse(c.issued), parse(c.alive), c.host)
		got := ""
		for _, h := range found {
			got += string(h.ID)
		}
		if err == nil && got != c.want || err != nil && (len(c.want) < 3 || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %q, %v, want %q", c.name, got, err, c.want)
		}
	}
}

func createAuthority(t *testing.T) (string, *x509.Certificate) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "ca")
	if err := CreateCA(dir, "lab"); err != nil {
		t.Fatal(err)
	}
	ca, err := ReadCA(dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir, ca
}

// TestOnlyTheAuthorityRevokes: an operator believes no host that calls another one revoked.
func TestOnlyTheAuthorityRevokes(t *testing.T) {
	own, ca := createAuthority(t)
	foreign, _ := createAuthority(t)
	trust := Trust{GossipKey: NewKey()}
	trust.Revoke("b", time.Now())
	cert := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour)}
	for signer, want := range map[string]int{own: 1, foreign: 2} {
		signed, err := SignTrust(signer, trust)
		if err != nil {
			t.Fatal(err)
		}
		var public signedTrust
		if err := json.Unmarshal(publicPart(signed), &public); err != nil || strings.Contains(string(public.Trust), "gossip") {
			t.Errorf("operators get %s, %v", public.Trust, err)
		}
		s, err := summarize([]directoryAnswer{
			{directory: directory{Revoked: publicPart(signed)}, host: MemberAddress{ID: "a"}, cert: cert},
			{host: MemberAddress{ID: "b"}, cert: cert},
		}, ca, nil)
		if err != nil || len(s.answered) != want {
			t.Errorf("%v count, want %d hosts: %v", s.answered, want, err)
		}
	}
}

func TestOperatorCredentials(t *testing.T) {
	dir, _ := createAuthority(t)
	hosts, tomorrow := []MemberAddress{{"a", "hv1", "192.0.2.1:7947"}}, time.Now().Add(24*time.Hour).Truncate(time.Second)
	for _, o := range []Operator{
		{Name: "", Expires: tomorrow}, {Name: "../host/a", Expires: tomorrow}, {Name: "a\nb", Expires: tomorrow},
		{Name: strings.Repeat("a", 65), Expires: tomorrow}, {Name: "ann", Expires: tomorrow.Add(MaxOperatorLifetime)},
	} {
		if _, err := IssueOperator(dir, o, hosts); err == nil {
			t.Errorf("%+v got a certificate", o)
		}
	}
	issued, err := IssueOperator(dir, Operator{Name: "ann@example.org", ReadOnly: true, Expires: tomorrow}, hosts)
	if err != nil {
		t.Fatal(err)
	}
	read := func(content []byte, mode os.FileMode) (Credentials, error) {
		path := filepath.Join(t.TempDir(), "operator.pem")
		if err := errors.Join(os.WriteFile(path, content, mode), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		return ReadCredentials(path)
	}
	c, err := read(issued, 0o600)
	if o := c.Operator; err != nil || o.Name != "ann@example.org" || !o.ReadOnly || !o.Expires.Equal(tomorrow) || c.Cluster != "lab" {
		t.Fatalf("%+v, %v", c.Operator, err)
	}
	if id, err := hostIDFromCert(c.pair.Leaf, "lab"); err == nil {
		t.Errorf("the operator is host %s", id)
	}
	if _, ok := operatorFromCert(c.pair.Leaf, "other"); ok {
		t.Error("the operator is one of another cluster")
	}
	if _, err := read(issued, 0o644); !strings.Contains(fmt.Sprint(err), "chmod 600") {
		t.Errorf("a file that all can read: %v", err)
	}
	for _, size := range []int{0, len(issued) / 2, len(issued) - 40} {
		if _, err := read(issued[:size], 0o600); err == nil {
			t.Errorf("the first %d bytes are enough", size)
		}
	}
}

// TestOperatorIsToldOfTheClock: a host's certificate that is not valid now is no reason to ask for new credentials.
func TestOperatorIsToldOfTheClock(t *testing.T) {
	certs := newTestCA(t, "lab")
	for name, issuedAt := range map[string]time.Time{"early": time.Now().Add(time.Hour), "late": time.Now().Add(-2 * hostLifetime)} {
		dir := filepath.Join(certs.dir, name)
		certs.issueHost(dir, "a", issuedAt)
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, HostCertName), filepath.Join(dir, HostKeyName))
		if err != nil {
			t.Fatal(err)
		}
		l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			if conn, err := l.Accept(); err == nil {
				_, _ = conn.Read(make([]byte, 1)) // the operator ends the handshake
				conn.Close()
			}
		}()
		issued, err := IssueOperator(filepath.Join(certs.dir, "ca"), Operator{Name: "ann", Expires: time.Now().Add(time.Hour)},
			[]MemberAddress{{"a", "hv1", l.Addr().String()}})
		if err != nil {
			t.Fatal(err)
		}
		c, err := parseCredentials(issued)
		if err != nil {
			t.Fatal(err)
		}
		_, err = NewOperatorDialer(c).Hosts(t.Context())
		if text := fmt.Sprint(err); !strings.Contains(text, "clock of this machine") || strings.Contains(text, "rotate") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSilenceOfAllHostsIsExplained(t *testing.T) {
	late := fmt.Errorf("%w: %w", ErrUnreachable, context.DeadlineExceeded)
	_, err := summarize([]directoryAnswer{{host: MemberAddress{"a", "hv1", "x:1"}, err: late}, {host: MemberAddress{"b", "hv2", "y:1"}, err: late}}, nil, nil)
	if want := "tried hv1, hv2; hv1 at x:1: no answer in time: is the host on, and can this machine reach that port?"; fmt.Sprint(err) != want {
		t.Errorf("%v, want %s", err, want)
	}
}
