package proxmox

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"headroom/agent/internal/driver/managed"
	"headroom/agent/platform"
	"headroom/agent/units"
	"headroom/planner"
)

// offlineGuest is a shut-off VM, a template or a container.
type offlineGuest struct {
	guest
	reference string
}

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

// fetchOfflineGuests returns the offline guests of a node, and the unique names of all its guests by vmid.
func (m *Manager) fetchOfflineGuests(ctx context.Context, node string) ([]offlineGuest, map[string]string, error) {
	vms, err := getFromAPI[[]guest](ctx, m, "/nodes/"+url.PathEscape(node)+"/qemu")
	if err != nil {
		return nil, nil, err
	}
	containers, err := getFromAPI[[]guest](ctx, m, "/nodes/"+url.PathEscape(node)+"/lxc")
	if err != nil {
		return nil, nil, err
	}
	var guests []offlineGuest
	for _, g := range vms {
		if g.PID <= 0 {
			guests = append(guests, offlineGuest{g, string(g.VMID)})
		}
	}
	for _, g := range containers {
		guests = append(guests, offlineGuest{g, containerPrefix + string(g.VMID)})
	}
	slices.SortFunc(guests, func(a, b offlineGuest) int { return cmp.Compare(a.VMID, b.VMID) })
	return guests, nameGuests(slices.Concat(vms, containers)), nil
}

var domainIDForm = regexp.MustCompile(`^[0-9a-f-]{36}$`)

// hasID reports whether a guest has a Domain.ID. That costs a call for a VM.
func (m *Manager) hasID(ctx context.Context, node string, g *offlineGuest, id string) bool {
	if isContainer(g.reference) || !domainIDForm.MatchString(id) {
		return g.computeID(nil) == id
	}
	config, err := m.fetchConfig(ctx, node, g.reference)
	return err == nil && g.computeID(config) == id
}

// computeID returns Domain.ID. A VM has the same one while it runs.
func (g *offlineGuest) computeID(config map[string]word) string {
	return newDomainID(g.reference, findProperty(string(config["smbios1"]), "uuid"))
}

// describeOffline fetches the details of a guest. If that fails, Domain.Job says why.
func (m *Manager) describeOffline(ctx context.Context, c *cluster, g *offlineGuest) (platform.Domain, precondition) {
	d, _ := m.fetchDetails(ctx, c.node, g.reference)
	d.pid = g.PID
	memory := float64(g.Memory) / units.MiB
	dom := platform.Domain{
		ID: g.computeID(d.config), Reference: g.reference, State: platform.ShutOff,
		VCPUs: int(g.CPUs), MemoryMiB: memory, MaxMemoryMiB: memory,
		Persistent: true, Migratable: true, Hardware: platform.Hardware{Platform: c.platformName()},
	}
	if g.Status == "running" {
		dom.State = platform.Running
	}
	if g.Lock == "suspended" {
		dom.Block("it is hibernated: resume it, and migrate it live")
	} else if g.Lock != "" {
		dom.Job = "its lock " + g.Lock
	}
	written := readTags(string(g.Tags))
	c.applyHA(&dom, written)
	managed.ReadRules(&dom, written)
	unknownStorage := ""
	if isContainer(g.reference) {
		d.check.LocalDisks, unknownStorage = m.listLocalVolumes(ctx, &dom, d.config)
	}
	m.applyProtection(c, &dom, &g.guest, d)
	if unknownStorage != "" && dom.LocalDisks != "" {
		dom.LocalDisks = fmt.Sprintf("the token cannot see whether its storage %s is shared: "+
			"use --with-disks, or give the token Datastore.Audit", unknownStorage)
	}
	return dom, d.check
}

var (
	volumeKey          = regexp.MustCompile(`^(rootfs|(mp|unused)\d+)$`)
	containerDeviceKey = regexp.MustCompile(`^dev\d+$`)
)

// listLocalVolumes returns the volumes of a container that are not known to be shared, and a storage that
// the token cannot see, if any. It blocks a container that uses a directory or a device of its node.
func (m *Manager) listLocalVolumes(ctx context.Context, dom *platform.Domain, config map[string]word) (local []localDisk, unknownStorage string) {
	for _, key := range slices.Sorted(maps.Keys(config)) {
		value := string(config[key])
		if containerDeviceKey.MatchString(key) {
			dom.Block(fmt.Sprintf("its setting %s passes a device of this node through: "+
				"if the destination has it too, use pct migrate", key))
		}
		if !volumeKey.MatchString(key) {
			continue
		}
		first, _, _ := strings.Cut(value, ",")
		volume := cmp.Or(findProperty(value, "volume"), first)
		if strings.HasPrefix(volume, "/") {
			if findProperty(value, "shared") != "1" {
				dom.Block(fmt.Sprintf("its mount point %s is %s of this node: if all nodes share that, add shared=1 to it", key, volume))
			}
			continue
		}
		name, _, _ := strings.Cut(volume, ":")
		s, isVisible := m.findStorage(ctx, name)
		if s.isShared() {
			continue
		}
		if !isVisible {
			unknownStorage = name
			if linkedClone.MatchString(volume) { // Proxmox VE would refuse a local one only after the shutdown
				dom.Block("it is a linked clone, which only migrates on shared storage: give the token Datastore.Audit to check that")
			}
		}
		disk := localDisk{Volume: volume, Size: number(parseSize(findProperty(value, "size") + "iB"))}
		if findProperty(value, "replicate") != "0" {
			disk.MayReplicate = 1
		}
		local = append(local, disk)
	}
	return local, unknownStorage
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
	if _, err := m.checkProtection(ctx, &c, o.Reference, o.To, o.Method == planner.MethodRestart); err != nil {
		return err
	}
	g, err := getFromAPI[guest](ctx, m, guestPath(c.node, o.Reference)+"/status/current")
	if err != nil {
		return err
	}
	dom, check := m.describeOffline(ctx, &c, &offlineGuest{g, o.Reference})
	return cmp.Or(managed.CheckOfflineGuest(&dom, o), check.checkNode(o.To))
}
