package proxmox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/tested"
	"headroom/planner"
)

// cluster is the nodes, and what HA does on them.
type cluster struct {
	name, node string // of the cluster and of this host; a node that stands alone has no name of a cluster
	hasQuorum  bool
	online     map[string]bool // by node
	ha         highAvailability
	// hasBalancer is true while HA moves its guests by load.
	hasBalancer bool
	// replicas has the nodes to which the disks of a guest are replicated, by vmid.
	replicas map[string][]string
	// resources are the guests of all nodes, by vmid.
	resources map[word]resource
	// nameCounts says how many of them have each name, in lower case.
	nameCounts map[string]int
	// unreadMembers is that of grantHistory.
	unreadMembers map[string]bool
	// poolMembers are those of them that have rules from a resource pool.
	poolMembers map[word]poolMember
	// addresses are those that the nodes have in the cluster.
	addresses map[string]netip.Addr
}

type statusEntry struct {
	Type    string `json:"type"`
	Name    word   `json:"name"`
	Address string `json:"ip"`
	Local   number `json:"local"`
	Online  number `json:"online"`
	Quorate number `json:"quorate"`
}

// options are those of the datacenter.
type options struct {
	// Each of these is an object or a text, by version.
	CRS       json.RawMessage `json:"crs"`
	Migration json.RawMessage `json:"migration"`
	Limits    json.RawMessage `json:"bwlimit"` // KiB/s
	// copySpeed is that of the port over which this node copies, in bytes/s; 0: not known.
	copySpeed float64
}

// findOption returns a value of an option.
func findOption(option json.RawMessage, name string) string {
	var object map[string]word
	if json.Unmarshal(option, &object) == nil {
		return string(object[name])
	}
	var text string
	_ = json.Unmarshal(option, &text) // else it has no values
	return findProperty(text, name)
}

// copyLimit returns the bytes/s that a copy may reach; 0: any.
func (o options) copyLimit() float64 {
	limit, _ := strconv.ParseUint(cmp.Or(findOption(o.Limits, "migration"), findOption(o.Limits, "default")), 10, 63)
	return float64(limit) * 1024
}

// copyNetwork returns the network over which a node with an address copies.
func (o options) copyNetwork(own netip.Addr) netip.Prefix {
	if network, err := netip.ParsePrefix(findOption(o.Migration, "network")); err == nil {
		return network
	}
	return netip.PrefixFrom(own, own.BitLen())
}

// resource is a VM or a container of any node. Its status is some seconds old.
type resource struct {
	VMID       word   `json:"vmid"`
	Type       string `json:"type"` // "qemu" or "lxc"
	Name       word   `json:"name"`
	Node       word   `json:"node"`
	Status     string `json:"status"`
	Tags       word   `json:"tags"`
	Lock       word   `json:"lock"`
	Pool       word   `json:"pool"` // only with Pool.Audit on it
	IsTemplate number `json:"template"`
	CPUs       number `json:"maxcpu"`
	Memory     number `json:"maxmem"` // bytes
}

func (m *Manager) readResources(ctx context.Context) (map[word]resource, error) {
	all, err := getFromAPI[[]resource](ctx, m, "/cluster/resources?type=vm")
	out := make(map[word]resource, len(all))
	for _, r := range all {
		out[r.VMID] = r
	}
	return out, err
}

func (m *Manager) readCluster(ctx context.Context) (cluster, error) {
	return m.cluster.Get(ctx, clusterAge, func(ctx context.Context) (cluster, error) {
		c := cluster{hasQuorum: true, online: map[string]bool{}, addresses: map[string]netip.Addr{}}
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
				c.addresses[string(e.Name)], _ = netip.ParseAddr(e.Address) // without it, the speed of copies is not known
			}
		}
		if m.isRemote() {
			c.node = cmp.Or(m.remote.Name, c.node)
		}
		if c.node == "" {
			return c, errors.New("the cluster's status does not name this node: see pvecm status")
		}
		if c.name == "" && len(c.online) > 1 { // the quorum would go unchecked
			return c, errors.New("the cluster's status has several nodes, but no cluster: see pvecm status")
		}
		if c.replicas, err = m.replicas.Get(ctx, optionsAge, m.readReplicas); err != nil {
			return c, err
		}
		if c.resources, err = m.readResources(ctx); err != nil {
			return c, err
		}

		last, _ := m.cluster.Last()
		keepNames(c.resources, last.resources)
		c.nameCounts, c.unreadMembers = countNames(c.resources), m.readGrants(ctx).unreadMembers
		if c.poolMembers, err = m.readPoolMembers(ctx, c.resources); err != nil {
			return c, err
		}

		o, _ := m.readOptions(ctx, &c) // HostInfo reports the error, and nothing is planned then
		c.hasBalancer = o.isRebalancing()

		// pvedaemon keeps the cluster's status until the members change, which they do not after `pvecm expected`.
		c.ha, err = m.readHA(ctx)
		if c.name != "" && c.ha.quorate != nil {
			c.hasQuorum = *c.ha.quorate != 0
		}
		return c, err
	})
}

