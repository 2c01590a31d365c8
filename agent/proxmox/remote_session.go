package proxmox

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"headroom/agent/api"
	"headroom/agent/managed"
	"headroom/internal/shell"
)

const (
	// maxRemoteCalls is how many requests a node gets at once. It has only three workers.
	maxRemoteCalls = 3
	connectTimeout = 10 * time.Second
	// statusNoConnection and those above it are pveproxy's, when it cannot forward a request to another node.
	statusNoConnection = 595
)

var (
	errOnlyGET      = errors.New("an assessment sends only GET requests")
	errDisconnected = errors.New("the assessment has not read that; run the command again")
)

// session reads the API of one node from another machine. It keeps all answers but statistics, so the managers of all nodes see
// the same cluster, and ask nothing twice.
type session struct {
	*replyBudget
	client  managed.RESTClient
	calls   *semaphore.Weighted
	server  string
	token   string
	answers sync.Map // func() (managed.RESTAnswer, error), by path

	isDisconnected atomic.Bool
}

// disconnect ends all requests to the cluster. The kept answers remain.
func (s *session) disconnect() { s.isDisconnected.Store(true) }

func newSession(access api.AssessAccess) (*session, error) {
	server, err := parseServer(access.URL)
	if err != nil {
		return nil, err
	}
	token, isValid := parseToken(access.Token)
	if !isValid {
		return nil, fmt.Errorf("%w: the token must be USER@REALM!NAME=SECRET, or the output of `pveum user token add` with --output-format json",
			api.ErrInvalid)
	}
	if access.Transport == nil {
		access.Transport = newTransport(newTLSConfig(access), connectTimeout)
	}
	return openSession(server, token, access.Transport, new(replyBudget)), nil
}

func openSession(server, token string, transport http.RoundTripper, budget *replyBudget) *session {
	return &session{
		replyBudget: budget,
		client:      managed.RESTClient{URL: "https://" + server + "/api2/json", Transport: transport},
		calls:       semaphore.NewWeighted(maxRemoteCalls),
		server:      server,
		token:       token,
	}
}

func newTransport(config *tls.Config, dialTimeout time.Duration) *http.Transport {
	return &http.Transport{
		DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: connectTimeout,
		MaxIdleConnsPerHost: maxRemoteCalls,
		IdleConnTimeout:     idleTimeout,
	}
}

// parseServer returns the host and port of a name, or of an address as the browser shows it.
func parseServer(text string) (string, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	text, _, _ = strings.Cut(text, "#")
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || !strings.HasPrefix("/api2/json/", u.Path) {
		return "", fmt.Errorf("%w: give the address of a node with https and without a user or path, such as https://pve1:8006", api.ErrInvalid)
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "8006")), nil
}

// parseToken also accepts the JSON in which pveum prints a new token.
func parseToken(text string) (token string, isValid bool) {
	token = strings.TrimPrefix(strings.TrimSpace(text), "PVEAPIToken=")
	var created struct {
		ID     string `json:"full-tokenid"`
		Secret string `json:"value"`
	}
	if json.Unmarshal([]byte(token), &created) == nil {
		token = created.ID + "=" + created.Secret
	}
	return token, tokenForm.MatchString(token)
}

func newTLSConfig(access api.AssessAccess) *tls.Config {
	if len(access.Fingerprint) == 0 {
		return &tls.Config{RootCAs: access.Roots}
	}
	compareFingerprint := func(state tls.ConnectionState) error {
		if sum := sha256.Sum256(state.PeerCertificates[0].Raw); bytes.Equal(sum[:], access.Fingerprint) {
			return nil
		}
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: errors.New("it has another fingerprint")}
	}
	return &tls.Config{InsecureSkipVerify: true, VerifyConnection: compareFingerprint}
}

func (s *session) tokenID() string {
	id, _, _ := strings.Cut(s.token, "=")
	return id
}

func (s *session) sendRequest(ctx context.Context, method, path string) (managed.RESTAnswer, error) {
	if method != http.MethodGet {
		return managed.RESTAnswer{}, errOnlyGET
	}
	fetchOnce, _ := s.answers.LoadOrStore(path, sync.OnceValues(func() (managed.RESTAnswer, error) { return s.fetchAnswer(ctx, path) }))
	return fetchOnce.(func() (managed.RESTAnswer, error))()
}

