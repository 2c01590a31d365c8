package proxmox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/internal/guestspec"
	hamodel "headroom/internal/ha"
)

// highAvailability is the state and the rules of HA.
type highAvailability struct {
	// quorate is nil if the status does not say whether this node has the quorum.
	quorate *strictNumber
	// closed has the nodes to which HA sends nothing, with their mode, such as "maintenance".
	closed map[string]string
	// closing has the nodes with a request about the maintenance mode, which may not be in force yet.
	closing []string
	// hasMaster says that a node takes up HA's requests. isDisarmed says that HA moves nothing for now.
	hasMaster, isDisarmed bool
	services              map[string]service // that HA acts on, by an ID such as "vm:100"
	rules                 []haRule           // that are in force
	// activeNodes have a manager of HA that may hold its watchdog, which it does for minutes after the last guest is gone.
	activeNodes []string
	// hasReleasedWatchdogs is true once disarming is complete.
	hasReleasedWatchdogs bool
	reportsFencing       bool
	// unknownState is an entry of the status that is not understood; empty: there is none.
	unknownState string
	// lacksRules says that this version has groups, from which the rules are derived.
	lacksRules bool
	// hasGroups is also true on version 9, until HA has converted the groups.
	hasGroups bool
	// ignored are the resources that HA leaves alone. A rule may still name them.
	ignored    []string
	takenNames []string // see hamodel.Manager
}

// service is an entry of HA's status: a guest, or else a node's resource manager.
type service struct {
	Type     string        `json:"type"`
	ID       string        `json:"sid"`
	Node     word          `json:"node"`
	Status   string        `json:"status"`
	State    string        `json:"state"`     // for people
	CRMState string        `json:"crm_state"` // empty: HA has not taken it up yet
	Wanted   string        `json:"request_state"`
	Armed    string        `json:"armed-state"`
	Group    word          `json:"group"`
	Failback *strictNumber `json:"failback"`
	Quorate  *strictNumber `json:"quorate"`

	AutoRebalance *number `json:"auto-rebalance"`

	// These came with version 9.3. A queued request may also be one to disable the mode.
	IsMaintenanceRequested number `json:"maintenance-requested"`
	IsMaintenanceQueued    number `json:"maintenance-request-queued"`
}

func (s *service) isMoving() bool { return s.CRMState == "migrate" || s.CRMState == "relocate" }

func (s *service) mayHoldWatchdog() bool {
	isIdle := strings.Contains(s.Status, "(idle,") || strings.Contains(s.Status, "watchdog standby")
	isManager := !slices.Contains([]string{"quorum", "fencing", "service"}, s.Type) // "lrm", "master", or not known
	return isManager && !isIdle
}

// mayFence reports whether HA may reset a node that loses the quorum.
func (c *cluster) mayFence() bool {
	hasActiveNode := slices.ContainsFunc(c.ha.activeNodes, func(node string) bool { return c.online[node] || node == "" })
	return !c.ha.hasReleasedWatchdogs && (len(c.ha.services) > 0 || hasActiveNode)
}

type haRule struct {
	Name      word                       `json:"rule"`
	Type      string                     `json:"type"`
	Resources string                     `json:"resources"`
	Nodes     word                       `json:"nodes"` // such as "pve1:2,pve2"; a higher number is preferred
	Strict    strictNumber               `json:"strict"`
	Affinity  string                     `json:"affinity"`
	Disable   number                     `json:"disable"`
	Errors    map[string]json.RawMessage `json:"errors"` // HA ignores a rule that has some
	isGroup   bool
}

func (r *haRule) covers(id string) bool { return slices.Contains(strings.Split(r.Resources, ","), id) }

func (r *haRule) isKnownType() bool {
	return r.Type == "node-affinity" || r.Type == "resource-affinity"
}

func (r *haRule) describe() string {
	if r.isGroup {
		return "HA group " + string(r.Name)
	}
	return "HA rule " + string(r.Name)
}

// haGroup is what version 8 has in place of a node affinity rule.
type haGroup struct {
	Name       word         `json:"group"`
	Nodes      word         `json:"nodes"`
	Restricted strictNumber `json:"restricted"`
	NoFailback number       `json:"nofailback"`
}

