package proxmox

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// getStatus misses a quorum by `pvecm expected`, because pvedaemon keeps this answer until the members change.
func (c *Cluster) getStatus(r *request) (any, error) {
	out := []object{{"type": "cluster", "id": "cluster", "name": clusterName, "nodes": len(c.nodeNames()), "version": 3,
		"quorate": toNumber(c.isQuorate(r.local) && c.expectedVotes == 0)}}
	for i, node := range c.nodeNames() {
		out = append(out, object{"type": "node", "id": "node/" + node, "name": node,
			"nodeid": i + 1, "level": "", "ip": findNodeAddress(i).String(),
			"online": toNumber(c.seesOnline(r.local, node)), "local": toNumber(node == r.local)})
	}
	return out, nil
}

func (c *Cluster) listVoters(*request) (any, error) {
	var out []object
	for i, node := range c.nodeNames() {
		out = append(out, object{"name": node, "node": node, "nodeid": fmt.Sprint(i + 1), "quorum_votes": "1", "ring0_addr": fmt.Sprint("127.0.0.", i+2)})
	}
	return out, nil
}

// getQDevice follows status (pve-cluster 9.1.6, PVE/API2/ClusterConfig.pm).
func (c *Cluster) getQDevice(*request) (any, error) {
	if !c.hasQDevice {
		return object{}, nil
	}
	return object{"Algorithm": "Fifty-Fifty split", "Model": "Net", "State": "Connected", "Tie-breaker": "Node with lowest node ID",
		"Last poll call": time.Now().Format("2006-01-02T15:04:05") + " (cast vote)"}, nil
}

func (c *Cluster) getOptions(*request) (any, error) {
	out := object{"keyboard": "en-us", "allowed-tags": []string{}}
	if c.rebalances {
		out["crs"] = object{"ha": c.findScheduler(), "ha-auto-rebalance": 1}
	} else if c.scheduler != "" {
		out["crs"] = object{"ha": c.scheduler}
	}
	return out, nil
}

// listVisible returns the guests that the token may see.
func (c *Cluster) listVisible() []*guest {
	if !slices.Contains(c.rights, "VM.Audit") {
		return nil
	}
	return c.listAll()
}

// listAll returns the VMs and containers by vmid.
func (c *Cluster) listAll() []*guest {
	all := slices.AppendSeq(slices.Collect(maps.Values(c.guests)), maps.Values(c.containers))
	slices.SortFunc(all, func(a, b *guest) int { return cmp.Compare(a.vmid, b.vmid) })
	return all
}

// listResources follows resources (pve-manager, PVE/API2/Cluster.pm), which hides a pool without Pool.Audit.
func (c *Cluster) listResources(r *request) (any, error) {
	if r.FormValue("type") == "storage" {
		return c.listStorageResources(), nil
	}
	out := []object{}
	for _, g := range c.listVisible() {
		describe := describeGuest
		if g.isContainer {
			describe = describeContainer
		}
		o := describe(g)
		delete(o, "pid")
		delete(o, "cpus")
		maps.Copy(o, object{"id": fmt.Sprint(g.kind(), "/", g.vmid), "type": g.kind(), "node": g.node, "maxcpu": g.cores})
		o["template"] = toNumber(g.config["template"] == 1)
		if g.isPaused {
			o["status"] = g.monitorState()
		}
		c.addOutage(o, g)
		if g.haState != "" {
			o["hastate"] = c.findCRMState(g)
		}
		if g.pool != "" && slices.Contains(c.rights, "Pool.Audit") {
			o["pool"] = g.pool
		}
		out = append(out, o)
	}
	return out, nil
}

// listTasks follows node_tasks (pve-manager, PVE/API2/Tasks.pm).
func (c *Cluster) listTasks(r *request) (any, error) {
	var running, ended []object
	since, _ := strconv.ParseInt(r.FormValue("since"), 10, 64)
	for _, t := range slices.Backward(c.tasks) {
		if t.node != r.PathValue("node") || t.begun.Unix() < since || r.Form.Has("vmid") && r.FormValue("vmid") != fmt.Sprint(t.vmid) {
			continue
		}
		if r.Form.Has("typefilter") && r.FormValue("typefilter") != t.kind || t.status != "" && r.FormValue("source") == "active" {
			continue
		}
		if !strings.Contains(strings.ToLower(t.user), strings.ToLower(r.FormValue("userfilter"))) {
			continue
		}
		if o := t.describe(); t.status != "" {
			ended = append(ended, o)
		} else if source := r.FormValue("source"); source == "all" || source == "active" {
			running = append(running, o)
		}
	}
	return slices.Concat([]object{}, running, ended), nil
}

func (c *Cluster) listClusterTasks(*request) (any, error) {
	out := []object{}
	for _, t := range slices.Backward(c.tasks) {
		out = append(out, t.describe())
	}
	return out, nil
}

func (c *Cluster) findTask(r *request) (*task, error) {
	if i := slices.IndexFunc(c.tasks, func(t *task) bool { return t.upid() == r.PathValue("upid") }); i >= 0 {
		return c.tasks[i], nil
	}
	return nil, newServerError("no such task")
}

