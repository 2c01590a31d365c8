package proxmox

import (
	"context"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/journal"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/rules"
	"headroom/internal/blocker"
	"headroom/internal/names"
	"headroom/internal/rulekind"
)

const (
	poolPrivilege = "Pool.Audit"
	// commentsAge is how long a changed comment of a resource pool may go unnoticed.
	commentsAge = time.Minute
)

// poolMember is a guest that has rules from its resource pool.
type poolMember struct {
	Pool string `json:"pool"`
	// Tags has a line "TAG POOL" for each rule, those of the guest's own pool before those of its parents.
	Tags string `json:"tags"`
	// IsHidden is true while the token may not read the pool. The rest is then as it was last read.
	IsHidden bool `json:"hidden,omitempty"`
}

// poolRules reads the rules in the comments of resource pools. Without the privilege, the API does not show
// which pool a guest is in. So the members are stored: a token that has never seen any needs no privilege.
type poolRules struct {
	comments managed.Cache[map[string]string] // by pool
	// stored is nil until UseJournal.
	stored *journal.Map[word, poolMember]
}

// UseJournal reads the members of pools that an earlier agent has seen. upgradedAt is as in driver.Agent.
func (m *Manager) UseJournal(j journal.Journal, upgradedAt time.Time) (err error) {
	m.upgradedAt = upgradedAt
	m.poolRules.stored, err = journal.OpenMap[word, poolMember](j, "pool-member/")
	return err
}

// readPoolMembers returns the guests of all nodes that have rules from a pool, by vmid.
func (m *Manager) readPoolMembers(ctx context.Context, guests map[word]resource) (map[word]poolMember, error) {
	comments, err := m.readPoolComments(ctx, guests)
	if err != nil {
		return nil, err
	}

	members := map[word]poolMember{}

	for vmid, g := range guests {
		if tags := listPoolTags(string(g.Pool), comments); tags != "" {
			members[vmid] = poolMember{Pool: string(g.Pool), Tags: tags}
		}
	}

	stored := m.poolRules.stored
	if stored == nil {
		return members, nil
	}

	if err := m.keepHiddenMembers(ctx, guests, comments, members); err != nil {
		return nil, err
	}

	stored.Edit(func(all map[word]poolMember) {
		clear(all)
		maps.Copy(all, members)
	})

	_ = stored.Flush() // the next reading tries again, and a full disk has its own alarm

	return members, nil
}

// readPoolComments asks nothing unless a guest is in a pool, and asks at once for a new pool.
func (m *Manager) readPoolComments(ctx context.Context, guests map[word]resource) (map[string]string, error) {
	known, _ := m.poolRules.comments.Last()
	hasPools := false

	for _, g := range guests {
		_, isKnown := known[string(g.Pool)]
		hasPools = hasPools || g.Pool != ""

		if g.Pool != "" && !isKnown {
			m.poolRules.comments.Forget()
		}
	}

	if !hasPools {
		return nil, nil
	}

	return m.poolRules.comments.Get(ctx, commentsAge, m.fetchPoolComments)
}

func (m *Manager) fetchPoolComments(ctx context.Context) (map[string]string, error) {
	pools, err := getFromAPI[[]struct {
		ID      word `json:"poolid"`
		Comment word `json:"comment"`
	}](ctx, m, "/pools")

	comments := map[string]string{}
	for _, pool := range pools {
		comments[string(pool.ID)] = string(pool.Comment)
	}

	return comments, err
}

// listPoolTags returns poolMember.Tags. A nested pool, such as "prod/db", also has the rules of "prod".
func listPoolTags(pool string, comments map[string]string) string {
	var lines strings.Builder

	for hasPool := pool != ""; hasPool; pool, _, hasPool = strings.CutLast(pool, "/") {
		for _, found := range tagInProse.FindAllStringSubmatch(comments[pool], -1) {
			if tag := found[1]; resemblesRule(tag) {
				lines.WriteString(tag + " " + pool + "\n")
			}
		}
	}

	return lines.String()
}

// tagInProse finds a tag between any punctuation, but not in a path or an address.
var tagInProse = regexp.MustCompile(`(?i)(?:^|[^\w./@])(headroom\.[\w+.-]*\w)`)

// resemblesRule is false for a word such as "headroom.toml". A misspelt kind is a rule that is not understood.
func resemblesRule(tag string) bool {
	kinds := rulekind.ListNames(func(rulekind.Kind) bool { return true })
	kind := strings.ToLower(readTag(tag).Kind)

	return slices.Contains(kinds, kind) || names.Nearest(kind, kinds) != ""
}