func (s *session) fetchRows(ctx context.Context, request statisticsRequest) ([]row, error) {
	answer, err := s.fetchAnswer(ctx, request.formatPath())
	return decodeRows(request.formatPath(), answer, err)
}

func (s *session) fetchAnswer(ctx context.Context, path string) (managed.RESTAnswer, error) {
	if err := s.calls.Acquire(ctx, 1); err != nil {
		return managed.RESTAnswer{}, err
	}
	defer s.calls.Release(1)

	switch {
	case s.isOverBudget():
		return managed.RESTAnswer{}, errOverBudget
	case s.isDisconnected.Load():
		return managed.RESTAnswer{}, errDisconnected
	}

	header := http.Header{"Authorization": {"PVEAPIToken=" + s.token}}
	answer, err := s.client.Call(ctx, http.MethodGet, path, header, "")
	isBrokenOff := answer.Status > statusNoConnection || err != nil && !managed.WasNotSent(err) && !errors.Is(err, context.DeadlineExceeded)
	if isBrokenOff { // as when pveproxy replaces a worker
		answer, err = s.client.Call(ctx, http.MethodGet, path, header, "")
	}
	s.countReply(path, answer.Body)

	switch {
	case ctx.Err() != nil:
		return answer, ctx.Err()
	case err != nil:
		return answer, s.explainFailure(err)
	case answer.Status != http.StatusOK:
		return answer, &managed.RESTError{Status: answer.Status, Text: s.explainRefusal(answer)}
	}
	return answer, nil
}

func (s *session) explainFailure(err error) error {
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		fingerprint := strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(untrusted.UnverifiedCertificates[0].Raw)), " ", ":")
		return fmt.Errorf("the certificate of %s is not trusted (%w), so the token was not sent. "+
			"%s. Or, if `pvenode cert info` on that node shows this fingerprint, "+
			"give --proxmox-fingerprint %s", s.server, untrusted.Err, adviseTrust(untrusted.Err), fingerprint)
	}
	if errors.Is(err, context.DeadlineExceeded) && !managed.WasNotSent(err) {
		return fmt.Errorf("a request through %s got no answer in %v; look for a hanging storage with `pvesm status`", s.server, managed.RESTTimeout)
	}
	return fmt.Errorf("cannot reach %s: %w; check the address and the port, or name another node", s.server, err)
}

// adviseTrust names a CA only where one can help. A certificate from ACME lacks the node's short name and address.
func adviseTrust(err error) string {
	if _, hasOtherName := errors.AsType[x509.HostnameError](err); hasOtherName {
		return "Give --proxmox with a name or address that the certificate lists"
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "Check this machine's clock, or renew the certificate"
	}
	return "Give --proxmox-ca with the CA that issued it, by default a copy of /etc/pve/pve-root-ca.pem"
}

func (s *session) explainRefusal(answer managed.RESTAnswer) string {
	switch reason := readReason(answer); {
	case answer.Status == http.StatusUnauthorized:
		user, _, _ := strings.Cut(s.token, "!")
		return fmt.Sprintf("%s rejects the token %s: its name or secret is wrong, or it has expired; see `pveum user token list %s`",
			s.server, s.tokenID(), shell.Quote(user))
	case answer.Status == http.StatusForbidden:
		return reason + "; " + s.adviseGrant()
	case answer.Status >= statusNoConnection:
		return fmt.Sprintf("%s cannot reach it (%d %s); see `systemctl status pveproxy` there", s.server, answer.Status, reason)
	default:
		return fmt.Sprintf("%s answers %d %s", s.server, answer.Status, reason)
	}
}

// adviseGrant covers privilege separation, with which a token has only what both it and its user were given.
func (s *session) adviseGrant() string {
	grantees := "--tokens " + shell.Quote(s.tokenID())
	if user, _, _ := strings.Cut(s.token, "!"); user != "root@pam" {
		grantees += " --users " + shell.Quote(user)
	}
	return "on a node, run `pveum acl modify / " + grantees + " --roles PVEAuditor`"
}
