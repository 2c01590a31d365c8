package proxmox

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/agent/recording"
	"headroom/agent/safety"
	"headroom/internal/names"
	"headroom/internal/units"
)

// listUnknowns names only what matters in this cluster.
func (r *clusterReader) listUnknowns(ctx context.Context) (unknowns []api.AssessUnknown) {
	addDoubt := func(subject api.AssessSubject, text string) {
		unknowns = append(unknowns, api.AssessUnknown{Subject: subject, Text: text, AffectsFailover: true})
	}
	addIfAny := func(subject api.AssessSubject, format string, items []string) {
		if slices.SortFunc(items, names.Compare); len(items) > 0 {
			addDoubt(subject, fmt.Sprintf(format, names.ListFew(items)))
		}
	}
	if len(r.nodes) == 2 && r.nodes[0].expectedVotes == 2 {
		addDoubt(api.SubjectQuorum, "The API does not show corosync's option two_node, with which one of two nodes keeps the quorum. "+
			"It is assumed to be off: see /etc/pve/corosync.conf.")
	}
	if !r.privileges.showsStorages() {
		addDoubt(api.SubjectStorage, "The token lacks Datastore.Audit, so full storages are not shown, all disks are assumed to be local, "+
			"and VMs that seem able to migrate may have local disks; "+r.adviseGrant()+".")
	}
	if r.privileges.showsBridges() {
		addIfAny(api.SubjectNetworks, "Guests use bridges that the API does not list, and every node is assumed to have them: %s.", r.hiddenBridges)
	} else if len(r.hiddenBridges) > 0 {
		addDoubt(api.SubjectNetworks, "The token lacks SDN.Audit, so every node is assumed to have all bridges; "+r.adviseGrant()+".")
	}
	addIfAny(api.SubjectGuests, "These guests migrated or stopped while the cluster was read, and are left out: %s. Run the command again.",
		r.listUnreadGuests())
	addIfAny(api.SubjectGuests, "A permission of their own hides these guests from the token, so they are left out: %s. See `pveum acl list`.",
		slices.Concat(r.privileges.listHiddenGuests(), r.listDeniedGuests(ctx)))
	addIfAny(api.SubjectHugePages, "The API does not show reserved huge pages, so every node is assumed to allocate them from free memory for %s.",
		r.selectGuests(func(_ *Manager, dom *platform.Domain) bool { return dom.HugePageKiB > 0 }))
	addIfAny(api.SubjectHostFiles, "The API does not show local files such as snippets and devices, so every node is assumed to have those of %s.",
		r.selectGuests(func(m *Manager, dom *platform.Domain) bool {
			return len(safety.Check(ctx, dom.Hardware.Claims, m).Warnings) > 0
		}))
	addIfAny(api.SubjectCPUModels, "Processors with different names and equal features are assumed to be one model, for the CPU type host of %s.",
		r.selectGuests(func(m *Manager, dom *platform.Domain) bool { return dom.CPUModel != "" && r.hasAssumedTwin(m.remote) }))
	addIfAny(api.SubjectCPUModels, "The nodes' processors differ, and every node is assumed to run the named CPU types of %s.",
		r.selectGuests(r.hasUncertainCPUType))
	unknowns = append(unknowns, r.describeUnrecorded()...)
	addIfAny(api.SubjectHistory, "The statistics of these guests and their nodes lack more than a day of the last week, so N+1 may miss peaks: %s. "+
		"Give another node to --proxmox, or repeat the assessment later.",
		r.selectGuests(func(m *Manager, dom *platform.Domain) bool { return slices.Contains(m.remote.interrupted, dom.ID) }))
	switch step := r.findMonthStep(); {
	case step >= longestRow:
		unknowns = append(unknowns, api.AssessUnknown{Subject: api.SubjectHistory,
			Text: "Proxmox VE 8 keeps 30-minute means for only 35 hours. So the report covers at most a week, N+1 and balancing use its 3-hour means, " +
				"and the runway uses 12-hour means. CPU peaks are understated, but not for the VMs' sizes."})
	case step > maxRowStep:
		unknowns = append(unknowns, api.AssessUnknown{Subject: api.SubjectHistory,
			Text: fmt.Sprintf("This version shows a month only in %.0f-hour means, which the runway uses. The report covers at most a week.", step.Hours())})
	}
	return append(unknowns, r.checkHistoryLength()...)
}

func (r *clusterReader) describeUnrecorded() []api.AssessUnknown {
	guests := r.selectGuests(func(m *Manager, dom *platform.Domain) bool { return slices.Contains(m.remote.unrecorded, dom.ID) })
	if len(guests) == 0 {
		return nil
	}

	slices.SortFunc(guests, names.Compare)
	text := "Proxmox VE has no statistics of the last week for these guests, so their CPU demand is unknown: " + names.ListFew(guests) +
		". They are assumed to use all their vCPUs. Unless they have just started, see `systemctl status pvestatd rrdcached` on their nodes."
	return []api.AssessUnknown{{Subject: api.SubjectHistory, Text: text, AffectsFailover: true, IsWorstCase: true}}
}