// keepHiddenMembers restores the stored members that have lost rules only because the token may not read them.
func (m *Manager) keepHiddenMembers(
	ctx context.Context,
	guests map[word]resource,
	comments map[string]string,
	members map[word]poolMember,
) error {
	isHidden := map[string]bool{}

	for vmid, last := range m.poolRules.stored.Load() {
		g, exists := guests[vmid]
		if !exists || g.Pool != "" && string(g.Pool) != last.Pool {
			continue
		}

		for pool := range last.listPools() {
			if _, isListed := comments[pool]; isListed && g.Pool != "" {
				continue
			}

			if _, wasAsked := isHidden[pool]; !wasAsked {
				mayRead, err := m.mayReadPool(ctx, pool)
				if err != nil {
					return err
				}

				isHidden[pool] = !mayRead
			}

			if isHidden[pool] {
				last.IsHidden = true
				members[vmid] = last
			}
		}
	}

	return nil
}

func (m *Manager) mayReadPool(ctx context.Context, pool string) (bool, error) {
	path := "/pool/" + pool
	granted, err := getFromAPI[privileges](ctx, m, "/access/permissions?"+url.Values{"path": {path}}.Encode())
	_, mayRead := granted[path][poolPrivilege]

	return mayRead, err
}

// findUnreadMembers finds the members of pools, by their paths such as /vms/100, among a token's privileges.
// Those have a path for each of them, and otherwise only for a guest with an ACL.
func (m *Manager) findUnreadMembers(ctx context.Context, granted privileges) (map[string]bool, error) {
	members := map[string]bool{}

	for path, given := range granted {
		if _, mayRead := given[poolPrivilege]; mayRead && strings.HasPrefix(path, "/pool") {
			return nil, nil
		}

		if strings.HasPrefix(path, "/vms/") {
			members[path] = true
		}
	}

	if len(members) == 0 {
		return nil, nil
	}

	entries, err := m.fetchACL(ctx)
	for _, entry := range entries {
		delete(members, entry.Path)
	}

	return members, err
}

// listPools returns the guest's own pool, and those of its parents that give it a rule.
func (p poolMember) listPools() map[string]bool {
	pools := map[string]bool{p.Pool: true}

	for line := range strings.Lines(p.Tags) {
		_, pool, _ := strings.Cut(strings.TrimSpace(line), " ")
		pools[pool] = true
	}

	return pools
}

// applyPoolRules adds the rules of a guest's pool to its own. Those that are nearer to the guest overrule the others.
func (c *cluster) applyPoolRules(dom *platform.Domain, g *guest, written map[string][]api.Rule) {
	if _, isKnown := c.poolMembers[g.VMID]; !isKnown && c.unreadMembers["/vms/"+string(g.VMID)] {
		dom.AddBlocker(
			blocker.New(blocker.Held, "the unknown rules of its resource pool, which the token may not read"),
		)
	}

	var (
		nearer   []api.Rule
		lastPool string
	)

	for line := range strings.Lines(c.poolMembers[g.VMID].Tags) {
		tag, pool, _ := strings.Cut(strings.TrimSpace(line), " ")
		if pool != lastPool {
			nearer, lastPool = slices.Concat(slices.Collect(maps.Values(written))...), pool
		}

		rule := c.nameVMID(readTag(tag))
		namesItself := slices.ContainsFunc([]string{string(g.Name), dom.Name, dom.Alias}, func(name string) bool {
			return rules.NamesGuest(rule, name)
		})

		if !namesItself && !rules.IsOverruled(rule, nearer) {
			written["tag "+tag+poolOrigin+pool] = []api.Rule{rule}
		}
	}
}

// poolOrigin joins a tag and its pool in the origin of a rule.
const poolOrigin = " in the comment of pool "

func (c *cluster) listHiddenPools() (pools []string) {
	for _, member := range c.poolMembers {
		if member.IsHidden {
			pools = append(pools, member.Pool)
		}
	}

	slices.Sort(pools)

	return slices.Compact(pools)
}

// readClusterWith is readCluster, but asks again if a new guest may be in a pool with rules.
func (m *Manager) readClusterWith(ctx context.Context, last *cluster, running []guest) (cluster, error) {
	comments, _ := m.poolRules.comments.Last()
	isNew := func(g guest) bool { return last.resources[g.VMID].VMID == "" }

	if len(comments) == 0 || !slices.ContainsFunc(running, isNew) {
		return *last, nil
	}

	m.cluster.Forget()

	return m.readCluster(ctx)
}
