package proxmox

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// haCommand is a call of ha-manager, as PVE/CLI/ha_manager.pm parses it.
type haCommand struct {
	words   []string
	options object
}

// runHAManager runs a command that changes HA's rules or groups. No word may have a space. The caller holds c.mu.
func (c *Cluster) runHAManager(line string) error {
	flags := pflag.NewFlagSet("ha-manager", pflag.ContinueOnError)
	for _, name := range []string{"resources", "nodes", "strict", "restricted", "nofailback", "group"} {
		flags.String(name, "", "")
	}
	if err := flags.Parse(strings.Fields(strings.ReplaceAll(line, "'", ""))); err != nil {
		return err
	}
	command := haCommand{flags.Args(), object{}}
	flags.Visit(func(f *pflag.Flag) { command.options[f.Name] = f.Value.String() })

	name := flags.Arg(flags.NArg() - 1)
	switch verb := strings.Join(command.words[:max(0, flags.NArg()-1)], " "); {
	case verb == "ha-manager groupadd" && c.version < 9:
		return c.addGroup(name, command.options)
	case verb == "ha-manager set" && c.version < 9:
		return c.setGroup(name, fmt.Sprint(command.options["group"]))
	case verb == "ha-manager rules add node-affinity" && c.version >= 9:
		return c.saveRule(name, command.options, true)
	case verb == "ha-manager rules set node-affinity" && c.version >= 9:
		return c.saveRule(name, command.options, false)
	}
	return fmt.Errorf("unknown command in version %d: %s", c.version, line)
}

func (c *Cluster) addGroup(name string, options object) error {
	if slices.ContainsFunc(c.groups, func(group object) bool { return group["group"] == name }) {
		return fmt.Errorf("ha group ID '%s' already defined", name)
	}

	group := object{"group": name, "type": "group"}
	copyHAOptions(group, options)
	c.groups = append(c.groups, group)
	return nil
}

func (c *Cluster) setGroup(id, name string) error {
	services := c.listServices()
	i := slices.IndexFunc(services, func(g *guest) bool { return g.serviceID() == id })
	if i < 0 || !slices.ContainsFunc(c.groups, func(group object) bool { return group["group"] == name }) {
		return fmt.Errorf("no such resource '%s' or group '%s'", id, name)
	}

	services[i].group = name
	return nil
}

func copyHAOptions(to, options object) {
	for key, value := range options {
		to[key] = value
		if value == "1" {
			to[key] = 1
		}
	}
}

func (c *Cluster) saveRule(name string, options object, isNew bool) error {
	i := slices.IndexFunc(c.rules, func(rule object) bool { return rule["rule"] == name })
	if isNew != (i < 0) {
		return fmt.Errorf("HA rule '%s' is already defined, or does not exist", name)
	}
	if isNew {
		i, c.rules = len(c.rules), append(c.rules, object{"rule": name, "type": "node-affinity"})
	}

	copyHAOptions(c.rules[i], options)
	for _, id := range listMembers(options) {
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