func (m *Manager) readOptions(ctx context.Context, c *cluster) (options, error) {
	return m.options.Get(ctx, optionsAge, func(ctx context.Context) (options, error) {
		o, err := getFromAPI[options](ctx, m, "/cluster/options")
		if !m.isRemote() {
			o.copySpeed = managed.FindCopySpeed(o.copyNetwork(c.addresses[c.node]))
		}
		return o, err
	})
}

func (m *Manager) readReplicas(ctx context.Context) (map[string][]string, error) {
	jobs, err := getFromAPI[[]struct {
		Guest  word `json:"guest"`
		Source word `json:"source"`
		Target word `json:"target"`
		Remove word `json:"remove_job"`
	}](ctx, m, "/cluster/replication")
	out := map[string][]string{}
	for _, job := range jobs {
		if job.Remove != "" { // the guest counts as replicated still
			job.Source, job.Target = "", ""
		}
		// A move swaps the two.
		out[string(job.Guest)] = append(out[string(job.Guest)], string(job.Source), string(job.Target))
	}
	return out, err
}

// whyStaysOn says why this node must not sleep; empty: it may.
func (c *cluster) whyStaysOn() string {
	for _, guest := range slices.Sorted(maps.Keys(c.replicas)) {
		if slices.Contains(c.replicas[guest], c.node) {
			return "it keeps a replica of guest " + guest + ", which would grow old"
		}
	}
	return ""
}

func (c *cluster) platformName() string {
	if c.name == "" {
		return "Proxmox VE node " + c.node
	}
	return "Proxmox VE cluster " + c.name
}

