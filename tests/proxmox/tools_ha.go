package proxmox

import (
	"fmt"
	"slices"
)

// haTools are those of ha-manager.
var haTools = []tool{
	{"ha-manager add", 1, onService(addService)},
	{"ha-manager remove", 1, onService(removeService)},
	{"ha-manager rules add node-affinity", 1, newLockedTool((*Cluster).addNodeAffinity)},
	{"ha-manager crm-command node-maintenance", 2, newLockedTool((*Cluster).queueMaintenance)},
}

// onService makes a tool of a change to the guest that an argument such as vm:100 names.
func onService(change func(*Cluster, *guest)) func(*Nodes, toolCall) (string, error) {
	return newLockedTool(func(c *Cluster, call toolCall) (string, error) {
		for _, g := range c.listAll() {
			if g.serviceID() == call.arguments[0] {
				change(c, g)
				return "", nil
			}
		}

		return "", fmt.Errorf("no such resource '%s'", call.arguments[0])
	})
}

func addService(_ *Cluster, g *guest) { g.haState = g.requestedState() }

// removeService also removes the rules that name only this guest, as does the option purge, which is on by default.
func removeService(c *Cluster, g *guest) {
	g.haState = ""
	c.rules = slices.DeleteFunc(c.rules, func(rule object) bool { return rule["resources"] == g.serviceID() })
}

func (c *Cluster) addNodeAffinity(call toolCall) (string, error) {
	options := object{}
	for name, value := range call.options {
		options[name] = value
	}

	return "", c.saveRule(call.arguments[0], options, true)
}

func (c *Cluster) queueMaintenance(call toolCall) (string, error) {
	verb, node := call.arguments[0], call.arguments[1]
	if !slices.Contains(c.nodes, node) {
		return "", fmt.Errorf("no such cluster node '%s'", node)
	}

	if verb == "enable" && (c.offline[node] || c.ha.isDisarmed) {
		return "", fmt.Errorf("node '%s' is offline, or HA is disarmed", node)
	}

	c.ha.requests[node] = verb == "enable"

	return "", nil
}
