package mesh

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/serf/serf"
)

const (
	// Membership is unstable if more than churnShare of the members changed within
	// churnWindow.
	churnShare  = 0.1
	churnWindow = time.Minute
	// coordinatesAfter is how long network coordinates need to settle.
	coordinatesAfter = 5 * time.Minute
)

// memberChange records that a host joined, left or failed.
type memberChange struct {
	host HostID
	at   time.Time
}

// Members returns all hosts of the cluster, including this one, ordered by ID. Hosts
// that failed or left stay in the list for a day.
func (m *Mesh) Members() []Member {
	list := m.listSerfMembers()
	out := make([]Member, 0, len(list))
	now := time.Now()
	for _, s := range list {
		n := Member{ID: HostID(s.Name), Addr: formatGossipAddress(s),
			Status: statusOf(s.Status), Tags: decodeTags(s.Tags)}
		n.Name = n.Tags.Name
		n.RTT, n.RTTKnown = m.roundTripTime(n.ID, now)
		out = append(out, n)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range out {
		n := &out[i]
		if h, ok := m.digests[n.ID]; ok && h.isValid(now) {
			n.Digest, n.HasDigest, n.DigestAge = h.digest, true, now.Sub(h.receivedAt)
		}
	}
	slices.SortFunc(out, func(a, b Member) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return out
}

func formatGossipAddress(s serf.Member) string {
	return net.JoinHostPort(s.Addr.String(), strconv.Itoa(int(s.Port)))
}

func statusOf(s serf.MemberStatus) Status {
	switch s {
	case serf.StatusAlive:
		return StatusAlive
	case serf.StatusLeaving:
		return StatusLeaving
	case serf.StatusLeft:
		return StatusLeft
	}
	return StatusFailed
}

// roundTripTime estimates the round-trip time to a peer. It reports false until the
// coordinates of both hosts have had time to settle.
func (m *Mesh) roundTripTime(peer HostID, now time.Time) (time.Duration, bool) {
	m.mu.Lock()
	since, alive := m.aliveSince[peer]
	m.mu.Unlock()
	if peer == m.cfg.ID || !alive || now.Sub(since) < coordinatesAfter || now.Sub(m.started) < coordinatesAfter {
		return 0, false
	}
	here, err := m.serf.GetCoordinate()
	if err != nil {
		return 0, false
	}
	there, ok := m.serf.GetCachedCoordinate(string(peer))
	if !ok {
		return 0, false
	}
	return here.DistanceTo(there), true
}

// Stable reports whether membership has been stable for long enough to plan migrations,
// and if not, why. There are two conditions. No member joined, left or failed within
// StableAfter. And at most a tenth of the members did within three times StableAfter,
// or within a minute if that is shorter.
func (m *Mesh) Stable() (bool, string) {
	if err := m.checkRunning(); err != nil {
		return false, err.Error()
	}
	if cert, _ := m.identity.currentCert(); hasExpired(cert.Leaf) {
		return false, "this host's certificate has expired: " + adviceToRenew
	}
	members := m.serf.NumNodes()
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.joinErr != nil {
		return false, "not joined: " + m.joinErr.Error()
	}
	if quiet := now.Sub(m.lastChange); quiet < m.cfg.StableAfter {
		return false, fmt.Sprintf("membership changed %.0f s ago, %v without change are needed", quiet.Seconds(), m.cfg.StableAfter)
	}
	window := min(churnWindow, 3*m.cfg.StableAfter)
	if n := m.countChangedMembers(now, window); float64(n) > churnShare*float64(members) {
		return false, fmt.Sprintf("%d of %d members joined, left or failed within %v", n, members, window)
	}
	return true, ""
}

// SetSleepers tells the mesh which hosts have switched themselves off. It is no change for Stable when they leave and
// join, and the machine with the CA's key is told of them. list must not call the mesh.
func (m *Mesh) SetSleepers(list func() []Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sleepingHosts = list
}

// listSleepingHosts returns the hosts that sleep. The caller holds mu.
func (m *Mesh) listSleepingHosts() []Member {
	if m.sleepingHosts == nil {
		return nil
	}
	return m.sleepingHosts()
}

// countChangedMembers counts the members that joined, left or failed within the window.
// The caller holds mu.
func (m *Mesh) countChangedMembers(now time.Time, window time.Duration) int {
	hosts := map[HostID]bool{}
	for _, c := range m.changes {
		if now.Sub(c.at) < window {
			hosts[c.host] = true
		}
	}
	return len(hosts)
}

// HealthScore returns memberlist's estimate of how slowly this host responds, from 0
// (normal) to 7.
func (m *Mesh) HealthScore() int {
	members := m.serf.Memberlist()

	// Failed probes raise the score, and only successful ones lower it. The last host has nobody to probe.
	if members.NumMembers() <= 1 {
		return 0
	}

	return members.GetHealthScore()
}
