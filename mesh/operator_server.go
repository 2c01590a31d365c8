package mesh

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	// methodDirectory is the only method of the RPC that operators may call: nothing -> directory.
	methodDirectory = "directory"
	// A host answers this many requests of all operators at a time, and of one. They do not count
	// among those of the hosts, so operators cannot hold up a migration.
	maxOperatorRequests = 64
	maxRequestsOfOne    = 16
	// operatorWriteTimeout is how long an operator may take to accept one piece of an answer.
	operatorWriteTimeout = 30 * time.Second
)

// directory is what a host tells an operator about the cluster. It has no secret.
type directory struct {
	Members []MemberAddress `json:"members"`
	// Revoked is a list of Revocation that the CA has signed; empty if there is none.
	Revoked []byte `json:"revoked,omitempty"`
}

// OperatorHandler answers an HTTP request of an operator, whose certificate was verified. It must
// refuse the orders of an operator who may only read, and return when the request's context ends.
type OperatorHandler = func(o Operator, w http.ResponseWriter, r *http.Request)

// HandleOperators sets the handler of operators' requests. Hosts never reach it.
func (m *Mesh) HandleOperators(fn OperatorHandler) {
	m.server.operators.mu.Lock()
	defer m.server.operators.mu.Unlock()
	m.server.operators.handler = fn
}

// operatorRequests are those that a host is answering.
type operatorRequests struct {
	answerDirectory Handler

	mu      sync.Mutex
	handler OperatorHandler // guarded by mu
	running int             // guarded by mu
	byName  map[string]int  // of running; guarded by mu
}

// begin counts a request and returns its handler. Without an error, the caller must call end.
func (o *operatorRequests) begin(name string) (OperatorHandler, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.handler == nil:
		return nil, errors.New("this host does not answer operators yet: try again")
	case o.byName[name] >= maxRequestsOfOne:
		return nil, fmt.Errorf("this host is answering %d requests of %s already: end one, or try again", maxRequestsOfOne, name)
	case o.running >= maxOperatorRequests:
		return nil, errors.New("this host is answering too many requests of operators: try again")
	}
	o.running++
	o.byName[name]++
	return o.handler, nil
}

func (o *operatorRequests) end(name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.running--
	if o.byName[name]--; o.byName[name] == 0 {
		delete(o.byName, name)
	}
}

// claimedOperator returns the operator that a chain names, before it is verified.
func (id *identity) claimedOperator(chain []*x509.Certificate) (Operator, bool) {
	if len(chain) == 0 {
		return Operator{}, false
	}
	return operatorFromCert(chain[0], id.cluster)
}

// verifyOperator fails unless the chain, which names o, is trusted now. Then it also returns the
// reason under which the refusal is counted.
func (id *identity) verifyOperator(o Operator, chain []*x509.Certificate) (string, error) {
	_, pool := id.currentCert()
	if reason, err := verifyChain(chain, pool, x509.ExtKeyUsageClientAuth, time.Now()); err != nil {
		return reason, fmt.Errorf("operator %s: %w", o.Name, err)
	}
	if t, _ := id.currentTrust(); t != nil && t.isRevoked(o.RevocationID(), chain[0]) {
		return "rpc_revoked", fmt.Errorf("%w: operator %s was revoked", ErrForeignCertificate, o.Name)
	}
	return "", nil
}

// admitOperator is verifyOperator for a caller at an address. It counts the chains that it refuses.
func (id *identity) admitOperator(o Operator, chain []*x509.Certificate, from string) error {
	reason, err := id.verifyOperator(o, chain)
	if err != nil {
		id.refusals.countRefusal(reason, from, err)
	}
	return err
}

// serveOperator answers the request of one who claims to be an operator. It never reaches the handlers of hosts.
func (s *rpcServer) serveOperator(w http.ResponseWriter, r *http.Request, o Operator) {
	if err := s.identity.admitOperator(o, r.TLS.PeerCertificates, r.RemoteAddr); err != nil {
		w.Header().Set("Connection", "close")
		writeProblem(w, http.StatusForbidden, err)
		return
	}
	handler, err := s.operators.begin(o.Name)
	if err != nil {
		s.refusals.countRefusal("rpc_overloaded", r.RemoteAddr, err)
		writeProblem(w, http.StatusServiceUnavailable, err)
		return
	}
	defer s.operators.end(o.Name)
	if r.URL.Path == rpcPrefix+methodDirectory {
		s.runHandler(w, r, o.RevocationID(), s.operators.answerDirectory, nil)
		return
	}
	ctx, cancel := context.WithDeadline(r.Context(), o.Expires)
	defer cancel()
	// An answer may take longer than one to a host, and a stream of events does not end.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // fails only if the caller is gone
	handler(o, deadlineWriter{w}, r.WithContext(ctx))
}

// writeProblem refuses an operator in the form of RFC 9457, as the agent's API does.
func writeProblem(w http.ResponseWriter, status int, err error) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	// This fails only if the caller is gone.
	_ = json.NewEncoder(w).Encode(struct {
		Title  string `json:"title"`
		Status int    `json:"status"`
		Detail string `json:"detail"`
	}{http.StatusText(status), status, err.Error()})
}

// deadlineWriter gives each write operatorWriteTimeout.
type deadlineWriter struct{ http.ResponseWriter }

func (w deadlineWriter) Write(b []byte) (int, error) {
	if err := http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(operatorWriteTimeout)); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap lets an http.ResponseController flush.
func (w deadlineWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (m *Mesh) answerDirectory(context.Context, HostID, []byte) ([]byte, error) {
	_, signed := m.identity.currentTrust()
	return json.Marshal(directory{Members: m.listAddresses(), Revoked: publicPart(signed)})
}
