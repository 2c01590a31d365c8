package mesh

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/serf/serf"
)

const shutdownText = "gossip has shut itself down: does another host have the same machine-id?"

// receivedDigest is a peer's digest and the time when it arrived, on this host's
// monotonic clock.
type receivedDigest struct {
	digest     Digest
	receivedAt time.Time
	// rejoined is set when the peer has joined or left since. Its agent may have
	// been restarted with an earlier clock, and its sequence numbers be lower.
	rejoined bool
}

func (d receivedDigest) isValid(now time.Time) bool {
	return now.Sub(d.receivedAt) <= d.digest.ValidFor
}

// handleSerfEvents receives Serf's events until Serf shuts down. It must not call
// methods of Serf that can block: Serf holds its locks while it sends an event, so
// that would be a deadlock.
func (m *Mesh) handleSerfEvents() {
	for {
		select {
		case ev := <-m.events:
			if len(m.events) == cap(m.events)-1 {
				m.refusals.countRefusal("event_backlog", "", "events from gossip may be lost")
			}
			switch e := ev.(type) {
			case serf.MemberEvent:
				m.handleMemberEvent(e)
			case serf.UserEvent:
				m.handleUserEvent(e.Name, e.Payload)
			}
		case <-m.serf.ShutdownCh():
			if m.runCtx.Err() == nil {
				m.log.Error(shutdownText)
				m.notifySubscribers(Event{Kind: EventDown, Host: m.cfg.ID, Name: m.cfg.Name, Text: shutdownText})
			}
			return
		}
	}
}

func (m *Mesh) handleMemberEvent(e serf.MemberEvent) {
	now := time.Now()
	m.mu.Lock()
	for _, s := range e.Members {
		m.recordMemberChange(e.Type, HostID(s.Name), now)
		m.names[HostID(s.Name)] = decodeTags(s.Tags).Name
	}
	m.mu.Unlock()
	for _, s := range e.Members {
		m.notifySubscribers(Event{Kind: e.Type.String(), Host: HostID(s.Name), Name: decodeTags(s.Tags).Name, Text: s.Addr.String()})
	}
	if e.Type == serf.EventMemberReap {
		m.mu.Lock()
		for _, s := range e.Members {
			delete(m.names, HostID(s.Name))
		}
		m.mu.Unlock()
	}
}

// recordMemberChange notes that a host joined, left or failed. New tags are no
// change of membership, and neither is it when Serf forgets a host that left a day
// ago. The caller holds mu.
func (m *Mesh) recordMemberChange(kind serf.EventType, id HostID, now time.Time) {
	switch kind {
	case serf.EventMemberUpdate:
		return
	case serf.EventMemberReap:
		delete(m.digests, id)
		delete(m.aliveSince, id)
		return
	case serf.EventMemberJoin:
		m.aliveSince[id] = now
		m.noteFirstPeer(id)
	default:
		delete(m.aliveSince, id)
	}
	if d, ok := m.digests[id]; ok {
		d.rejoined = true
		m.digests[id] = d
	}
	if slices.ContainsFunc(m.listSleepingHosts(), func(sleepingHost Member) bool { return sleepingHost.ID == id }) {
		return
	}
	m.lastChange = now
	m.changes = append(m.changes, memberChange{id, now})
	for len(m.changes) > maxPeers || now.Sub(m.changes[0].at) > churnWindow {
		m.changes = m.changes[1:]
	}
}

// handleUserEvent reads a digest or an announcement. It counts malformed ones and
// ignores them.
func (m *Mesh) handleUserEvent(name string, payload []byte) {
	switch name {
	case eventDigest:
		from, d, err := decodeDigest(payload)
		switch {
		case errors.Is(err, errDigestVersion):
			m.refusals.countRefusal("digest_version", "", err)
		case err != nil:
			m.refusals.countRefusal("digest_malformed", "", err)
		default:
			m.storeDigest(from, d)
		}
	case eventAnnouncement:
		n, err := decodeAnnouncement(payload)
		if err != nil {
			m.refusals.countRefusal("announcement_malformed", "", err)
			return
		}
		m.mu.Lock()
		name := m.names[n.Host]
		m.mu.Unlock()
		m.notifySubscribers(Event{Kind: EventAnnouncement, Host: n.Host, Name: name, Text: n.Kind + " " + n.Detail, Announcement: &n})
	default:
		m.refusals.countRefusal("event_unknown", "", replaceUnprintable(truncate(name, 64)))
	}
}

// storeDigest keeps the newest digest of each host. It ignores a digest that is
// older than a valid one of the same run of the peer's agent, because gossip
// repeats and reorders events.
func (m *Mesh) storeDigest(from HostID, d Digest) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	old, known := m.digests[from]
	if known && d.Seq <= old.digest.Seq && old.isValid(now) && !old.rejoined {
		return
	}
	if !known && len(m.digests) >= maxPeers {
		for id, r := range m.digests {
			if !r.isValid(now) {
				delete(m.digests, id)
			}
		}
		if len(m.digests) >= maxPeers {
			m.refusals.countRefusal("digest_overflow", "", string(from))
			return
		}
	}
	m.digests[from] = receivedDigest{digest: d, receivedAt: now}
}

// notifySubscribers sends an event to every subscriber. It does not wait: if a
// subscriber's channel is full, the event is dropped and counted.
func (m *Mesh) notifySubscribers(ev Event) {
	ev.At = time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ch := range m.subscribers {
		select {
		case ch <- ev:
		default:
			m.droppedEvents++
		}
	}
}

// Subscribe returns a channel with all events from now on, and a function that ends
// the subscription. The channel buffers the given number of events, at least one. It
// is closed when the mesh closes.
func (m *Mesh) Subscribe(buffer int) (<-chan Event, func()) {
	ch := make(chan Event, max(1, buffer))
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.subscribers == nil {
		close(ch)
		return ch, func() {}
	}
	id := m.nextSubscriber
	m.nextSubscriber++
	m.subscribers[id] = ch
	return ch, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.subscribers, id)
	}
}
