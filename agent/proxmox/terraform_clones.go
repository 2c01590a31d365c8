package proxmox

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/agent/recording"
)

// A clone inherits the tags, the notes and the settings of its template, and so its signs of Terraform. They do not hold
// a clone that a person has made. Whatever cannot be read about a clone leaves it held.

var cloningTasks = []string{"qmclone", "vzclone"}

// maxCloneLogs bounds the calls for one list of tasks.
const maxCloneLogs = 256

// clone is a task that clones the guest task.VMID.
type clone struct {
	task
	// newVMID is empty if the task's log has not told.
	newVMID word
}

// isByPerson is false for a token and for root@pam, as which the providers often log in.
func (c *clone) isByPerson() bool {
	user := c.findUser()
	return !strings.Contains(user, "!") && user != "root@pam" && !api.NamesTerraform(strings.ToLower(user))
}

// findInheritedSigns returns the digest of a guest's signs if a person has cloned it, and its template has them all.
func (m *Manager) findInheritedSigns(ctx context.Context, g *guest, config map[string]word) platform.SignsDigest {
	signs := listSigns(g.Tags, config)
	if len(signs) == 0 || slices.Contains(signs, ownSign) || hasConsentTag(g) {
		return ""
	}

	made, isClone := m.findClone(ctx, g, config)
	if !isClone || !made.isByPerson() {
		return ""
	}

	c, _ := m.cluster.Last()
	template, exists := c.resources[made.VMID]
	if !exists {
		return ""
	}

	templateConfig, err := m.fetchConfig(ctx, string(template.Node), template.reference())
	if err != nil {
		return ""
	}

	inherited := listSigns(templateConfig["tags"], templateConfig)
	if slices.ContainsFunc(signs, func(s sign) bool { return !slices.Contains(inherited, s) }) {
		return ""
	}

	return digestSigns(signs)
}

// findClone returns the task that has made a guest, if that is certain.
func (m *Manager) findClone(ctx context.Context, g *guest, config map[string]word) (clone, bool) {
	clones, err := m.cloneLog.Get(ctx, findLogAge(g), m.fetchClones)
	if err != nil {
		return clone{}, false
	}

	i := slices.IndexFunc(clones, func(c clone) bool { return c.newVMID == g.VMID || c.newVMID == "" })
	if i < 0 || clones[i].newVMID == "" {
		return clone{}, false
	}

	created, err := m.findCreation(ctx, g, config) // an earlier guest may have had the vmid

	return clones[i], err == nil && clones[i].Ended >= created
}

// fetchClones returns the finished clones of all nodes, the newest first. It leaves out those from before an upgrade of
// the agent, because their owners may rely on the hold, and those that are older than the known deletions of guests.
func (m *Manager) fetchClones(ctx context.Context) (clones []clone, _ error) {
	c, _ := m.cluster.Last()
	since := max(time.Now().Add(-recording.Length).Truncate(time.Hour).Unix(), m.upgradedAt.Unix())

	for node := range c.online { // one that is offline may have made a newer clone with the same vmid
		for _, kind := range cloningTasks {
			query := fmt.Sprintf("/tasks?typefilter=%s&since=%d&limit=%d", kind, since, maxTerraformTasks)
			tasks, err := getFromAPI[[]task](ctx, m, formatNodePath(node)+query)
			if err != nil {
				return nil, err
			}

			for _, t := range tasks {
				if t.Type == kind && !t.hasFailed() {
					clones = append(clones, clone{task: t})
				}
			}
		}
	}

	slices.SortStableFunc(clones, func(a, b clone) int { return cmp.Compare(b.Ended, a.Ended) })

	// Only a person's clone can release a guest, so the logs of older ones are not needed.
	for len(clones) > 0 && !clones[len(clones)-1].isByPerson() {
		clones = clones[:len(clones)-1]
	}

	known, _ := m.cloneLog.Last()
	m.nameClones(ctx, clones, known)

	return clones, nil
}

// nameClones sets the new vmids of clones, from an earlier list or from their logs.
func (m *Manager) nameClones(ctx context.Context, clones, known []clone) {
	fetched := 0

	for i := range clones {
		c := &clones[i]
		k := slices.IndexFunc(known, func(before clone) bool { return before.ID == c.ID && before.Ended != 0 })

		if k >= 0 {
			c.newVMID = known[k].newVMID
		} else if !c.hasFailed() && fetched < maxCloneLogs {
			c.newVMID = m.fetchClonedVMID(ctx, &c.task)
			fetched++
		}
	}
}

var cloneLine = regexp.MustCompile(`^creating a clone of (?:VM|container) \d+ with ID (\d+)$`)

// fetchClonedVMID returns "" if the log is gone, or of a version that lacks the line.
func (m *Manager) fetchClonedVMID(ctx context.Context, t *task) (vmid word) {
	node, _, _ := strings.Cut(strings.TrimPrefix(t.ID, "UPID:"), ":")

	m.fetchLogLines(ctx, taskPath(node, t.ID), 0, func(line string) {
		if match := cloneLine.FindStringSubmatch(line); match != nil {
			vmid = word(match[1])
		}
	})

	return vmid
}
