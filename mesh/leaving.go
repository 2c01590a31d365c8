package mesh

import (
	"cmp"
	"sync"
	"time"

	"github.com/hashicorp/serf/serf"
)

// maxLeaveTime is longer than a host takes to leave.
const maxLeaveTime = 2 * (2*broadcastTimeout + leaveDelay)

// leavingMembers corrects a flaw of Serf. If the leave message of a restarted agent reaches a host after
// its new join, the agent stays "leaving" there for ever, although it answers every probe.
type leavingMembers struct {
	mu    sync.Mutex
	since map[string]time.Time // by ID; guarded by mu
}

// reviveStuck marks the members as alive that have been leaving for more than maxLeaveTime.
func (l *leavingMembers) reviveStuck(members []serf.Member, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	previous := l.since
	l.since = nil
	for i := range members {
		member := &members[i]
		if member.Status != serf.StatusLeaving {
			continue
		}
		if l.since == nil {
			l.since = map[string]time.Time{}
		}
		l.since[member.Name] = cmp.Or(previous[member.Name], now)
		if now.Sub(l.since[member.Name]) > maxLeaveTime {
			member.Status = serf.StatusAlive
		}
	}
}

func (m *Mesh) listSerfMembers() []serf.Member {
	members := m.serf.Members()
	m.leaving.reviveStuck(members, time.Now())
	return members
}