// convertGroups turns groups into node affinity rules, as the upgrade to version 9 does.
func (ha *highAvailability) convertGroups(groups []haGroup) {
	var rules []haRule
	for _, g := range groups {
		var members []string
		for id, s := range ha.services {
			if s.Group == g.Name {
				members = append(members, id)
			}
		}
		rules = append(rules, haRule{
			Name: g.Name, Type: "node-affinity", Resources: strings.Join(members, ","), Nodes: g.Nodes, Strict: g.Restricted, isGroup: true,
		})
	}

	ha.setRules(rules)
	ha.noteGroups(groups)
}

// noteGroups takes from groups what their rules lack: failback, and the names.
func (ha *highAvailability) noteGroups(groups []haGroup) {
	ha.hasGroups = true
	for _, g := range groups {
		ha.noteName(g.Name)
		for id, s := range ha.services {
			if s.Group == g.Name && g.NoFailback != 0 {
				s.Failback = new(strictNumber)
				ha.services[id] = s
			}
		}
	}
}

// setRules keeps the rules that are in force.
func (ha *highAvailability) setRules(rules []haRule) {
	for _, r := range rules {
		ha.noteName(r.Name)
	}
	ha.rules = slices.DeleteFunc(rules, func(r haRule) bool { return r.Disable != 0 || len(r.Errors) > 0 })
}

// noteName keeps the name of a rule or group if a printed command could collide with it.
func (ha *highAvailability) noteName(name word) {
	if strings.HasPrefix(string(name), hamodel.NamePrefix) && !slices.Contains(ha.takenNames, string(name)) {
		ha.takenNames = append(ha.takenNames, string(name))
	}
}

// awaitsConversion is true while version 9 only shows groups as rules. The conversion takes the group from each resource.
func (ha *highAvailability) awaitsConversion() bool {
	for _, s := range ha.services {
		if s.Group != "" {
			return true
		}
	}
	return false
}

// unlisted is the priority of a node that a rule does not name.
const unlisted = -1

func priorityOf(nodes word, node string) int {
	for entry := range strings.SplitSeq(string(nodes), ",") {
		if name, text, _ := strings.Cut(entry, ":"); name == node {
			priority, _ := strconv.Atoi(text) // 0 if none is given
			return priority
		}
	}
	return unlisted
}

func (s *service) hasFailback() bool { return s.Failback == nil || *s.Failback != 0 }

// failsBack reports whether HA moves a guest from one node to another by itself, because it prefers that.
func (ha *highAvailability) failsBack(s *service, from, to string) bool {
	var nodes word
	for _, r := range ha.rules {
		if r.Type == "node-affinity" && r.Affinity != "negative" && r.covers(s.ID) {
			nodes = r.Nodes
		}
	}
	return s.hasFailback() && priorityOf(nodes, to) > priorityOf(nodes, from)
}

// closedMode finds the mode of a node's resource manager, which is only in the text of its status.
var closedMode = regexp.MustCompile(`\(([\w-]+) mode`)

// disarmMode is that of all nodes while HA is disarmed. It closes none.
const disarmMode = "disarm"

// whyClosed returns why HA sends nothing to a node, or "".
func (ha *highAvailability) whyClosed(node string) string {
	switch mode := ha.closed[node]; mode {
	case "":
		return ""
	case "maintenance":
		return fmt.Sprintf("%s is in HA's maintenance mode until you run `%s disable %[1]s`", node, maintenanceCommand)
	default:
		return node + " is in HA's " + mode + " mode"
	}
}

// maintenanceCommand switches HA's maintenance mode. The API has a call for that only from version 9.3.
const maintenanceCommand = "ha-manager crm-command node-maintenance"

// adviseDrain warns that a drain does not keep HA from moving guests to a node.
func (ha *highAvailability) adviseDrain(node string) string {
	if len(ha.services) == 0 || ha.closed[node] != "" {
		return ""
	}
	return fmt.Sprintf("HA may still move guests to %s: once it is empty, run `%s enable %[1]s`", node, maintenanceCommand)
}

func (s *service) shouldRun() bool { return s.Wanted == "started" || s.Wanted == "enabled" }

func (c *cluster) isOpen(node string) bool { return c.online[node] && c.ha.closed[node] == "" }

// isSettled reports whether HA has a guest in the state that it is asked to have, and that the guest really has.
func (s *service) isSettled(isRunning bool) bool {
	if isRunning {
		return s.CRMState == "started" && s.shouldRun()
	}
	return s.CRMState == "stopped" && (s.Wanted == "stopped" || s.Wanted == "disabled")
}

