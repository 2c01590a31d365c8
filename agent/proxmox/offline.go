package proxmox

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"regexp"
	"slices"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/internal/units"
	"headroom/planner"
)

// ListOffline also finds a guest by its vmid. It makes two calls, and two more for each guest that it returns.
func (m *Manager) ListOffline(ctx context.Context, nameOrID string) ([]platform.Domain, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return nil, err
	}
	guests, names, err := m.fetchOfflineGuests(ctx, c.node)
	if err != nil {
		return nil, err
	}
	m.refreshProtection(ctx, freshProtection)
	var domains []platform.Domain
	for _, g := range guests {
		name := names[string(g.VMID)]
		if !slices.Contains([]string{"", name, string(g.Name), string(g.VMID)}, nameOrID) && !m.hasID(ctx, c.node, &g, nameOrID) {
			continue
		}
		dom, _ := m.describeOffline(ctx, &c, &g)
		dom.Name = name
		g.addAlias(&dom)
		domains = append(domains, dom)
	}
	return domains, ctx.Err()
}

// fetchOfflineGuests returns the shut-off guests of a node, and the unique names of all its guests by vmid.
func (m *Manager) fetchOfflineGuests(ctx context.Context, node string) ([]guest, map[string]string, error) {
	vms, err := getFromAPI[[]guest](ctx, m, "/nodes/"+url.PathEscape(node)+"/qemu")
	if err != nil {
		return nil, nil, err
	}
	containers, err := m.fetchContainers(ctx, node)
	if err != nil {
		return nil, nil, err
	}
	var guests []guest
	for _, g := range vms {
		if g.PID <= 0 {
			guests = append(guests, g)
		}
	}
	for _, g := range containers {
		if g.Status != "running" {
			guests = append(guests, g)
		}
	}
	slices.SortFunc(guests, func(a, b guest) int { return cmp.Compare(a.VMID, b.VMID) })
	return guests, nameGuests(slices.Concat(vms, containers)), nil
}

var domainIDForm = regexp.MustCompile(`^[0-9a-f-]{36}$`)

// hasID reports whether a guest has a Domain.ID. That costs a call.
func (m *Manager) hasID(ctx context.Context, node string, g *guest, id string) bool {
	if !domainIDForm.MatchString(id) {
		return false
	}
	config, err := m.fetchConfig(ctx, node, g.reference())
	return err == nil && g.computeID(config) == id
}

// computeID returns Domain.ID. A guest has the same one while it runs.
func (g *guest) computeID(config map[string]word) string {
	if g.isContainer {
		return newDomainID(g.reference(), findFirstMAC(config))
	}
	return newDomainID(g.reference(), findProperty(string(config["smbios1"]), "uuid"))
}

// describeOffline fetches the details of a guest. If that fails, a blocker says why.
func (m *Manager) describeOffline(ctx context.Context, c *cluster, g *guest) (platform.Domain, precondition) {
	d, err := m.fetchDetails(ctx, c.node, g.reference())
	d.pid = g.PID
	g.id = g.computeID(d.config)
	if err == nil {
		_ = m.addCreator(ctx, c.node, g, &d) // the details have the error
	}

	dom := m.newOfflineDomain(c, g, d)
	dom.IsUnidentified = d.config == nil
	return dom, d.check
}

// newOfflineDomain describes a guest that does not migrate live: a container, or a shut-off VM.
func (m *Manager) newOfflineDomain(c *cluster, g *guest, d details) platform.Domain {
	memory := float64(g.Memory) / units.MiB
	dom := platform.Domain{
		ID: g.id, Reference: g.reference(), State: platform.ShutOff,
		VCPUs: int(math.Ceil(float64(g.CPUs))), MemoryMiB: memory, MaxMemoryMiB: memory,
		Persistent: true, Hardware: platform.Hardware{Platform: c.platformName()},
	}
	if g.Status == "running" {
		dom.State = platform.Running
	}
	if option := toCPUOption(string(d.config["cpu"])); !safety.PassesHostCPU(option) {
		m.host.CPU.ClaimFlags(&dom, option)
	}
	if g.Lock == "suspended" {
		dom.AddBlocker(blocker.New(blocker.TiedToHost, "it is hibernated").WithRemedy("resume it, and migrate it live"))
	} else if g.Lock != "" {
		dom.AddBlocker(blocker.New(blocker.Job, "its lock "+g.Lock))
	}
	c.applyRules(&dom, g)
	m.applyProtection(c, &dom, g, d)
	if d.volumes.unknownStorage != "" && dom.Blockers.Has(blocker.LocalDisks) {
		local := blocker.New(blocker.LocalDisks, "the token cannot see whether its storage "+d.volumes.unknownStorage+" is shared")
		local.Remedy = "use --with-disks, or give the token Datastore.Audit"
		if m.isRemote() {
			local = blocker.New(blocker.LocalDisks, "its storage "+d.volumes.unknownStorage+" may be local")
		}
		dom.ReplaceBlockers(local)
	}
	return dom
}

// CheckOfflineMigration reads HA and the guest again. An offline migration copies local disks without being asked,
// so only this check keeps a newly added one from being copied.
func (m *Manager) CheckOfflineMigration(ctx context.Context, o managed.Request) error {
	haState := "stopped"
	if o.Method == planner.MethodRestart {
		haState = "started"
	}
	c, err := m.checkNodeAndHA(ctx, o.Reference, o.To, haState)
	if err != nil {
		return err
	}
	if _, err := m.checkProtection(ctx, &c, o.Reference, o.To); err != nil {
		return err
	}
	g, err := getFromAPI[guest](ctx, m, guestPath(c.node, o.Reference)+"/status/current")
	if err != nil {
		return err
	}
	g.isContainer = isContainer(o.Reference)
	dom, check := m.describeOffline(ctx, &c, &g)
	return cmp.Or(managed.CheckOfflineGuest(&dom, o), check.checkNode(o.To))
}
