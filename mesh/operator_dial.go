package mesh

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"headroom/internal/shell"
)

const (
	// surveyBatch is how many hosts are asked for their directory at once. More than one, because a
	// revoked host does not tell of its own revocation.
	surveyBatch = 8
	// surveyGrace is how long the other hosts may take after surveyQuorum hosts have answered. One is not
	// enough: a revoked host would only have to be the fastest.
	surveyGrace  = 500 * time.Millisecond
	surveyQuorum = 2
	// surveyLimit ends the search for a host that answers, and surveyLife is how long its result is used.
	surveyLimit = 15 * time.Second
	surveyLife  = time.Minute
	// maxAddressesOfOne is how many addresses are tried for one host.
	maxAddressesOfOne = 3
)

// ErrOperatorRefused says that a host does not accept an operator's certificate. It is an fs.ErrPermission.
var ErrOperatorRefused error = operatorRefusal{}

type operatorRefusal struct{}

func (operatorRefusal) Error() string { return "the operator's certificate is refused" }
func (operatorRefusal) Unwrap() error { return fs.ErrPermission }

// OperatorDialer connects an operator to the hosts of a cluster. It learns of new hosts and of
// revoked ones from the hosts themselves. Its methods may be called concurrently.
type OperatorDialer struct {
	credentials Credentials
	pool        *x509.CertPool

	mu       sync.Mutex // held while hosts are asked
	last     survey     // guarded by mu
	surveyed time.Time  // guarded by mu
}

// survey is what some hosts have told of the cluster. Its lists do not change once it is made.
type survey struct {
	answered []MemberAddress // in the order of the credentials, without the revoked ones
	members  []MemberAddress // that those take for alive; only their certificates prove it
	revoked  Trust           // has only revocations
}

// NewOperatorDialer returns a dialer. It does not connect yet.
func NewOperatorDialer(c Credentials) *OperatorDialer {
	d := &OperatorDialer{credentials: c, pool: x509.NewCertPool()}
	d.pool.AddCert(c.ca)
	return d
}

