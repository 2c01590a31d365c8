package proxmox

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The answers in this file follow PVE/API2/HA/Status.pm, Groups.pm and Rules.pm of pve-ha-manager.

func (c *Cluster) listServices() []*guest {
	return slices.DeleteFunc(c.listAll(), func(g *guest) bool { return g.haState == "" })
}

func (c *Cluster) getHAStatus(r *request) (any, error) {
	now := time.Now().Format(time.ANSIC)
	quorum := object{"id": "quorum", "type": "quorum", "node": r.local, "status": "OK", "quorate": toNumber(c.isQuorate(r.local))}
	if !c.hasQuorum() {
		quorum["status"] = fmt.Sprintf("No quorum on node '%s'!", r.local)
	}
	fencing := object{"id": "fencing", "type": "fencing", "node": "h0", "status": "standby (CRM watchdog standby)", "armed-state": "standby"}
	out, watchdog := []object{quorum}, ""
	if c.version >= 9 {
		out, watchdog = append(out, fencing), "watchdog active, "
	}
	services := c.listServices()
	if len(c.modes) == 0 && len(services) == 0 && !c.ha.isDisarmed {
		return out, nil
	}
	fencing["status"], fencing["armed-state"] = "armed (CRM watchdog active)", "armed"
	if c.ha.isDisarmed {
		fencing["status"], fencing["armed-state"] = "disarmed, resource mode: freeze (CRM watchdog released)", "disarmed"
	}
	out = append(out, object{"id": "master", "type": "master", "node": "h0", "status": fmt.Sprintf("h0 (%s, %s)", cmp.Or(c.modes["master"], "active"), now)})
	for _, node := range c.nodeNames() {
		watchdog := watchdog
		if c.modes[node] == "idle" {
			watchdog = strings.Replace(watchdog, "active", "standby", 1)
		}
		mode, written := cmp.Or(c.modes[node], "active"), now
		if since := c.outages[node].since; c.hasFailed(node) && time.Since(since) > lrmPatience {
			mode, written = "old timestamp - dead?", since.Format(time.ANSIC)
			watchdog = strings.Replace(watchdog, "active", "standby", 1)
		}
		manager := object{"id": "lrm:" + node, "type": "lrm", "node": node,
			"status": fmt.Sprintf("%s (%s, %s%s)", node, mode, watchdog, written)}
		c.addMaintenanceRequest(manager, node)
		out = append(out, manager)
	}
	for _, g := range services {
		out = append(out, c.describeService(g))
	}
	for _, g := range c.listAll() {
		if sid := g.serviceID(); g.isIgnored {
			out = append(out, object{"id": "service:" + sid, "type": "service", "sid": sid, "node": g.node, "state": "ignored", "request_state": "ignored"})
		}
	}
	return out, nil
}

// addMaintenanceRequest follows version 9.3, which shows a request before the node's mode changes.
func (c *Cluster) addMaintenanceRequest(manager object, node string) {
	if c.version < 9 {
		return
	}

	_, isQueued := c.ha.requests[node]

	isRequested, isAccepted := c.ha.accepted[node]
	if !isAccepted {
		isRequested = c.modes[node] == maintenanceMode
	}

	manager["maintenance-request-queued"] = toNumber(isQueued)
	manager["maintenance-requested"] = toNumber(isRequested)
}

func (c *Cluster) describeService(g *guest) object {
	sid, state := g.serviceID(), c.findCRMState(g)
	if state == "started" && g.isRestarting && !c.offline[g.node] { // get_verbose_service_state in PVE/HA/Tools.pm
		state = "starting"
	}
	o := object{"id": "service:" + sid, "type": "service", "sid": sid, "node": g.node, "state": state, "crm_state": c.findCRMState(g),
		"request_state": g.requestedState(), "status": fmt.Sprintf("%s (%s, %s)", sid, g.node, state)}
	if c.version >= 9 {
		o["failback"], o["auto-rebalance"] = g.failback, toNumber(!g.lacksAutoRebalance)
	}
	if g.group != "" {
		o["group"] = g.group
	}
	return o
}

func (c *Cluster) getManagerStatus(r *request) (any, error) {
	managers := object{}
	for _, node := range c.nodeNames() {
		mode := "active"
		if c.modes[node] == maintenanceMode {
			mode = "maintenance"
		}
		managers[node] = object{"mode": mode, "state": mode, "timestamp": time.Now().Unix()}
	}
	return object{
		"manager_status": c.describeManager(),
		"lrm_status":     managers,
		"quorum":         object{"node": r.local, "quorate": toNumber(c.hasQuorum())},
	}, nil
}

// describeManager returns the content of /etc/pve/ha/manager_status.
func (c *Cluster) describeManager() object {
	nodes, services := object{}, object{}
	for _, node := range c.nodeNames() {
		nodes[node] = "online"
		if c.modes[node] == maintenanceMode {
			nodes[node] = "maintenance"
		} else if c.offline[node] {
			nodes[node] = "unknown"
		}
	}
	for _, g := range c.listServices() {
		service := object{"node": g.node, "state": g.haState}
		if g.haState == "started" && g.process != nil {
			service["running"] = 1
		}
		if g.haTarget != "" {
			service["target"] = g.haTarget
		}
		if g.evacuatedFrom != "" {
			service["maintenance_node"] = g.evacuatedFrom
		}
		services[g.serviceID()] = service
	}
	return object{"master_node": "h0", "node_status": nodes, "service_status": services, "timestamp": time.Now().Unix()}
}

func (c *Cluster) listGroups(*request) (any, error) {
	if c.version >= 9 && len(c.groups) == 0 {
		return nil, newServerError("cannot index groups: ha groups have been migrated to rules")
	}
	return append([]object{}, c.groups...), nil
}

func (c *Cluster) listRules(r *request) (any, error) {
	if c.version < 9 {
		return nil, notImplemented(r)
	}
	return append([]object{}, c.rules...), nil
}
