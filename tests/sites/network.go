package sites

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"headroom/agent"
	"headroom/mesh"
)

// reapTime is how long gossip lists a host that has left.
const reapTime = 24 * time.Hour

// network stands in for the mesh of all hosts.
type network struct {
	mu    sync.Mutex // guards all nodes too
	nodes []*node
	// loss is the share of the calls of which the request or the answer is lost.
	loss float64
}

// node is the mesh of one host. It has no streams: simulated hypervisors copy by themselves.
type node struct {
	agent.Mesh
	network *network
	name    string
	machine *machine

	isCutOff bool      // from all others
	leftAt   time.Time // zero while its agent runs
	handlers map[string]mesh.Handler
	tags     mesh.Tags
	digest   mesh.Digest
	digestAt time.Time
}

func (w *network) addNode(name string, m *machine) *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes = append(w.nodes, &node{network: w, name: name, machine: m})
	return w.nodes[len(w.nodes)-1]
}

func (w *network) setLoss(share float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loss = share
}

func (n *node) setCutOff(isCutOff bool) { n.change(func() { n.isCutOff = isCutOff }) }

// reaches says whether packets get to another node. The caller holds the lock.
func (n *node) reaches(o *node) bool { return n == o || !n.isCutOff && !o.isCutOff }

// findMachine returns that of a host which packets get to; nil: there is none.
func (n *node) findMachine(name string) (m *machine) {
	n.change(func() {
		for _, o := range n.network.nodes {
			if o.name == name && n.reaches(o) {
				m = o.machine
			}
		}
	})
	return m
}

func (n *node) change(do func()) {
	n.network.mu.Lock()
	defer n.network.mu.Unlock()
	do()
}

func (n *node) join() {
	n.change(func() { n.leftAt, n.handlers = time.Time{}, map[string]mesh.Handler{} })
}
func (n *node) leave() { n.change(func() { n.leftAt, n.handlers = time.Now(), nil }) }

// ForgetInGossip lets gossip forget a host whose agent is stopped, as it does after a day.
func (h *Host) ForgetInGossip() { h.node.change(func() { h.node.leftAt = time.Now().Add(-reapTime) }) }

func (n *node) Self() mesh.HostID                         { return mesh.HostID(n.name) }
func (n *node) Stable() (bool, string)                    { return true, "" }
func (n *node) HandleStream(string, mesh.StreamHandler)   {}
func (n *node) HealthScore() int                          { return 0 }
func (n *node) Stats() mesh.Stats                         { return mesh.Stats{} }
func (n *node) Announce(mesh.Announcement) error          { return nil }
func (n *node) Subscribe(int) (<-chan mesh.Event, func()) { return make(chan mesh.Event), func() {} }

func (n *node) Members() (out []mesh.Member) {
	n.change(func() {
		for _, o := range n.network.nodes {
			m := mesh.Member{ID: o.Self(), Name: o.name, Addr: o.name + ":7946", Status: mesh.StatusAlive, Tags: o.tags,
				Digest: o.digest, HasDigest: !o.digestAt.IsZero(), DigestAge: time.Since(o.digestAt)}
			if !o.leftAt.IsZero() {
				m.Status = mesh.StatusLeft
			}
			if !n.reaches(o) {
				m.Status = mesh.StatusFailed
			}
			if o.leftAt.IsZero() || time.Since(o.leftAt) < reapTime {
				out = append(out, m)
			}
		}
	})
	return out
}

func (n *node) PublishDigest(d mesh.Digest) (bool, error) {
	n.change(func() { n.digest, n.digestAt = d, time.Now() })
	return true, nil
}

func (n *node) SetTags(t mesh.Tags) error {
	n.change(func() { n.tags = t })
	return nil
}

func (n *node) Handle(method string, fn mesh.Handler) { n.change(func() { n.handlers[method] = fn }) }

func (n *node) Call(ctx context.Context, to mesh.HostID, method string, body []byte) ([]byte, error) {
	var handle mesh.Handler
	var loss float64
	n.change(func() {
		loss = n.network.loss
		for _, o := range n.network.nodes {
			if o.Self() == to && n.reaches(o) {
				handle = o.handlers[method]
			}
		}
	})
	if handle == nil || rand.Float64() < loss/2 {
		return nil, mesh.ErrUnreachable
	}
	answer, err := handle(ctx, n.Self(), body)
	if rand.Float64() < loss/2 {
		return nil, mesh.ErrUnreachable
	}
	if err != nil {
		return nil, &mesh.RemoteError{Code: http.StatusInternalServerError, Text: err.Error()}
	}
	return answer, nil
}