// HostInfo describes this node.
func (m *Manager) HostInfo(ctx context.Context) (platform.HostInfo, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return platform.HostInfo{}, err
	}
	o, err := m.readOptions(ctx, &c)
	info := platform.HostInfo{Platform: c.platformName(), Node: c.node, CPUModel: m.host.CPU.Model, CopySpeed: o.copySpeed, CopyLimit: o.copyLimit()}
	if err == nil {
		info.OtherGuests, err = m.listOtherGuests(&c)
	}
	if err == nil {
		err = m.addVotes(ctx, &c, &info)
	}
	for _, name := range m.listInterfaces() {
		if !guestInterface.MatchString(name) {
			info.Networks = append(info.Networks, name)
		}
	}
	info.Maintenance, info.WhyStaysOn = c.ha.whyClosed(c.node), cmp.Or(c.whyStaysOn(), m.whyBackupsNeedNode(&c))
	if m.isRemote() {
		info.WhyStaysOn = cmp.Or(m.remote.whyStaysOn, info.WhyStaysOn)
	}
	info.BalloonTarget = m.readBalloonTarget(ctx, c.node)
	info.CPUType = findBestCPUType(m.host.CPU)
	m.readMachineTypes(ctx, c.node)
	info.Balancer = c.describeBalancer()
	if !info.Balancer.MayRefill() { // else the verdict has the remedy
		info.DrainAdvice = c.ha.adviseDrain(c.node)
	}
	info.LostPrivileges = m.listLostPrivileges(ctx)
	info.HiddenPools = c.listHiddenPools()
	info.HasUnreadPools = len(c.unreadMembers) > 0
	info.TokenExpiresAt = m.readTokenExpiry(ctx)
	if !c.hasQuorum {
		info.Unready = "the cluster of Proxmox VE has no quorum: see pvecm status"
	}
	switch {
	case c.name == "":
		info.AdviseOnly = "this node is in no cluster of Proxmox VE"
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

const claimRefusal = safety.KindRefusal

// Compare returns what the VM's own node has found out about this one.
func (m *Manager) Compare(need *planner.Need) []string {
	c, _ := m.cluster.Last()
	var problems []string
	for _, claim := range need.Hardware.Claims {
		if claim.Kind == claimRefusal && claim.Place == c.node {
			problems = append(problems, fmt.Sprintf("%.300s", claim.Value))
		}
		if claim.Kind == safety.KindRunningMachine && m.lacksMachineType(claim.Value) {
			problems = append(problems, fmt.Sprintf("it runs as the machine %.40s, which the QEMU of %s does not have: update that node", claim.Value, c.node))
		}
	}
	return problems
}

// Diagnose checks the token and its rights.
func (m *Manager) Diagnose(ctx context.Context) []platform.Finding {
	const check = "proxmox"
	version, err := getFromAPI[struct{ Version word }](ctx, m, "/version")
	if errors.Is(err, errToken) && errors.Is(err, os.ErrPermission) {
		return []platform.Finding{{Check: check, Grade: platform.GradeWarn, What: "not checked: this user may not read " + tokenFile,
			Fix: "run `headroom doctor` as root"}}
	}
	var domains []platform.Domain
	if err == nil {
		domains, err = m.Domains(ctx)
	}
	if err != nil {
		return []platform.Finding{{Check: check, Grade: platform.GradeFail, What: err.Error()}}
	}
	c, _ := m.cluster.Last()
	out := []platform.Finding{{Check: check, Grade: platform.GradeOK, What: fmt.Sprintf("%s, version %s, node %s", address, version.Version, c.node)}}
	out = append(out, platform.NoteUntested(tested.ProxmoxVE, string(version.Version))...)
	if len(domains) > 0 { // that shows whether the token may migrate
		_, _, _ = m.Lookup(ctx, domains[0].ID)
	}
	list, _ := m.list.Last()
	return slices.Concat(out, m.diagnoseUnseen(&c, len(list.running)), m.diagnoseStray(ctx, &c), m.diagnoseStorage(ctx))
}

// diagnoseStray warns of each QEMU process whose VM belongs to another node and is not being migrated.
func (m *Manager) diagnoseStray(ctx context.Context, c *cluster) []platform.Finding {
	others, _ := m.listOtherGuests(c) // HostInfo reports the error
	var findings []platform.Finding
	for _, g := range others {
		owner := string(c.resources[word(g.Name)].Node)
		if g.Kind != platform.GuestUnseen || owner == "" || owner == c.node {
			continue
		}
		tasks, err := getFromAPI[[]task](ctx, m, "/cluster/tasks")
		isMigrating := slices.ContainsFunc(tasks, func(t task) bool { return t.Type == copyTask && t.VMID == word(g.Name) && t.Ended == 0 })
		if err != nil || isMigrating {
			continue
		}
		findings = append(findings, platform.Finding{Check: "guests", Grade: platform.GradeWarn,
			What: fmt.Sprintf("VM %s belongs to %s, but a failed migration has left a QEMU process of it on this node", g.Name, owner),
			Fix:  fmt.Sprintf("if the guest responds on %s, end the process in /run/qemu-server/%s.pid on this node", owner, g.Name)})
	}
	return findings
}

// diagnoseUnseen warns of VMs that the token may not see. One that it sees on another node is on its way.
func (m *Manager) diagnoseUnseen(c *cluster, seen int) []platform.Finding {
	others, _ := m.listOtherGuests(c) // HostInfo tells
	unseen := slices.DeleteFunc(others, func(g platform.OtherGuest) bool {
		return g.Kind != platform.GuestUnseen || c.resources[word(g.Name)].VMID != ""
	})
	if len(unseen) == 0 {
		return nil
	}
	return []platform.Finding{{Check: "token", Grade: platform.GradeWarn, Fix: "give it VM.Audit on /vms",
		What: fmt.Sprintf("the token sees %d of the %d VMs that run here, and the others count as the host's own load", seen, seen+len(unseen))}}
}