// checkHistoryLength finds a node with longer statistics by its storages, because only those requests are forwarded.
func (r *clusterReader) checkHistoryLength() []api.AssessUnknown {
	length := r.findHistoryLength()
	longest, better := length+units.Day, ""
	for _, n := range r.nodes {
		for _, pool := range n.Pools {
			age := pool.Used.FindAge(r.began)
			if age > longest && n.Name != r.cluster.node {
				longest, better = age, n.Name
			}
		}
	}

	u := api.AssessUnknown{Subject: api.SubjectHistory, AffectsFailover: length < 7*units.Day}
	u.Text = fmt.Sprintf("The statistics on %s cover only %.1f days", r.cluster.node, length.Hours()/24)
	if u.AffectsFailover {
		u.Text += ", and N+1 needs a week"
	}
	switch {
	case better != "":
		u.Text += fmt.Sprintf(". Those on %s cover %.0f: give that node to --proxmox.", better, longest.Hours()/24)
	case u.AffectsFailover:
		u.Text += ". Give an older node to --proxmox, or repeat the assessment later."
	default:
		return nil
	}
	return []api.AssessUnknown{u}
}

func (r *clusterReader) discardRoughMemory(ctx context.Context) []api.AssessUnknown {
	var discarded []string
	for _, n := range r.nodes {
		discarded = append(discarded, n.discardRoughMemory(ctx)...)
	}
	if len(discarded) == 0 {
		return nil
	}
	text := "The memory size of these VMs is not judged, because no balloon driver reports their use: " + names.ListFew(discarded) + "."
	return []api.AssessUnknown{{Subject: api.SubjectSizes, Text: text}}
}

// checkGrowth notices guests that have replaced others, which look like growth because the others' history is not read.
func (r *clusterReader) checkGrowth() []api.AssessUnknown {
	const week, leastShare = 7 * units.Day, 0.02
	var recorded recording.Series[float64] // all statistics are from the files of one node, and share its gaps
	for _, n := range r.nodes {
		if n.Name == r.cluster.node {
			recorded = n.past.usedMiB
		}
	}
	findGrowth := func(s recording.Series[float64]) float64 {
		return s.Average(recorded, r.began, week) - s.Average(recorded, r.began.Add(-3*week), week)
	}
	var ofNodes, ofGuests, used float64
	for _, n := range r.nodes {
		ofNodes += findGrowth(n.past.usedMiB)
		used += n.past.usedMiB.Average(recorded, r.began, week)
		for _, g := range n.Guests {
			ofGuests += findGrowth(g.UsedMiB)
		}
	}
	if used == 0 || ofGuests < leastShare*used || ofNodes > ofGuests/2 || len(r.nodes) < len(r.cluster.online) {
		return nil
	}
	text := fmt.Sprintf("In three weeks, the memory use of today's guests grew by %s, but that of the nodes by %s. "+
		"Only agents keep the load of deleted guests.", units.FormatSize(ofGuests), units.FormatSize(max(0, ofNodes)))
	return []api.AssessUnknown{{Subject: api.SubjectGrowth, Text: text}}
}

func (r *clusterReader) selectGuests(matches func(*Manager, *platform.Domain) bool) (selected []string) {
	for _, n := range r.nodes {
		for i := range n.domains {
			if matches(n.manager, &n.domains[i]) {
				selected = append(selected, n.domains[i].Name)
			}
		}
	}
	return selected
}

func (r *clusterReader) hasUncertainCPUType(_ *Manager, dom *platform.Domain) bool {
	return slices.ContainsFunc(r.nodes, func(n *remoteNode) bool { return n.manager.host.CPU.CheckNamedType(dom.Hardware.Claims) != nil })
}

// hasAssumedTwin reports whether nameProcessors has given a node's model to a processor with another name.
func (r *clusterReader) hasAssumedTwin(n *remoteNode) bool {
	return slices.ContainsFunc(r.nodes, func(other *remoteNode) bool {
		return other.manager.host.CPU.Model == n.manager.host.CPU.Model && other.status.CPU.Model != n.status.CPU.Model
	})
}

// listUnreadGuests returns the vmids that ran at the start on a node that has answered, and that no node has shown.
func (r *clusterReader) listUnreadGuests() (unread []string) {
	for _, n := range r.nodes {
		for _, g := range n.listed {
			unread = append(unread, string(g.VMID))
		}
		for vmid, g := range r.cluster.resources {
			if g.Status == "running" && string(g.Node) == n.Name {
				unread = append(unread, string(vmid))
			}
		}
	}
	slices.Sort(unread)
	return slices.DeleteFunc(slices.Compact(unread), func(vmid string) bool {
		return slices.ContainsFunc(r.nodes, func(n *remoteNode) bool { return n.configs[word(vmid)] != nil })
	})
}

// listDeniedGuests returns the guests and pools that the role NoAccess hides. The token's privileges have every path of an
// ACL but those on which it has none, so an entry for another user hides nothing.
func (r *clusterReader) listDeniedGuests(ctx context.Context) (denied []string) {
	entries, _ := r.nodes[0].manager.fetchACL(ctx)

	for _, entry := range entries {
		if entry.Role != "NoAccess" || len(r.privileges[entry.Path]) > 0 {
			continue
		}
		if vmid, isGuest := strings.CutPrefix(entry.Path, "/vms/"); isGuest {
			denied = append(denied, vmid)
		}
		if pool, isPool := strings.CutPrefix(entry.Path, "/pool/"); isPool {
			denied = append(denied, "those of the pool "+pool)
		}
	}

	slices.Sort(denied)
	return slices.Compact(denied)
}

// listHiddenGuests returns those on which the token has some privilege, but not that to see them.
func (p privileges) listHiddenGuests() (hidden []string) {
	for path, given := range p {
		vmid, isGuest := strings.CutPrefix(path, "/vms/")
		if _, isVisible := given["VM.Audit"]; isGuest && !isVisible {
			hidden = append(hidden, vmid)
		}
	}
	return hidden
}