// Hosts returns the hosts that are alive, and those of the credentials that are not revoked and whose name
// none of them has, by name.
func (d *OperatorDialer) Hosts(ctx context.Context) ([]MemberAddress, error) {
	s, err := d.currentSurvey(ctx)
	if err != nil {
		return nil, err
	}
	var out []MemberAddress
	for _, h := range s.members {
		if !hasID(out, h.ID) {
			out = append(out, h)
		}
	}
	for _, h := range d.credentials.hosts {
		if !d.WasRevoked(h.ID) && !slices.ContainsFunc(out, func(x MemberAddress) bool { return x.ID == h.ID || x.Name == h.Name }) {
			out = append(out, h)
		}
	}
	slices.SortStableFunc(out, func(a, b MemberAddress) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// Dial connects to a host, given by its exact name or ID, or to any host if that is empty. The
// connection carries HTTP to the host's OperatorHandler.
func (d *OperatorDialer) Dial(ctx context.Context, host string) (net.Conn, error) {
	s, err := d.currentSurvey(ctx)
	if err != nil {
		return nil, err
	}
	candidates := s.answered
	if host != "" {
		if candidates, err = findAddresses(s.dropReplaced(d.credentials.hosts), s.members, host); err != nil {
			return nil, err
		}
		candidates = s.deferStaleAddress(candidates)
	}
	for _, h := range candidates {
		// What another host says of a name does not count: the authority must have said it.
		mustShowName := host != "" && host != string(h.ID) &&
			!slices.ContainsFunc(d.credentials.hosts, func(x MemberAddress) bool { return x.ID == h.ID && x.Name == h.Name })
		conn, errDial := d.connect(ctx, h, &s.revoked, mustShowName)
		if errDial == nil {
			return operatorConn{conn, h.Name}, nil
		}
		if err == nil {
			err = describeFailure(h, errDial)
		}
	}
	return nil, cmp.Or(ctx.Err(), err)
}

// dropReplaced returns the hosts without the revoked ones whose name another one has.
func (s *survey) dropReplaced(hosts []MemberAddress) []MemberAddress {
	return slices.DeleteFunc(slices.Clone(hosts), func(h MemberAddress) bool {
		isNamesake := func(other MemberAddress) bool { return other.Name == h.Name && other.ID != h.ID }
		return s.revoked.Refuses(h.ID, time.Time{}) && !hasID(s.members, h.ID) && slices.ContainsFunc(hosts, isNamesake)
	})
}

// deferStaleAddress moves the former address of a renumbered host to the end, which saves a timeout.
func (s *survey) deferStaleAddress(candidates []MemberAddress) []MemberAddress {
	first, last := candidates[0], candidates[len(candidates)-1]
	if first.ID != last.ID || slices.Contains(s.answered, first) || slices.Contains(s.members, first) {
		return candidates
	}
	return append(candidates[1:], first)
}

// describeFailure says why a host cannot be asked.
func describeFailure(h MemberAddress, err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s at %s: no answer in time: is the host on, and can this machine reach that port?", h.Name, h.RPC)
	}
	return fmt.Errorf("%s at %s: %w", h.Name, h.RPC, err)
}

// WasRevoked reports whether the hosts that were asked so far know that a host was revoked.
func (d *OperatorDialer) WasRevoked(host HostID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last.revoked.Refuses(host, time.Time{})
}

// findAddresses returns where a host may be: first where it was when the credentials were issued.
func findAddresses(issued, alive []MemberAddress, host string) (out []MemberAddress, err error) {
	all := slices.Concat(issued, alive)
	// An ID counts before a name, so that no host can get in its way by calling itself so.
	found := slices.DeleteFunc(slices.Clone(all), func(h MemberAddress) bool { return string(h.ID) != host })
	if len(found) == 0 {
		found = slices.DeleteFunc(all, func(h MemberAddress) bool { return h.Name != host })
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%.70q: %w", host, ErrNotMember)
	}
	for _, h := range found {
		// A name may have two IDs only if its host was installed anew: the first is gone, and the last is new.
		first, last := found[0].ID, found[len(found)-1].ID
		isSuccessor := h.ID == last && !hasID(issued, h.ID) && !hasID(alive, first)
		if h.ID != first && !isSuccessor {
			return nil, fmt.Errorf("both %s and %s have been called %s: give the ID of one", first, h.ID, host)
		}
		if !slices.Contains(out, h) && len(out) < maxAddressesOfOne {
			out = append(out, h)
		}
	}
	return out, nil
}

func hasID(hosts []MemberAddress, id HostID) bool {
	return slices.ContainsFunc(hosts, func(h MemberAddress) bool { return h.ID == id })
}

// connect returns a connection on which the host has proven its ID.
func (d *OperatorDialer) connect(ctx context.Context, h MemberAddress, revoked *Trust, mustShowName bool) (*tls.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return dialTLS(ctx, "tcp", h.RPC, &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{d.credentials.pair},
		InsecureSkipVerify: true, // VerifyConnection verifies the chain and the ID
		VerifyConnection: func(s tls.ConnectionState) error {
			id, reason, err := verifyPeer(s.PeerCertificates, d.pool, d.credentials.Cluster, x509.ExtKeyUsageServerAuth, time.Now())
			switch {
			case reason == "rpc_expired":
				return newClockError(s.PeerCertificates[0], d.credentials.ca)
			case err != nil:
				return fmt.Errorf("%w; after `headroom rotate` operators need new certificates", err)
			case id != h.ID:
				return fmt.Errorf("%w: host %s answers at the address of host %s", ErrForeignCertificate, id, h.ID)
			case revoked.isRevoked(id, s.PeerCertificates[0]):
				return revokedError(id)
			case mustShowName && s.PeerCertificates[0].Subject.CommonName != h.Name:
				return fmt.Errorf("%w: it has another name than %s; give the host's ID, %s, or run `headroom renew`", ErrForeignCertificate, h.Name, id)
			}
			return nil
		},
	})
}

// momentLayout is how errors tell the time to an operator.
const momentLayout = "2 January 2006 15:04"

// newClockError is about a host whose certificate, or that of its CA, is not valid at the time of this machine.
func newClockError(host, ca *x509.Certificate) error {
	from := slices.MaxFunc([]time.Time{host.NotBefore, ca.NotBefore}, time.Time.Compare)
	until := slices.MinFunc([]time.Time{host.NotAfter, ca.NotAfter}, time.Time.Compare)
	return fmt.Errorf("its certificate is valid from %s until %s, and the clock of this machine says %s: set the clock, or run `headroom renew`",
		from.Local().Format(momentLayout), until.Local().Format(momentLayout), time.Now().Format(momentLayout))
}

// operatorConn says why a host ends a connection. In TLS 1.3 a client learns only from its first read
// that its certificate was refused.
type operatorConn struct {
	net.Conn
	host string
}

