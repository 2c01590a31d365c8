package sites

import (
	"context"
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
}

// node is the mesh of one host. It has no streams: simulated hypervisors copy by themselves.
type node struct {
	agent.Mesh
	network *network
	name    string

	leftAt   time.Time // zero while its agent runs
	handlers map[string]mesh.Handler
	tags     mesh.Tags
	digest   mesh.Digest
	digestAt time.Time
}

func (w *network) addNode(name string) *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes = append(w.nodes, &node{network: w, name: name})
	return w.nodes[len(w.nodes)-1]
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
	n.change(func() {
		for _, o := range n.network.nodes {
			if o.Self() == to {
				handle = o.handlers[method]
			}
		}
	})
	if handle == nil {
		return nil, mesh.ErrUnreachable
	}
	answer, err := handle(ctx, n.Self(), body)
	if err != nil {
		return nil, &mesh.RemoteError{Code: http.StatusInternalServerError, Text: err.Error()}
	}
	return answer, nil
}
