package proxmox

import (
	"context"
	"slices"
	"time"
)

// privilegesAge lets a lost privilege be a problem within five minutes.
const privilegesAge = 110 * time.Second

// grant is a privilege on a path.
type grant struct{ privilege, path string }

var (
	migrateGrant = grant{"VM.Migrate", "/vms"}
	// usedGrants are those that the guide gives to the token. The API refuses no list without them: it leaves entries out.
	usedGrants = []grant{{"Sys.Audit", "/"}, {"VM.Audit", "/vms"}, migrateGrant, {"Datastore.Audit", "/storage"}}
)

// grantHistory has the grants that the token has now, and those that it has lost since the agent's start.
type grantHistory struct {
	held, lost []grant
	// unreadMembers has the paths of the guests that are in pools, if the token may read no pool.
	unreadMembers map[string]bool
}

// update returns the history after a new answer. A grant that the token never had is the operator's choice.
func (h grantHistory) update(p privileges) (next grantHistory) {
	for _, g := range usedGrants {
		_, isHeld := p[g.path][g.privilege]
		switch {
		case isHeld:
			next.held = append(next.held, g)
		case slices.Contains(h.held, g) || slices.Contains(h.lost, g):
			next.lost = append(next.lost, g)
		}
	}
	return next
}

// readGrants keeps its last result while the API fails, which other calls report.
func (m *Manager) readGrants(ctx context.Context) (history grantHistory) {
	if !m.isRemote() {
		history, _ = m.grants.Get(ctx, privilegesAge, m.fetchGrants)
	}
	return history
}

func (m *Manager) listLostPrivileges(ctx context.Context) (lost []string) {
	for _, g := range m.readGrants(ctx).lost {
		lost = append(lost, g.privilege+" on "+g.path)
	}
	return lost
}

func (m *Manager) fetchGrants(ctx context.Context) (grantHistory, error) {
	last, _ := m.grants.Last()
	answer, err := getFromAPI[privileges](ctx, m, "/access/permissions")
	if err != nil {
		return last, nil // an error would be retried within seconds
	}

	next := last.update(answer)
	if next.unreadMembers, err = m.findUnreadMembers(ctx, answer); err != nil {
		next.unreadMembers = last.unreadMembers
	}

	if slices.Contains(next.lost, migrateGrant) != slices.Contains(last.lost, migrateGrant) {
		m.outdateAllDetails()
	}
	return next, nil
}

// aclEntry gives somebody a role on a path.
type aclEntry struct {
	Path string `json:"path"`
	Role string `json:"roleid"`
}

// fetchACL is open to any user, and Sys.Audit shows all entries.
func (m *Manager) fetchACL(ctx context.Context) ([]aclEntry, error) {
	return getFromAPI[[]aclEntry](ctx, m, "/access/acl")
}

// outdateAllDetails lets Run check at once which VMs the token may migrate.
func (m *Manager) outdateAllDetails() {
	m.mu.Lock()
	defer m.mu.Unlock()

	for id, d := range m.details {
		d.isOutdated = true
		m.details[id] = d
	}
}