func (m *Manager) readServices(ctx context.Context) (highAvailability, error) {
	ha := highAvailability{closed: map[string]string{}, services: map[string]service{}}
	status, err := getList[service](ctx, m, "/cluster/ha/status/current")
	for _, s := range status {
		if s.mayHoldWatchdog() {
			ha.activeNodes = append(ha.activeNodes, string(s.Node))
		}
		switch {
		case s.Type == "lrm":
			if mode := closedMode.FindStringSubmatch(s.Status); mode != nil && mode[1] != disarmMode {
				ha.closed[string(s.Node)] = mode[1]
				m.closedAt.Store(string(s.Node), time.Now())
			}

			if s.IsMaintenanceRequested != 0 || s.IsMaintenanceQueued != 0 {
				ha.closing = append(ha.closing, string(s.Node))
			}
		case s.Type == "quorum":
			ha.quorate = s.Quorate
		case s.Type == "master":
			ha.hasMaster = strings.Contains(s.Status, "(active,")
		case s.Type == "fencing":
			ha.noteFencing(s.Armed)
		case s.ID != "" && s.Wanted != "ignored" && s.State != "ignore" && s.State != "ignored":
			ha.services[s.ID] = s
		case s.ID != "":
			ha.ignored = append(ha.ignored, s.ID)
		case s.Type == "service":
			return ha, errors.New("HA's status is not understood: it has a resource without an ID")
		}
	}
	return ha, err
}

func (ha *highAvailability) noteFencing(armedState string) {
	ha.reportsFencing = true

	switch armedState {
	case "armed", "standby":
	case "disarming":
		ha.isDisarmed = true
	case "disarmed":
		ha.isDisarmed, ha.hasReleasedWatchdogs = true, true
	default:
		ha.unknownState = fmt.Sprintf("HA's fencing state %.40q, which headroom does not know", armedState)
	}
}

func (m *Manager) readHA(ctx context.Context) (highAvailability, error) {
	ha, err := m.readServices(ctx)
	if err != nil || len(ha.services) == 0 {
		return ha, err
	}
	rules, err := getList[haRule](ctx, m, "/cluster/ha/rules")
	if ha.lacksRules = managed.StatusOf(err) == http.StatusNotImplemented; ha.lacksRules {
		groups, err := getList[haGroup](ctx, m, "/cluster/ha/groups")
		ha.convertGroups(groups)
		return ha, err
	}
	ha.setRules(rules)
	if i := slices.IndexFunc(ha.rules, func(r haRule) bool { return r.Resources == "" && !r.isKnownType() }); i >= 0 {
		ha.unknownState = ha.rules[i].describe() + ", of which headroom cannot tell the guests"
	}
	if err != nil || !ha.awaitsConversion() {
		return ha, err
	}

	groups, err := getList[haGroup](ctx, m, "/cluster/ha/groups")
	if err != nil && strings.Contains(err.Error(), "migrated to rules") {
		return ha, nil // a resource names a group that no longer exists
	}
	ha.noteGroups(groups)
	return ha, err
}

// applyHA adds to a VM what HA wants of it, as rules by their place.
func (c *cluster) applyHA(dom *platform.Domain, written map[string][]api.Rule) {
	id := serviceOf(dom.Reference)
	s, ok := c.ha.services[id]
	if !ok {
		return
	}
	if !s.isSettled(dom.State != platform.ShutOff) {
		dom.AddBlocker(blocker.New(blocker.Job, "HA's state "+cmp.Or(s.State, s.CRMState, "queued")))
	}
	if c.ha.unknownState != "" {
		dom.AddBlocker(blocker.New(blocker.Job, c.ha.unknownState))
	}
	for _, r := range c.ha.rules {
		members := strings.Split(r.Resources, ",")
		if !slices.Contains(members, id) {
			continue
		}
		place := r.describe()
		switch {
		case r.Type == "node-affinity" && r.Affinity == "negative":
			written[place] = c.applyNodeAffinity(dom, &s, c.invertRule(r))
		case r.Type == "node-affinity" && cmp.Or(r.Affinity, "positive") == "positive":
			written[place] = c.applyNodeAffinity(dom, &s, &r)
		case r.Type == "resource-affinity" && r.Affinity == "negative":
			written[place] = []api.Rule{{Kind: "anti-affinity", Value: "group:ha-" + string(r.Name)}}
			for _, other := range members { // containers and stopped VMs are in no host's list
				if o, ok := c.ha.services[other]; ok && other != id && (strings.HasPrefix(other, "ct:") || o.CRMState != "started") {
					refuseNode(dom, string(o.Node), fmt.Sprintf("%s keeps it apart from %s, which is there", place, other))
				}
			}
		case r.Type == "resource-affinity" && r.Affinity == "positive":
			if i := slices.IndexFunc(members, func(other string) bool { return other != id && c.ha.services[other].ID != "" }); i >= 0 {
				dom.AddBlocker(blocker.New(blocker.HARule, describePartner(members[i])))
				written[place] = []api.Rule{{Kind: "affinity", Value: "group:ha-" + string(r.Name)}} // they fail over together
			}
		default:
			dom.Block(fmt.Sprintf("%s is of a kind that headroom does not know (%s %s)", place, r.Type, r.Affinity))
		}
	}
}

