package proxmox

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// runHAManager runs a printed command on a cluster without nodes. No word may have a space. The caller holds c.mu.
func (c *Cluster) runHAManager(line string) error {
	words, options := splitOptions(strings.Fields(strings.ReplaceAll(line, "'", "")))

	for _, command := range haCommands {
		if arguments, isMatch := matchCommand(words, command.name, command.arguments); isMatch {
			return command.change(c, toolCall{arguments: arguments, options: options})
		}
	}

	return fmt.Errorf("the mock does not know the command %q", words)
}

func (c *Cluster) addGroup(call toolCall) error {
	name := call.arguments[0]
	if slices.ContainsFunc(c.groups, func(group object) bool { return group["group"] == name }) {
		return fmt.Errorf("ha group ID '%s' already defined", name)
	}

	group := object{"group": name, "type": "group"}
	copyHAOptions(group, call.options)
	c.groups = append(c.groups, group)
	return nil
}

func (c *Cluster) setGroup(call toolCall) error {
	id, name := call.arguments[0], call.options["group"]
	services := c.listServices()
	i := slices.IndexFunc(services, func(g *guest) bool { return g.serviceID() == id })
	if i < 0 || !slices.ContainsFunc(c.groups, func(group object) bool { return group["group"] == name }) {
		return fmt.Errorf("no such resource '%s' or group '%s'", id, name)
	}

	services[i].group = name
	return nil
}

func copyHAOptions(to object, options map[string]string) {
	for key, value := range options {
		to[key] = value
		if value == "1" {
			to[key] = 1
		}
	}
}

func (c *Cluster) addNodeAffinity(call toolCall) error { return c.saveRule(call, true) }
func (c *Cluster) setNodeAffinity(call toolCall) error { return c.saveRule(call, false) }

func (c *Cluster) removeRule(call toolCall) error {
	i := slices.IndexFunc(c.rules, func(rule object) bool { return rule["rule"] == call.arguments[0] })
	if i < 0 {
		return fmt.Errorf("no such ha rule '%s'", call.arguments[0])
	}

	c.rules = slices.Delete(c.rules, i, i+1)
	return nil
}

// addNegativeAffinity has the feasibility checks of PVE/HA/Rules.pm and Rules/ResourceAffinity.pm.
func (c *Cluster) addNegativeAffinity(call toolCall) error {
	rule := object{"rule": call.arguments[0], "type": "resource-affinity"}
	copyHAOptions(rule, call.options)

	members := listMembers(rule)
	isTaken := slices.ContainsFunc(c.rules, func(other object) bool { return other["rule"] == rule["rule"] })
	if isTaken || rule["affinity"] != "negative" || len(members) < 2 || len(members) > len(c.nodes) {
		return fmt.Errorf("rule '%s' is invalid", rule["rule"])
	}

	c.rules = append(c.rules, rule)
	for _, other := range c.rules {
		if other["type"] != "node-affinity" {
			continue
		}
		if err := c.checkRule(other); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) saveRule(call toolCall, isNew bool) error {
	name := call.arguments[0]
	i := slices.IndexFunc(c.rules, func(rule object) bool { return rule["rule"] == name })
	if isNew != (i < 0) {
		return fmt.Errorf("HA rule '%s' is already defined, or does not exist", name)
	}
	if isNew {
		i, c.rules = len(c.rules), append(c.rules, object{"rule": name, "type": "node-affinity"})
	}

	copyHAOptions(c.rules[i], call.options)
	for _, id := range listMembers(c.rules[i]) {
		if !slices.ContainsFunc(c.listServices(), func(g *guest) bool { return g.serviceID() == id }) {
			return fmt.Errorf("cannot use unmanaged resource(s) %s", id)
		}
	}
	return c.checkRule(c.rules[i])
}

// checkRule has the feasibility checks of PVE/HA/Rules.pm and Rules/NodeAffinity.pm.
func (c *Cluster) checkRule(rule object) error {
	affinity := nodeAffinity{nodes: fmt.Sprint(rule["nodes"])}
	nodes := slices.DeleteFunc(c.nodeNames(), func(node string) bool { return affinity.findPriority(node) < 0 })
	hasOnePriority := !slices.ContainsFunc(nodes, func(node string) bool { return affinity.findPriority(node) != affinity.findPriority(nodes[0]) })

	hasOtherRule := func(g *guest) bool {
		return slices.ContainsFunc(c.rules, func(r object) bool {
			return r["rule"] != rule["rule"] && r["type"] == "node-affinity" && slices.Contains(listMembers(r), g.serviceID())
		})
	}

	for _, g := range c.listServices() {
		switch {
		case !slices.Contains(listMembers(rule), g.serviceID()):
		case hasOtherRule(g):
			return fmt.Errorf("resource '%s' is already used in another node affinity rule", g.serviceID())
		case slices.ContainsFunc(c.listBound(g, "positive"), hasOtherRule):
			return fmt.Errorf("a partner of '%s' is in another node affinity rule", g.serviceID())
		case !hasOnePriority && len(c.listBound(g, "positive"))+len(c.listBound(g, "negative")) > 0:
			return errors.New("resources are in a resource affinity rule and cannot be in a node affinity rule with multiple priorities")
		}
	}
	return nil
}