func (c operatorConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if isAlert(err) {
		err = newRefusal(c.host)
	}
	return n, err
}

func newRefusal(host string) error {
	return fmt.Errorf("%w by %s: it was revoked, or that host has a wrong clock or a release without operator certificates", ErrOperatorRefused, host)
}

// currentSurvey asks the hosts, unless that was done a moment ago.
func (d *OperatorDialer) currentSurvey(ctx context.Context) (survey, error) {
	if o := d.credentials.Operator; time.Now().After(o.Expires) {
		return survey{}, fmt.Errorf("%w: that of %s expired on %s; get a new one with `headroom cert operator %s`",
			ErrOperatorRefused, o.Name, o.Expires.Local().Format(momentLayout), shell.Quote(o.Name))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.surveyed) < surveyLife {
		return d.last, nil
	}
	limited, cancel := context.WithTimeout(ctx, surveyLimit)
	defer cancel()
	var failed error
	for batch := range slices.Chunk(d.credentials.hosts, surveyBatch) {
		s, err := summarize(d.askDirectories(limited, batch), d.credentials.ca, d.last.revoked.Revoked)
		if ctx.Err() != nil { // the hosts that know of a revocation may not have had their time
			return survey{}, ctx.Err()
		}
		if err == nil {
			d.last, d.surveyed = s, time.Now()
			return s, nil
		}
		if failed == nil || errors.Is(err, ErrOperatorRefused) {
			failed = err
		}
	}
	return survey{}, failed
}

// directoryAnswer is the directory of a host, or why there is none.
type directoryAnswer struct {
	directory
	host MemberAddress
	cert *x509.Certificate
	err  error
}

// askDirectories asks the hosts at the same time.
func (d *OperatorDialer) askDirectories(ctx context.Context, hosts []MemberAddress) []directoryAnswer {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var answered atomic.Int32
	answers := make([]directoryAnswer, len(hosts))
	var wg sync.WaitGroup
	for i, h := range hosts {
		wg.Go(func() {
			a := &answers[i]
			dial := func(ctx context.Context, _, _ string) (*tls.Conn, error) { return d.connect(ctx, h, &Trust{}, false) }
			body, chain, err := post(ctx, dial, h.RPC, methodDirectory, nil)
			if err == nil {
				a.cert, err = chain[0], json.Unmarshal(body, &a.directory)
				if answered.Add(1) == surveyQuorum {
					time.AfterFunc(surveyGrace, cancel)
				}
			}
			a.host, a.err = h, err
		})
	}
	wg.Wait()
	return answers
}

// summarize joins the answers of the hosts that are not revoked, by these answers or by the earlier revocations.
func summarize(answers []directoryAnswer, ca *x509.Certificate, earlier []Revocation) (survey, error) {
	s := survey{revoked: Trust{Revoked: slices.Clone(earlier)}}
	for _, a := range answers {
		for _, r := range parseRevocations(a.Revoked, ca) {
			if !slices.Contains(s.revoked.Revoked, r) {
				s.revoked.Revoked = append(s.revoked.Revoked, r)
			}
		}
	}
	var failed error
	var tried []string
	for _, a := range answers {
		tried = append(tried, a.host.Name)
		switch {
		case isAlert(a.err):
			failed = newRefusal(a.host.Name)
		case a.err != nil && failed == nil:
			failed = describeFailure(a.host, a.err)
		case a.err == nil && !s.revoked.isRevoked(a.host.ID, a.cert):
			s.answered, s.members = append(s.answered, a.host), append(s.members, keepUsable(a.Members)...)
		}
	}
	switch {
	case len(s.answered) > 0:
		return s, nil
	case failed == nil:
		return s, errors.New("the hosts of the credentials are revoked: get new ones with `headroom cert operator`")
	case len(tried) > 1 && !errors.Is(failed, ErrOperatorRefused):
		return s, fmt.Errorf("tried %s; %w", strings.Join(tried, ", "), failed)
	}
	return s, failed
}

// keepUsable drops the members whose ID or address no host can have.
func keepUsable(members []MemberAddress) (out []MemberAddress) {
	for _, m := range members[:min(len(members), maxPeers/4)] {
		if _, err := netip.ParseAddrPort(m.RPC); err == nil && checkHost(m.ID) == nil {
			out = append(out, MemberAddress{m.ID, replaceUnprintable(m.Name), m.RPC})
		}
	}
	return out
}
