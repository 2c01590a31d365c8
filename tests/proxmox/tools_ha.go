package proxmox

import (
	"fmt"
	"slices"
	"strings"
)

// haCommand is a command of ha-manager, as PVE/CLI/ha_manager.pm has it.
type haCommand struct {
	name      string
	arguments int
	change    haChange
}

// haChange needs c.mu.
type haChange func(*Cluster, toolCall) error

var haCommands = []haCommand{
	{"ha-manager add", 1, onService(addService)},
	{"ha-manager remove", 1, onService(removeService)},
	{"ha-manager crm-command node-maintenance", 2, (*Cluster).queueMaintenance},

	{"ha-manager groupadd", 1, onVersion(8, (*Cluster).addGroup)},
	{"ha-manager set", 1, (*Cluster).setService},
	{"ha-manager rules add node-affinity", 1, onVersion(9, (*Cluster).addNodeAffinity)},
	{"ha-manager rules add resource-affinity", 1, onVersion(9, (*Cluster).addNegativeAffinity)},
	{"ha-manager rules remove", 1, onVersion(9, (*Cluster).removeRule)},
	{"ha-manager rules set node-affinity", 1, onVersion(9, (*Cluster).setNodeAffinity)},
}

func listHATools() (tools []tool) {
	for _, command := range haCommands {
		run := newLockedTool(func(c *Cluster, call toolCall) (string, error) { return "", command.change(c, call) })
		tools = append(tools, tool{command.name, command.arguments, run})
	}

	return tools
}

// onVersion refuses a change on other major versions of Proxmox VE.
func onVersion(major int, change haChange) haChange {
	return func(c *Cluster, call toolCall) error {
		if c.version != major {
			return fmt.Errorf("unknown command in version %d", c.version)
		}

		return change(c, call)
	}
}

// onService changes the guest that an argument such as vm:100 names.
func onService(change func(*Cluster, *guest)) haChange {
	return func(c *Cluster, call toolCall) error {
		for _, g := range c.listAll() {
			if g.serviceID() == call.arguments[0] {
				change(c, g)
				return nil
			}
		}

		return fmt.Errorf("no such resource '%s'", call.arguments[0])
	}
}

// setService knows the option group, and the states "ignored" and "started".
func (c *Cluster) setService(call toolCall) error {
	state := call.options["state"]
	if state == "" {
		return onVersion(8, (*Cluster).setGroup)(c, call)
	}

	return onService(func(_ *Cluster, g *guest) {
		g.isIgnored, g.haState = state == "ignored", strings.TrimPrefix(state, "ignored")
	})(c, call)
}

func addService(_ *Cluster, g *guest) { g.haState = g.requestedState() }

// removeService also removes the rules that name only this guest, as does the option purge, which is on by default.
func removeService(c *Cluster, g *guest) {
	g.haState = ""
	c.rules = slices.DeleteFunc(c.rules, func(rule object) bool { return rule["resources"] == g.serviceID() })
}

func (c *Cluster) queueMaintenance(call toolCall) error {
	verb, node := call.arguments[0], call.arguments[1]
	if !slices.Contains(c.nodes, node) {
		return fmt.Errorf("no such cluster node '%s'", node)
	}

	if verb == "enable" && (c.offline[node] || c.ha.isDisarmed) {
		return fmt.Errorf("node '%s' is offline, or HA is disarmed", node)
	}

	c.ha.requests[node] = verb == "enable"

	return nil
}
