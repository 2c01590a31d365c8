package proxmox

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/platform"
)

// readTerraform looks for signs of the provider bpg/proxmox, which replaces a guest that has changed its node.
func (d details) readTerraform(g *guest) platform.Terraform {
	found := platform.Terraform{
		HasUser:             d.creator == terraformCreator,
		HasHarmlessProvider: readNotes(d.config) == telmateNote,
		HasConsent:          hasConsentTag(g),
		HowToConsent:        "add the tag " + api.Consent + " to its resource",
		InheritedSigns:      d.inheritedSigns,
	}

	if signs := listSigns(g.Tags, d.config); len(signs) > 0 {
		found.Sign, found.Signs = signs[0].kind, digestSigns(signs)
	}
	return found
}

func hasConsentTag(g *guest) bool {
	return slices.Contains(splitTags(strings.ToLower(string(g.Tags))), api.Consent)
}

// creator says whose guest it is, as far as the task log of its node tells.
type creator uint8

const (
	unreadCreator creator = iota
	otherCreator
	terraformCreator
)

// terraformUsers are parts of the names of users and tokens. The providers' manuals advise such names.
var terraformUsers = []string{"terraform", "tofu"}

// owningTasks create, restore or start a guest. Like cloningTasks, they show whose it is, which a backup, a snapshot or a
// console does not.
var owningTasks = []string{
	"qmcreate", "qmrestore", "qmstart",
	"vzcreate", "vzrestore", "vzstart",
	"hastart",
}

// maxTerraformTasks is more than a node's log keeps.
const maxTerraformTasks = 5000

// terraformTasks are those of the users of Terraform on a node.
type terraformTasks struct {
	owning []task
	clones []clone
}

// listForGuest returns the tasks that have made or started a guest with a vmid.
func (all terraformTasks) listForGuest(vmid word) []task {
	tasks := slices.DeleteFunc(slices.Clone(all.owning), func(t task) bool { return t.VMID != vmid })
	for _, c := range all.clones {
		if c.newVMID == vmid {
			tasks = append(tasks, c.task)
		}
	}
	return tasks
}

// addCreator completes the details that were just fetched. A failure is also their problem, unless this is an assessment.
func (m *Manager) addCreator(ctx context.Context, node string, g *guest, d *details) (err error) {
	if last := m.detailsOf(g.id); last.pid == g.PID && last.creator != unreadCreator {
		d.creator, d.inheritedSigns = last.creator, last.inheritedSigns
		return nil
	}

	d.creator, err = m.findCreator(ctx, node, g, d.config)
	if d.creator == otherCreator {
		d.inheritedSigns = m.findInheritedSigns(ctx, g, d.config)
	}
	if err == nil || m.isRemote() {
		return nil
	}

	d.problem = err.Error()
	return err
}

// findLogAge returns how old a list of tasks may be. It must have the task that has started the guest.
func findLogAge(g *guest) time.Duration {
	if g.UptimeS > 0 {
		return min(freshDetails, time.Duration(g.UptimeS)*time.Second)
	}
	return freshDetails
}

func (m *Manager) findCreator(ctx context.Context, node string, g *guest, config map[string]word) (creator, error) {
	tasks, err := m.terraformLog.Get(ctx, findLogAge(g), func(ctx context.Context) (terraformTasks, error) {
		return m.fetchTerraformTasks(ctx, node)
	})
	if err != nil {
		return unreadCreator, err
	}

	ofGuest := tasks.listForGuest(g.VMID)
	if len(ofGuest) == 0 {
		return otherCreator, nil
	}

	created, err := m.findCreation(ctx, g, config) // an earlier guest may have had the vmid
	if err != nil {
		return unreadCreator, err
	}
	if slices.ContainsFunc(ofGuest, func(t task) bool { return t.Ended == 0 || t.Ended >= created }) {
		return terraformCreator, nil
	}
	return otherCreator, nil
}

func (m *Manager) fetchTerraformTasks(ctx context.Context, node string) (all terraformTasks, _ error) {
	for _, user := range terraformUsers {
		query := fmt.Sprintf("/tasks?source=all&userfilter=%s&limit=%d", user, maxTerraformTasks)
		tasks, err := getFromAPI[[]task](ctx, m, formatNodePath(node)+query)
		if err != nil {
			return terraformTasks{}, err
		}

		for _, t := range tasks {
			name := strings.ToLower(t.findUser())

			switch {
			case !strings.Contains(name, user) || !api.NamesTerraform(name):
			case slices.Contains(owningTasks, t.Type):
				all.owning = append(all.owning, t)
			case slices.Contains(cloningTasks, t.Type):
				all.clones = append(all.clones, clone{task: t})
			}
		}
	}

	known, _ := m.terraformLog.Last()
	m.nameClones(ctx, all.clones, known.clones) // without a log, the first start of a clone still tells
	return all, nil
}

// findUser returns the user with its token. That is the last field of an ID such as "UPID:pve1:…:qmcreate:200:terraform@pve!provider:".
func (t *task) findUser() string {
	fields := strings.Split(strings.TrimSuffix(t.ID, ":"), ":")
	return fields[len(fields)-1]
}
