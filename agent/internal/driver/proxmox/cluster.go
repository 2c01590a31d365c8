package proxmox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"headroom/agent/platform"
	"headroom/planner"
)

// cluster is the nodes, and what HA does on them.
type cluster struct {
	name, node string // of the cluster and of this host; a node that stands alone has no name of a cluster
	hasQuorum  bool
	online     map[string]bool // by node
	ha         highAvailability
	// replicas has the nodes to which the disks of a guest are replicated, by vmid.
	replicas map[string][]string
}

type statusEntry struct {
	Type    string `json:"type"`
	Name    word   `json:"name"`
	Local   number `json:"local"`
	Online  number `json:"online"`
	Quorate number `json:"quorate"`
}

// options are those of the datacenter.
type options struct {
	// CRS is an object, or in old versions a text.
	CRS json.RawMessage `json:"crs"`
}

func (m *Manager) readCluster(ctx context.Context) (cluster, error) {
	return m.cluster.Get(ctx, m.client.StretchAge(clusterAge, 3), func(ctx context.Context) (cluster, error) {
		c := cluster{hasQuorum: true, online: map[string]bool{}}
		status, err := getFromAPI[[]statusEntry](ctx, m, "/cluster/status")
		if err != nil {
			return c, err
		}
		for _, e := range status {
			switch {
			case e.Type == "cluster":
				c.name, c.hasQuorum = string(e.Name), e.Quorate != 0
			case e.Local != 0:
				c.node = string(e.Name)
				fallthrough
			default:
				c.online[string(e.Name)] = e.Online != 0
			}
		}
		if c.node == "" {
			return c, errors.New("the cluster's status does not name this node: see pvecm status")
		}
		if c.replicas, err = m.replicas.Get(ctx, m.client.StretchAge(optionsAge, 3), m.readReplicas); err != nil {
			return c, err
		}
		c.ha, err = m.readHA(ctx)
		return c, err
	})
}

func (m *Manager) readReplicas(ctx context.Context) (map[string][]string, error) {
	jobs, err := getFromAPI[[]struct {
		Guest  word `json:"guest"`
		Target word `json:"target"`
		Remove word `json:"remove_job"`
	}](ctx, m, "/cluster/replication")
	out := map[string][]string{}
	for _, job := range jobs {
		if job.Remove != "" { // the guest counts as replicated still
			job.Target = ""
		}
		out[string(job.Guest)] = append(out[string(job.Guest)], string(job.Target))
	}
	return out, err
}

// applyReplicas holds a replicated VM to the nodes that have its disks. The check of a migration does not.
func (c *cluster) applyReplicas(dom *platform.Domain) {
	targets := c.replicas[dom.Reference]
	for _, node := range slices.Sorted(maps.Keys(c.online)) {
		if targets != nil && node != c.node && !slices.Contains(targets, node) {
			refuseNode(dom, node, "its disks are replicated, but not to "+node)
		}
	}
}

func (c *cluster) platformName() string {
	if c.name == "" {
		return "Proxmox VE node " + c.node
	}
	return "Proxmox VE cluster " + c.name
}

// isRebalancing reports whether HA moves guests by load.
func (o options) isRebalancing() bool {
	const key = "ha-auto-rebalance"
	var settings map[string]number
	if json.Unmarshal(o.CRS, &settings) == nil {
		return settings[key] != 0
	}
	return findProperty(strings.Trim(string(o.CRS), `"`), key) == "1"
}