func (c *Cluster) getLog(r *request) (any, error) {
	t, err := c.findTask(r)
	if err != nil {
		return nil, err
	}
	if len(t.log) == 0 {
		return []object{{"n": 1, "t": "no content"}}, nil
	}
	start, _ := strconv.Atoi(r.FormValue("start"))
	limit, _ := strconv.Atoi(cmp.Or(r.FormValue("limit"), "50"))
	out := []object{}
	for n := start; n < min(len(t.log), start+cmp.Or(limit, len(t.log))); n++ {
		out = append(out, object{"n": n + 1, "t": t.log[n]})
	}
	return out, nil
}

func (c *Cluster) stopTask(r *request) (any, error) {
	t, err := c.findTask(r)
	if err == nil && t.user != r.user {
		err = &refusal{http.StatusForbidden, fmt.Sprintf("Permission check failed (/nodes/%s, Sys.Modify)", t.node)}
	}
	if err == nil {
		t.isStopped = true
	}
	return nil, err
}

func describeGuest(g *guest) object {
	out := object{"vmid": g.vmid, "name": g.name(), "status": "stopped", "cpus": g.cores, "maxmem": g.memoryMiB << 20, "uptime": 0, "cpu": 0, "mem": 0}
	if g.process != nil {
		out["status"], out["pid"] = "running", g.process.pid
		out["uptime"] = int(g.uptime.Seconds())
	}
	for _, key := range []string{"lock", "tags", "template"} {
		if value, ok := g.config[key]; ok {
			out[key] = value
		}
	}
	return out
}

func (c *Cluster) listGuests(r *request) (any, error) {
	out := []object{}
	for _, g := range c.listVisible() {
		if g.isContainer || g.node != r.PathValue("node") {
			continue
		}
		if r.FormValue("full") == "1" {
			out = append(out, c.describeFully(g))
		} else {
			out = append(out, c.addMemoryUse(describeGuest(g), g))
		}
	}
	return out, nil
}

func (c *Cluster) getGuest(r *request) (any, error) {
	out := c.describeFully(r.guest)
	out["ha"] = object{"managed": toNumber(r.guest.haState != "")}
	return out, nil
}

// checkGuest is what both the check and the order begin with.
func (c *Cluster) checkGuest(g *guest) error {
	if !c.hasQuorum() {
		return newServerError("cluster not ready - no quorum?")
	}
	if lock, ok := g.config["lock"]; ok {
		return newServerError("VM is locked (%s)", lock)
	}
	return nil
}

func (c *Cluster) checkMigration(r *request) (any, error) {
	g := r.guest
	if err := c.checkGuest(g); err != nil {
		return nil, err
	}
	allowed, others := c.checkDestinations(g)
	out := object{"running": toNumber(g.process != nil), "allowed_nodes": allowed, "not_allowed_nodes": others,
		"local_disks": append([]object{}, g.localDisks...), "local_resources": append([]string{}, g.devices...),
		"mapped-resources": []string{}, "mapped-resource-info": object{}, "has-dbus-vmstate": 1}
	if g.haState != "" {
		out["dependent-ha-resources"] = c.listPartnerIDs(g)
	}
	return out, nil
}

// checkDestinations follows get_resource_motion_info (pve-ha-manager, PVE/HA/Config.pm), which ignores node affinity.
func (c *Cluster) checkDestinations(g *guest) (allowed []string, others map[string]object) {
	allowed, others = []string{}, map[string]object{}
	for _, node := range slices.DeleteFunc(c.nodeNames(), func(n string) bool { return n == g.node }) {
		others[node] = object{}
		if slices.Contains(g.lacksStorage, node) {
			others[node]["unavailable_storages"] = []string{"fast"}
		}
		for _, other := range c.listBound(g, "negative") {
			if other.node == node && other.haTarget == "" {
				others[node]["blocking-ha-resources"] = []object{{"sid": other.serviceID(), "cause": "resource-affinity"}}
			}
		}
		if len(others[node]) == 0 {
			allowed = append(allowed, node)
		}
	}
	return allowed, others
}

func (c *Cluster) listPartnerIDs(g *guest) []string {
	ids := []string{}
	for _, partner := range c.listBound(g, "positive") {
		ids = append(ids, partner.serviceID())
	}
	return ids
}

func (c *Cluster) requestMigration(r *request) (any, error) {
	g, to := r.guest, r.FormValue("target")
	switch err := c.checkGuest(g); {
	case to == g.node:
		return nil, &refusal{http.StatusBadRequest, "Parameter verification failed."}
	case err != nil:
		return nil, err
	case !slices.Contains(c.nodeNames(), to):
		return nil, newServerError("no such cluster node '%s'", to)
	case g.process != nil && r.FormValue("online") != "1":
		return nil, newServerError("can't migrate running VM without --online")
	case g.process != nil && g.haState == "" && g.replicas != nil && !slices.Contains(g.replicas, to): // HA forces it
		return nil, newServerError("Cannot live-migrate replicated VM to node '%s' - not a replication target.", to)
	case slices.Contains(g.lacksStorage, to):
		return nil, newServerError("storage 'fast' is not available on node '%s'", to)
	}
	return c.startMigration(g, to, r.user, r.FormValue("with-local-disks") == "1").upid(), nil
}
