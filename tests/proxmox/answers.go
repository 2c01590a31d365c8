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

func (c *Cluster) getStatus(r *request) (any, error) {
	out := []object{{"type": "cluster", "id": "cluster", "name": "stand-in", "nodes": len(c.nodeNames()), "version": 3, "quorate": toNumber(c.hasQuorum())}}
	for i, node := range c.nodeNames() {
		out = append(out, object{"type": "node", "id": "node/" + node, "name": node,
			"nodeid": i + 1, "level": "", "ip": fmt.Sprint("127.0.0.", i+2), "online": toNumber(!c.offline[node]), "local": toNumber(node == r.local)})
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

func (c *Cluster) getOptions(*request) (any, error) {
	out := object{"keyboard": "en-us", "allowed-tags": []string{}}
	if c.rebalances {
		out["crs"] = object{"ha": "dynamic", "ha-auto-rebalance": 1}
	}
	return out, nil
}

// listVisible returns the guests that the token may see.
func (c *Cluster) listVisible() []*guest {
	if !slices.Contains(c.rights, "VM.Audit") {
		return nil
	}
	return slices.Collect(maps.Values(c.guests))
}

func (c *Cluster) listResources(r *request) (any, error) {
	if r.FormValue("type") == "storage" {
		return c.listStorageResources(), nil
	}
	out := []object{}
	for _, g := range c.listVisible() {
		o := describeGuest(g)
		delete(o, "pid")
		maps.Copy(o, object{"id": fmt.Sprint("qemu/", g.vmid), "type": "qemu", "node": g.node, "template": 0})
		if out = append(out, o); g.isPaused {
			o["status"] = g.monitorState()
		}
	}
	for vmid, g := range c.containers {
		o := describeContainer(g)
		delete(o, "pid")
		maps.Copy(o, object{"id": fmt.Sprint("lxc/", vmid), "node": g.node, "template": 0})
		out = append(out, o)
	}
	return out, nil
}

func (c *Cluster) listReplication(*request) (any, error) {
	out := []object{}
	for _, g := range c.listVisible() {
		for i, node := range g.replicas {
			out = append(out, object{"id": fmt.Sprint(g.vmid, "-", i), "type": "local", "guest": g.vmid, "jobnum": i, "source": g.node, "target": node})
		}
	}
	return out, nil
}

func (c *Cluster) getHAStatus(r *request) (any, error) {
	now := time.Now().Format(time.ANSIC)
	quorum := object{"id": "quorum", "type": "quorum", "node": r.local, "status": "OK", "quorate": toNumber(c.hasQuorum())}
	if !c.hasQuorum() {
		quorum["status"] = fmt.Sprintf("No quorum on node '%s'!", r.local)
	}
	if len(c.modes) == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(c.guests)), func(g *guest) bool { return g.haState != "" }) {
		return []object{quorum, {"id": "fencing", "type": "fencing", "node": "h0", "status": "standby (CRM watchdog standby)", "armed-state": "standby"}}, nil
	}
	out := []object{quorum,
		{"id": "master", "type": "master", "node": "h0", "status": fmt.Sprintf("h0 (%s, %s)", cmp.Or(c.modes["master"], "active"), now)},
		{"id": "fencing", "type": "fencing", "node": "h0", "status": "armed (CRM watchdog active)", "armed-state": "armed"}}
	for _, node := range c.nodeNames() {
		out = append(out, object{"id": "lrm:" + node, "type": "lrm", "node": node,
			"status": fmt.Sprintf("%s (%s, watchdog active, %s)", node, cmp.Or(c.modes[node], "active"), now)})
	}
	for _, g := range c.guests {
		if sid := fmt.Sprint("vm:", g.vmid); g.haState != "" {
			out = append(out, object{"id": "service:" + sid, "type": "service", "sid": sid, "node": g.node, "state": g.haState, "crm_state": g.haState,
				"request_state": g.requestedState(), "failback": g.failback, "status": fmt.Sprintf("%s (%s, %s)", sid, g.node, g.haState)})
			if g.group != "" {
				out[len(out)-1]["group"] = g.group
			}
		}
	}
	return out, nil
}

func (c *Cluster) listRules(r *request) (any, error) {
	if c.version < 9 {
		return nil, notImplemented(r)
	}
	return append([]object{}, c.rules...), nil
}