// HostInfo describes this node.
func (m *Manager) HostInfo(ctx context.Context) (platform.HostInfo, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return platform.HostInfo{}, err
	}
	o, err := m.options.Get(ctx, m.client.StretchAge(optionsAge, 1), func(ctx context.Context) (options, error) {
		return getFromAPI[options](ctx, m, "/cluster/options")
	})
	info := platform.HostInfo{Platform: c.platformName(), Node: c.node, CPUModel: readProcessor()}
	for _, name := range listInterfaces() {
		if !guestInterface.MatchString(name) {
			info.Networks = append(info.Networks, name)
		}
	}
	info.Maintenance = c.ha.whyClosed(c.node)
	if !c.hasQuorum {
		info.Unready = "the cluster of Proxmox VE has no quorum: see pvecm status"
	}
	switch {
	case c.name == "":
		info.AdviseOnly = "this node is in no cluster of Proxmox VE"
	case o.isRebalancing():
		info.AdviseOnly = "Proxmox VE rebalances its guests itself; to let headroom do it, switch ha-auto-rebalance off in the datacenter's options"
	case c.ha.isDisarmed:
		info.AdviseOnly = "HA is disarmed, and might move VMs back when it is armed again"
	case m.onlyReads():
		info.AdviseOnly = "the token in " + tokenFile + " may only read; to let headroom move VMs, give it VM.Migrate"
	default:
		info.AdviseOnly = info.Maintenance
	}
	return info, err
}

// guestInterface matches the interfaces that Proxmox VE makes for one guest.
var guestInterface = regexp.MustCompile(`^(tap|veth|fwbr|fwpr|fwln)\d+[ip]\d+$`)

func listInterfaces() []string {
	all, _ := net.Interfaces() // without them no VM's traffic is measured, and none that has a network comes
	names := make([]string, len(all))
	for i := range all {
		names[i] = all[i].Name
	}
	return names
}

// readProcessor returns vendor, family and model. A guest with the CPU type host runs only on the same.
var readProcessor = sync.OnceValue(func() string {
	text, _ := os.ReadFile("/proc/cpuinfo")
	first, _, _ := strings.Cut(string(text), "\n\n")
	var parts []string
	for line := range strings.Lines(first) {
		key, value, _ := strings.Cut(line, ":")
		if slices.Contains([]string{"vendor_id", "cpu family", "model", "CPU implementer", "CPU part"}, strings.TrimSpace(key)) {
			parts = append(parts, strings.TrimSpace(value))
		}
	}
	return strings.Join(parts, "-")
})

// claimRefusal says that the node in Place must not get the VM, and in Value why.
const claimRefusal = "refusal"

// Compare returns what the VM's own node has found out about this one.
func (m *Manager) Compare(need *planner.Need) []string {
	c, _ := m.cluster.Last()
	var problems []string
	for _, claim := range need.Hardware.Claims {
		if claim.Kind == claimRefusal && claim.Place == c.node {
			problems = append(problems, fmt.Sprintf("%.300s", claim.Value))
		}
	}
	return problems
}

// Diagnose checks the token and its rights.
func (m *Manager) Diagnose(ctx context.Context) []platform.Finding {
	const check = "proxmox"
	version, err := getFromAPI[struct{ Version word }](ctx, m, "/version")
	var domains []platform.Domain
	if err == nil {
		domains, err = m.Domains(ctx)
	}
	if err != nil {
		return []platform.Finding{{Check: check, Grade: platform.GradeFail, What: err.Error()}}
	}
	c, _ := m.cluster.Last()
	out := []platform.Finding{{Check: check, Grade: platform.GradeOK, What: fmt.Sprintf("%s, version %s, node %s", address, version.Version, c.node)}}
	if len(domains) > 0 { // that shows whether the token may migrate
		_, _, _ = m.Lookup(ctx, domains[0].ID)
	}
	running, _ := filepath.Glob(filepath.Join(m.root, "/run/qemu-server/[1-9]*[0-9].pid")) // not those of helpers, such as 100.swtpm.pid
	if len(running) > len(domains) {
		out = append(out, platform.Finding{Check: "token", Grade: platform.GradeWarn,
			What: fmt.Sprintf("the token sees %d of the %d VMs that run here, and the others count as the host's own load", len(domains), len(running)),
			Fix:  "give it VM.Audit on /vms"})
	}
	return out
}
