package incus

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/ha"
	"headroom/internal/tested"
	"headroom/planner"
)

// cluster is what changes seldom.
type cluster struct {
	server   server
	projects []object
	pools    []object
	networks []object // with the interfaces of this host
	// copySpeed is that of the port with this member's address in the cluster, in bytes/s; 0: not known.
	copySpeed float64
}

type server struct {
	Config      map[string]string `json:"config"`
	Environment struct {
		Name        string `json:"server_name"`
		Version     string `json:"server_version"`
		IsClustered bool   `json:"server_clustered"`
		// Fingerprint is that of the certificate that all members of a cluster share.
		Fingerprint string `json:"certificate_fingerprint"`
		Drivers     string `json:"driver"`
		Storage     []struct {
			Name   string
			Remote bool
		} `json:"storage_supported_drivers"`
	} `json:"environment"`
}

// object is a project, a storage pool or a network.
type object struct {
	Name      string            `json:"name"`
	Config    map[string]string `json:"config"`
	Driver    string            `json:"driver"` // of a pool
	Type      string            `json:"type"`   // of a network
	IsManaged bool              `json:"managed"`

	// parent is this member's interface for a network, unless parentErr is set.
	parent    string
	parentErr error
}

func findObject(list []object, name string) object {
	if i := slices.IndexFunc(list, func(o object) bool { return o.Name == name }); i >= 0 {
		return list[i]
	}
	return object{}
}

// member is this host in its cluster.
type member struct {
	Name   string            `json:"server_name"`
	Status string            `json:"status"`
	Groups []string          `json:"groups"`
	Roles  []string          `json:"roles"`
	Config map[string]string `json:"config"`

	// These are as in platform.HostInfo, and only set for this host.
	spareVotes *int
	votes      ha.Votes
	// online has the members whose status tells that, as in platform.Members.
	online map[string]bool
}

// whyStaysOn says why the member must not sleep; empty: it may.
func (m member) whyStaysOn() string {
	if m.mayVote() {
		return "it has a vote in the database of Incus"
	}
	for _, role := range m.Roles {
		if role == "event-hub" || role == "ovn-chassis" {
			return "it has the role " + role + " in Incus"
		}
	}
	return ""
}

func (m *Manager) readCluster(ctx context.Context) (cluster, error) {
	return m.cluster.Get(ctx, clusterAge, func(ctx context.Context) (c cluster, err error) {
		if c.server, err = getFromAPI[server](ctx, m, "/1.0"); err != nil {
			return c, err
		}
		for path, list := range map[string]*[]object{"projects": &c.projects, "storage-pools": &c.pools, "networks": &c.networks} {
			if *list, err = getFromAPI[[]object](ctx, m, "/1.0/"+path+"?recursion=1"); err != nil {
				return c, fmt.Errorf("list %s: %w", path, err)
			}
		}
		for i := range c.networks {
			if network := &c.networks[i]; network.hasParent() {
				network.parent, network.parentErr = m.readParent(ctx, &c, network.Name, parentAge)
			}
		}
		if own, err := netip.ParseAddrPort(c.server.Config["cluster.https_address"]); err == nil {
			c.copySpeed = managed.FindCopySpeed(netip.PrefixFrom(own.Addr(), own.Addr().BitLen()))
		}
		return c, nil
	})
}

// isAtLeast reports whether the major version of Incus is that or a later one.
func (c *cluster) isAtLeast(major int) bool {
	text, _, _ := strings.Cut(c.server.Environment.Version, ".")
	own, _ := strconv.Atoi(text)
	return own >= major
}

// MeasurePool asks about this member's part of a pool.
func (m *Manager) MeasurePool(ctx context.Context, name string) (safety.Pool, error) {
	c, _ := m.cluster.Last()
	pool := findObject(c.pools, name)
	if pool.Name == "" {
		return safety.Pool{}, fmt.Errorf("this member has not listed the pool: if it is new, try again in %s", clusterAge)
	}
	usage, err := getFromPool[struct{ Space struct{ Total, Used int64 } }](ctx, m, name, "/resources")
	isThick := pool.Driver == "lvm" && !isTrue(cmp.Or(pool.Config["lvm.use_thinpool"], "true"))
	return safety.Pool{Free: usage.Space.Total - usage.Space.Used, Capacity: usage.Space.Total, IsThick: isThick}, err
}

func (c *cluster) nodeName() string { return c.server.Environment.Name }

func (c *cluster) platformName() string {
	return fmt.Sprintf("Incus cluster %.12s", c.server.Environment.Fingerprint)
}