// invertRule returns the positive rule into which HA turns a negative node affinity.
func (c *cluster) invertRule(r haRule) *haRule {
	others := slices.Sorted(maps.Keys(c.convertRule(&r).Priorities))
	r.Nodes = word(strings.Join(others, ","))

	return &r
}

// describePartner says why a VM stays that HA keeps together with another guest. One order would move them
// all: without a lease or a check, with their local disks, and a container with a restart.
func describePartner(id string) string {
	return "HA keeps it together with " + id + ", which would move along unchecked: move them with ha-manager"
}

// applyNodeAffinity returns the rules that keep a VM where HA would leave it. With failback HA moves it
// back to the best nodes that are online, whether the rule is strict or not.
func (c *cluster) applyNodeAffinity(dom *platform.Domain, s *service, r *haRule) (out []api.Rule) {
	var listed, best []string
	highest := unlisted
	for entry := range strings.SplitSeq(string(r.Nodes), ",") {
		node, text, _ := strings.Cut(entry, ":")
		priority, _ := strconv.Atoi(text)
		listed = append(listed, node)
		// A drain that competed with the maintenance mode for a guest would change where HA sends the others.
		awaitsHA := node == c.node && s.CRMState == "started"
		if !c.isOpen(node) && !awaitsHA || priority < highest {
			continue
		}
		if priority > highest {
			best, highest = nil, priority
		}
		best = append(best, node)
	}
	allowed, level := listed, "must"
	// On its only best node it must not migrate, and the rules say where HA would restart it.
	isOnBest := s.hasFailback() && slices.Equal(best, []string{c.node})
	switch {
	case s.hasFailback() && len(best) > 0 && !isOnBest:
		allowed = best
	case r.Strict == 0:
		level = "should"
		dom.LacksFailback = !s.hasFailback()
	}
	for _, node := range allowed {
		out = append(out, api.Rule{Kind: "host", Level: level, Value: node})
	}
	if level == "must" && slices.Equal(allowed, []string{c.node}) {
		dom.Block(c.describeOnlyNode(dom, r, listed))
	} else if isOnBest {
		dom.AddBlocker(blocker.New(blocker.HARule, c.describeOnlyNode(dom, r, listed)))
	}
	// A tag that names more hosts must not widen the rule.
	for _, node := range slices.Sorted(maps.Keys(c.online)) {
		if level == "must" && node != c.node && !slices.Contains(allowed, node) {
			refuseNode(dom, node, fmt.Sprintf("%s keeps it on %s", r.describe(), strings.Join(allowed, ", ")))
		}
	}
	return out
}

// describeOnlyNode says how a guest can leave although a node affinity rule keeps it on this node.
func (c *cluster) describeOnlyNode(dom *platform.Domain, r *haRule, listed []string) string {
	why := fmt.Sprintf("%s keeps it on %s", r.describe(), c.node)
	hasAlternative := r.Strict == 0 || slices.ContainsFunc(listed, func(node string) bool {
		return node != c.node && c.isOpen(node)
	})
	switch {
	case !hasAlternative:
		return why + ": add an available node to it"
	case dom.State == platform.ShutOff:
		return fmt.Sprintf("%s: first run `%s enable %s`", why, maintenanceCommand, c.node)
	case c.ha.closed[c.node] != "":
		return "HA's maintenance mode is about to move it"
	}
	return fmt.Sprintf("%s: once the other guests have left, and a dry run of the drain does not warn against it, run `%s enable %s`",
		why, maintenanceCommand, c.node)
}

func refuseNode(dom *platform.Domain, node, why string) {
	dom.Hardware.Claims = append(dom.Hardware.Claims, guestspec.Claim{Kind: claimRefusal, Place: node, Value: why})
}