func (c *Cluster) listTasks(r *request) (any, error) {
	var running, ended []object
	since, _ := strconv.ParseInt(r.FormValue("since"), 10, 64)
	for _, t := range slices.Backward(c.tasks) {
		if t.node != r.PathValue("node") || t.begun.Unix() < since || r.Form.Has("vmid") && r.FormValue("vmid") != fmt.Sprint(t.vmid) {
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
	for n := start; n < min(len(t.log), start+limit); n++ {
		out = append(out, object{"n": n + 1, "t": t.log[n]})
	}
	return out, nil
}

func (c *Cluster) stopTask(r *request) (any, error) {
	t, err := c.findTask(r)
	if err == nil && t.user != tokenUser {
		err = &refusal{http.StatusForbidden, fmt.Sprintf("Permission check failed (/nodes/%s, Sys.Modify)", t.node)}
	}
	if err == nil {
		t.isStopped = true
	}
	return nil, err
}

func describeGuest(g *guest) object {
	out := object{"vmid": g.vmid, "name": g.config["name"], "status": "stopped", "cpus": 1, "maxmem": g.memoryMiB << 20, "uptime": 0, "cpu": 0, "mem": 0}
	if g.process != nil {
		out["status"], out["pid"] = "running", g.process.cmd.Process.Pid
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
		if g.node != r.PathValue("node") {
			continue
		}
		if r.FormValue("full") == "1" {
			out = append(out, describeFully(g))
		} else {
			out = append(out, describeGuest(g))
		}
	}
	return out, nil
}

func (c *Cluster) getGuest(r *request) (any, error) {
	out := describeFully(r.guest)
	out["ha"] = object{"managed": toNumber(r.guest.haState != "")}
	return out, nil
}

func (c *Cluster) getRRD(r *request) (any, error) {
	step := map[string]int64{"day": 60, "month": 1800}[r.FormValue("timeframe")]
	out := []object{}
	for i := int64(1440); i > 0 && step > 0; i-- {
		row := object{"time": (time.Now().Unix()/step - i + 1) * step}
		if g := r.guest; g.meanCPU > 0 {
			maps.Copy(row, object{"cpu": g.meanCPU, "maxcpu": 1, "memhost": 30 << 20, "netin": 1000.5, "netout": 20, "diskread": 0, "diskwrite": 4096})
		}
		out = append(out, row)
	}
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
	allowed, others := []string{}, map[string]object{}
	for _, node := range slices.DeleteFunc(c.nodeNames(), func(n string) bool { return n == g.node }) {
		others[node] = object{}
		if slices.Contains(g.lacksStorage, node) {
			others[node]["unavailable_storages"] = []string{"fast"}
		}
		for _, sid := range c.listBound(g, "negative") {
			if vmid, _ := strconv.Atoi(strings.TrimPrefix(sid, "vm:")); c.guests[vmid] != nil && c.guests[vmid].node == node {
				others[node]["blocking-ha-resources"] = []object{{"sid": sid, "cause": "resource-affinity"}}
			}
		}
		if len(others[node]) == 0 {
			allowed = append(allowed, node)
		}
	}
	out := object{"running": toNumber(g.process != nil), "allowed_nodes": allowed, "not_allowed_nodes": others,
		"local_disks": append([]object{}, g.localDisks...), "local_resources": append([]string{}, g.devices...),
		"mapped-resources": []string{}, "mapped-resource-info": object{}, "has-dbus-vmstate": 1}
	if g.haState != "" {
		out["dependent-ha-resources"] = c.listBound(g, "positive")
	}
	return out, nil
}

// listBound returns the other resources in a guest's rules of resource affinity.
func (c *Cluster) listBound(g *guest, affinity string) []string {
	out, sid := []string{}, fmt.Sprint("vm:", g.vmid)
	for _, rule := range c.rules {
		if members := strings.Split(fmt.Sprint(rule["resources"]), ","); rule["type"] == "resource-affinity" && rule["affinity"] == affinity &&
			slices.Contains(members, sid) {
			out = append(out, slices.DeleteFunc(members, func(other string) bool { return other == sid })...)
		}
	}
	return out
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
	case g.replicas != nil && !slices.Contains(g.replicas, to):
		return nil, newServerError("Cannot live-migrate replicated VM to node '%s' - not a replication target.", to)
	case slices.Contains(g.lacksStorage, to):
		return nil, newServerError("storage 'fast' is not available on node '%s'", to)
	}
	return c.startMigration(g, to, tokenUser, r.FormValue("with-local-disks") == "1").upid(), nil
}