// isShared reports whether all members reach the volumes of a pool.
func (c *cluster) isShared(pool string) bool {
	for _, d := range c.server.Environment.Storage {
		if d.Name == findObject(c.pools, pool).Driver {
			return d.Remote
		}
	}
	return false
}

// whyAdviseOnly says whether Incus moves VMs by load itself.
func (c *cluster) whyAdviseOnly() string {
	if interval := c.server.Config["cluster.rebalance.interval"]; interval != "" && interval != "0" {
		return "Incus rebalances the cluster itself; to let headroom do it, run incus config unset cluster.rebalance.interval"
	}
	return ""
}

// HostInfo describes this member.
func (m *Manager) HostInfo(ctx context.Context) (platform.HostInfo, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return platform.HostInfo{}, err
	}
	info := platform.HostInfo{Platform: c.platformName(), Node: c.nodeName(), Version: c.server.Environment.Version, AdviseOnly: c.whyAdviseOnly()}
	for _, n := range c.networks {
		info.Networks = append(info.Networks, n.Name)
	}
	found, err := m.findGuests()
	if info.OtherGuests = m.listOtherGuests(&c, found); err != nil {
		return info, err
	}
	if !c.server.Environment.IsClustered {
		info.AdviseOnly = "this Incus is no member of a cluster"
		return info, nil
	}
	self, err := m.member.Get(ctx, memberAge, func(ctx context.Context) (member, error) {
		return m.readOwnMember(ctx, c.nodeName())
	})
	if err == nil && self.Status != online {
		info.Maintenance = fmt.Sprintf("Incus reports %s as %s", c.nodeName(), strings.ToLower(self.Status))
		info.AdviseOnly = info.Maintenance
	}
	info.CopySpeed, info.WhyStaysOn = c.copySpeed, self.whyStaysOn()
	info.SpareVotes = self.spareVotes
	info.Votes = self.votes
	info.Votes.Cluster = info.Platform
	info.Votes.IsReassigned = true
	info.GuestsRunWithoutQuorum = true
	if threshold := c.server.Config["cluster.healing_threshold"]; threshold != "" && threshold != "0" {
		info.WhyStaysOn = "Incus would evacuate it while it is off, because cluster.healing_threshold is set"
	}
	if self.Config[scheduler] == "manual" {
		info.Maintenance = cmp.Or(info.Maintenance, fmt.Sprintf("%s of %s is manual", scheduler, c.nodeName()))
	}
	return info, err
}

const (
	online    = "Online"
	scheduler = "scheduler.instance"
)

func (m *Manager) readMember(ctx context.Context, name string) (member, error) {
	return getFromAPI[member](ctx, m, "/1.0/cluster/members/"+url.PathEscape(name))
}

// claimGroups lists cluster groups, of which a host must be in one. Place says who wants that.
const claimGroups = "cluster-groups"

// Compare holds a VM to its cluster groups. Incus itself does not, if a move names its target.
func (m *Manager) Compare(need *planner.Need) []string {
	self, _ := m.member.Last()
	var problems []string
	namesGroup := false
	for _, claim := range need.Hardware.Claims {
		if claim.Kind != claimGroups {
			continue
		}
		namesGroup = true
		if !slices.ContainsFunc(splitList(claim.Value), func(g string) bool { return slices.Contains(self.Groups, g) }) {
			problems = append(problems, fmt.Sprintf("%.80s keeps it in the cluster groups %.200s, and this host is in none of them", claim.Place, claim.Value))
		}
	}
	if self.Config[scheduler] == "group" && !namesGroup {
		problems = append(problems, "this host takes only the VMs of its cluster groups, by its "+scheduler)
	}
	return problems
}

// Diagnose checks the socket, the cluster and the VMs.
func (m *Manager) Diagnose(ctx context.Context) []platform.Finding {
	const check = "incus"
	info, err := m.HostInfo(ctx)
	if err != nil {
		return []platform.Finding{{Check: check, Grade: platform.GradeFail, What: err.Error()}}
	}
	out := []platform.Finding{{Check: check, Grade: platform.GradeOK, What: fmt.Sprintf("%s, version %s, member %s", m.socket, info.Version, info.Node)}}
	out = append(out, platform.NoteUntested(tested.Incus, info.Version)...)
	if c, _ := m.cluster.Last(); !strings.Contains(c.server.Environment.Drivers, "qemu") {
		out = append(out, platform.Finding{Check: "QEMU", Grade: platform.GradeWarn, What: "Incus can run no VM on this host",
			Fix: "install QEMU, and run systemctl restart incus"})
	}
	return out
}
