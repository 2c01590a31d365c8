package proxmox

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"headroom/agent/driver"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/internal/guestspec"
	"headroom/internal/units"
)

const (
	// backgroundStep is the time between two VMs whose details are read again. That leaves room for the lists in the 30
	// calls of a calm minute. After a step that had nothing to do comes idleStep.
	backgroundStep = 15 * time.Second
	idleStep       = time.Second
	// How long details are kept: of any VM, of one that they keep from moving, and of one that is about to move.
	detailsAge   = time.Hour
	blockedAge   = 3 * time.Minute
	freshDetails = 5 * time.Second
)

// details are what only a VM's configuration and Proxmox VE's check of a migration tell.
type details struct {
	read    time.Time // zero: not yet
	keptFor time.Duration
	pid     number
	config  map[string]word
	check   precondition
	// problem is why they could not be read. isForbidden says that the token may not migrate the VM.
	problem     string
	isForbidden bool
	// isInferred says that check comes from the configuration, as it does then and in an assessment.
	isInferred bool
	// hiddenStorage has a disk of such a VM, and may be local.
	hiddenStorage string
	// isOutdated makes Run read them again at once.
	isOutdated bool
	hostUse    hostUse
	// drivesWithDeletedCD are settings such as "ide2".
	drivesWithDeletedCD []string
	// qemuVersion is that of the process. It is empty unless it is needed and known.
	qemuVersion string
	// hasHistory says that the VM's history needs nothing more of Proxmox VE.
	hasHistory bool
	// creator is read once for each process of the guest.
	creator creator
	// inheritedSigns are as in platform.Terraform, and are read with creator.
	inheritedSigns platform.SignsDigest
	// These are only set for a container.
	volumes containerVolumes
	peak    memoryPeak
}

// precondition is the answer of the check.
type precondition struct {
	Running number `json:"running"`
	// NotAllowed has the other nodes. Only those with an entry that is not empty are not allowed.
	NotAllowed     map[string]nodeProblems    `json:"not_allowed_nodes"`
	Allowed        []word                     `json:"allowed_nodes"`
	LocalDisks     []localDisk                `json:"local_disks"`
	LocalResources []word                     `json:"local_resources"`
	Mapped         map[string]json.RawMessage `json:"mapped-resource-info"`
	Partners       []string                   `json:"dependent-ha-resources"`
	// HasConntrack says that this node can send the state of the VM's firewall along.
	HasConntrack number `json:"has-dbus-vmstate"`
}

// nodeProblems is why a guest cannot migrate to a node.
type nodeProblems struct {
	Storages  []word `json:"unavailable_storages"`
	Resources []word `json:"unavailable-resources"`
	Blocking  []struct {
		ID    string `json:"sid"`
		Cause string `json:"cause"`
	} `json:"blocking-ha-resources"`
	// DropsIdentity is set if the node is too old to keep the guest's identity. That forbids a migration, but no start.
	DropsIdentity json.RawMessage `json:"guest-identity-unsupported"`
	// unknown is the key of a further reason.
	unknown string
}

type localDisk struct {
	Volume     string `json:"volid"`
	Size       number `json:"size"`
	IsCD       number `json:"cdrom"`
	IsTPMState number `json:"is_tpmstate"`
	IsUnused   number `json:"is_unused"`
	// MayReplicate says that a job of replication includes it, if the VM has one.
	MayReplicate number `json:"replicate"`
	// Snapshots has the names of those that use the disk.
	Snapshots map[string]number `json:"referenced_in_snapshot"`
}

// isMedium is true for a CD other than that of cloud-init, which Proxmox VE makes anew on any node.
func (d localDisk) isMedium() bool { return d.IsCD != 0 && !cloudInitVolume.MatchString(d.Volume) }

func (m *Manager) detailsOf(id string) details {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.details[id]
}

// onlyReads reports whether the token may migrate none of the VMs that were checked.
func (m *Manager) onlyReads() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	some := false
	for _, d := range m.details {
		if !d.read.IsZero() && d.problem == "" && !d.isForbidden {
			return false
		}
		some = some || d.isForbidden
	}
	return some
}

// readDetails fetches the details of a running VM and caches them.
func (m *Manager) readDetails(ctx context.Context, node string, g *guest) error {
	d, err := m.fetchDetails(ctx, node, g.reference())
	d.pid = g.PID
	m.addQEMUVersion(ctx, node, g, &d)
	if err == nil {
		err = m.addCreator(ctx, node, g, &d)
	}
	d.keptFor = d.maxAge()
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.details[g.id]
	d.hasHistory, d.peak = old.hasHistory, old.peak
	m.details[g.id] = d
	if err == nil && old.isForbidden && !d.isForbidden { // the new privilege is likely to cover the other VMs too
		for id, other := range m.details {
			other.isOutdated = other.isForbidden
			m.details[id] = other
		}
	}
	return err
}

// fetchDetails makes two calls, or three for a container.
func (m *Manager) fetchDetails(ctx context.Context, node, reference string) (details, error) {
	d := details{read: time.Now()}
	var err error
	if d.config, err = m.fetchConfig(ctx, node, reference); err == nil && !m.isRemote() {
		d.check, err = m.fetchPrecondition(ctx, node, reference)
		if d.isForbidden = managed.StatusOf(err) == http.StatusForbidden; d.isForbidden {
			err = nil
		}
	}
	if err == nil && isContainer(reference) {
		err = m.inspectVolumes(ctx, node, reference, &d)
	}
	if err != nil {
		d.problem = err.Error()
	}
	if d.isInferred = d.isForbidden || m.isRemote(); d.isInferred {
		d.check.NotAllowed = m.inferMissingStorages(ctx, d.listStorages())
	}
	if d.isInferred && !isContainer(reference) {
		d.check.LocalDisks, d.hiddenStorage = m.inferLocalDisks(ctx, d.config)
	}
	d.drivesWithDeletedCD = m.listDrivesWithDeletedCD(ctx, d.config)
	d.hostUse = m.inspectSettings(reference, &d)
	return d, err
}

func (m *Manager) fetchConfig(ctx context.Context, node, reference string) (map[string]word, error) {
	return getFromAPI[map[string]word](ctx, m, guestPath(node, reference)+"/config?current=1")
}

// fetchPrecondition asks for Proxmox VE's check of a migration. That of a container spells its keys with
// hyphens, lists no volumes, and is missing in version 8.
func (m *Manager) fetchPrecondition(ctx context.Context, node, reference string) (precondition, error) {
	path := guestPath(node, reference) + "/migrate"
	if !isContainer(reference) {
		return getFromAPI[precondition](ctx, m, path)
	}
	check, err := getFromAPI[struct {
		precondition
		AllowedNodes    []word                  `json:"allowed-nodes"`
		NotAllowedNodes map[string]nodeProblems `json:"not-allowed-nodes"`
	}](ctx, m, path)
	if managed.StatusOf(err) == http.StatusNotImplemented {
		return precondition{}, nil
	}
	check.Allowed, check.NotAllowed = check.AllowedNodes, check.NotAllowedNodes
	return check.precondition, err
}

// listBridges returns those to which the VM is connected.
func (d details) listBridges() (out []string) {
	for _, key := range slices.Sorted(maps.Keys(d.config)) {
		if bridge := findProperty(string(d.config[key]), "bridge"); strings.HasPrefix(key, "net") && bridge != "" && !slices.Contains(out, bridge) {
			out = append(out, bridge)
		}
	}
	return out
}

// deviceKey matches the settings that the check would find, if the token had the right to ask it.
var deviceKey = regexp.MustCompile(`^((hostpci|usb|virtiofs)\d+|ivshmem|amd-sev|intel-tdx)$`)

// isSpiceUSB reports whether a setting is a port that a SPICE client fills, and so no device of the node.
func isSpiceUSB(key string, value word) bool {
	first, _, _ := strings.Cut(string(value), ",")
	device := cmp.Or(findProperty(string(value), "host"), first)
	return strings.HasPrefix(key, "usb") && strings.EqualFold(device, "spice")
}

// addToDomain adds the details to a VM.
func (d details) addToDomain(dom *platform.Domain, g *guest, isReplicated bool) {
	dom.Terraform = d.readTerraform(g)
	dom.Control, dom.StopHazard = findControl(dom.Reference), d.whyStopLosesData()

	const check = "Proxmox VE's check of it"
	switch {
	case d.problem != "":
		dom.AddBlocker(blocker.New(blocker.Job, check+", which fails: "+d.problem))
		return
	case d.pid != g.PID:
		dom.AddBlocker(blocker.New(blocker.Job, check))
		return
	}
	for _, key := range slices.Sorted(maps.Keys(d.config)) {
		if d.isInferred && deviceKey.MatchString(key) && !isSpiceUSB(key, d.config[key]) {
			dom.Block("it uses devices of this node: " + key)
		}
	}
	if d.volumes.blocker != "" {
		dom.Block(d.volumes.blocker)
	}
	d.addDeletedCDs(dom)
	d.checkQEMU(dom, isReplicated)
	dom.Networks, dom.Volumes = d.listBridges(), d.describeVolumes()
	d.hostUse.addToDomain(dom, d.config)
	speed, _ := strconv.ParseUint(string(d.config["migrate_speed"]), 10, 32)
	dom.CopyLimit = float64(speed) * units.MiB
	if d.isForbidden {
		dom.AddBlocker(blocker.New(blocker.AdviseOnly, "the token may not migrate it").WithRemedy("give it VM.Migrate, as " + guide + " says"))
	}
	if isOnCeph := g.usesCeph && !g.usesKernel; d.hiddenStorage != "" && !isOnCeph && !isReplicated {
		dom.AddBlocker(blocker.New(blocker.NoFailover, "its storage "+d.hiddenStorage+" may be local").WithRemedy(grantAudit))
	}
	d.check.addToDomain(dom, isReplicated)
	for _, node := range slices.Sorted(maps.Keys(d.check.NotAllowed)) {
		if why := d.check.describeLacks(node); why != "" {
			refuseNode(dom, node, why)
		} else if why := d.check.describeOlderNode(node); why != "" {
			safety.RefuseMigrationTo(dom, node, why)
		}
	}
}

// orTagDisks continues the remedy for a local disk.
const orTagDisks = ", or to copy it with each migration, give the VM the tag " + tagPrefix + "disks.move"

var (
	cloudInitVolume = regexp.MustCompile(`vm-\d+-cloudinit`)
	linkedClone     = regexp.MustCompile(`base(vol)?-\d+-[^/]*/`)
)

// addToDomain adds to a VM what holds for all destinations. The check lists all local disks alike, also those that
// a migration then refuses.
func (p *precondition) addToDomain(dom *platform.Domain, isReplicated bool) {
	devices := slices.Sorted(maps.Keys(p.Mapped))
	for _, r := range p.LocalResources {
		devices = append(devices, string(r))
	}
	isOffline := dom.State == platform.ShutOff || isContainer(dom.Reference)
	if isOffline { // the check lists the nodes that lack a mapped device
		devices = slices.DeleteFunc(devices, func(key string) bool { return p.Mapped[key] != nil })
	}
	if i := slices.Index(devices, "clipboard=vnc"); i >= 0 {
		devices = slices.Delete(devices, i, i+1)
		dom.AddBlocker(blocker.New(blocker.CannotMigrate, "its machine version cannot migrate with clipboard=vnc").
			WithRemedy("remove that from its display, and restart it"))
	}
	if slices.Sort(devices); len(devices) > 0 {
		dom.Block("it uses devices of this node: " + strings.Join(slices.Compact(devices), ", "))
	}
	// Their order differs from answer to answer.
	for _, disk := range slices.SortedFunc(slices.Values(p.LocalDisks), func(a, b localDisk) int { return cmp.Compare(a.Volume, b.Volume) }) {
		switch {
		case disk.IsCD != 0 && !disk.isMedium(): // it moves along by itself
		case disk.isMedium():
			dom.AddBlocker(blocker.Newf(blocker.TiedToHost, "its CD %s is only on this node", disk.Volume).
				WithRemedy("eject it, and remove the snapshots that have it").AsEditable())
		case strings.HasPrefix(disk.Volume, "/") || linkedClone.MatchString(disk.Volume):
			dom.AddBlocker(blocker.Newf(blocker.TiedToHost, "its disk %s is a device of this node or a linked clone", disk.Volume).
				WithRemedy("move the disk to another storage"))
		case isReplicated && disk.MayReplicate != 0: // the nodes that may get the VM have it, and get only its last changes
		case len(disk.Snapshots) > 0 && !isOffline: // offline, Proxmox VE copies the snapshots or refuses to begin
			dom.AddBlocker(blocker.Newf(blocker.TiedToHost, "its disk %s is only on this node and has snapshots", disk.Volume).
				WithRemedy("remove them, or replicate it"))
		case disk.IsTPMState != 0: // it moves along by itself
			dom.AddBlocker(blocker.New(blocker.NoFailover, fmt.Sprintf("its TPM state %s is only on this node", disk.Volume)))
		case disk.Size <= 0 && !isOffline:
			dom.AddBlocker(blocker.Newf(blocker.TiedToHost, "its disk %s is only on this node, and its size is not known", disk.Volume).
				WithRemedy("remove it if it is unused"))
		default:
			storage, _, _ := strings.Cut(disk.Volume, ":")
			managed.AddCopiedDisk(dom, platform.Disk{Target: disk.Volume, Source: disk.Volume}, storage, int64(disk.Size))
		}
	}
	if len(dom.Disks) > 0 {
		local := blocker.New(blocker.LocalDisks, fmt.Sprintf("its disk %s is only on this node", dom.Disks[0].Source))
		if !dom.Metadata.MovesDisks {
			local.Remedy = "use --with-disks" + orTagDisks
		}
		dom.ReplaceBlockers(local)
	}
}

// describeOlderNode returns why a guest can start on a node, but not migrate there, or "".
func (p *precondition) describeOlderNode(node string) string {
	if p.NotAllowed[node].DropsIdentity == nil {
		return ""
	}

	return fmt.Sprintf("%s is too old to keep its guest identity: update %[1]s", node)
}

// describeLacks returns what a node lacks for the VM, or "".
func (p *precondition) describeLacks(node string) string {
	switch n := p.NotAllowed[node]; {
	case len(n.Storages) > 0:
		return fmt.Sprintf("%s does not have its storage %s", node, n.Storages[0])
	case len(n.Resources) > 0:
		return fmt.Sprintf("%s does not have its mapped device %s", node, n.Resources[0])
	case n.unknown != "":
		return fmt.Sprintf("Proxmox VE does not allow %s (%.80s)", node, n.unknown)
	}
	return ""
}

// Run reads the details and the past of the VMs that are new, without a pause. Then it reads the details anew, slowly.
// It also polls the counters.
func (m *Manager) Run(ctx context.Context, a driver.Agent) error {
	var polling sync.WaitGroup
	defer polling.Wait()
	polling.Go(func() { m.readings.Run(ctx, a, counterPause, m.fetchReadings) })
	polling.Go(func() { m.watchGaps(ctx, a) })
	polling.Go(func() { m.watchYear(ctx, a) })
	var refreshed time.Time
	for wait := idleStep; driver.Sleep(ctx, wait); {
		c, _ := m.cluster.Last()
		list, err := m.list.Last()
		if wait = idleStep; err != nil {
			continue
		}
		m.watchLocks(ctx, a, c.node, list.running)
		switch g, step := m.chooseGuest(list.listActive()); {
		case g == nil, step == stepRefresh && time.Since(refreshed) < backgroundStep:
			continue
		case step == stepHistory:
			err = m.importHistory(ctx, a, c.node, g)
		case step == stepRefresh:
			refreshed = time.Now()
			fallthrough
		default:
			err = m.readDetails(ctx, c.node, g)
			a.RequestInventory()
		}
		if wait = 0; err != nil && ctx.Err() == nil {
			wait = backgroundStep
			a.Logger.Debug("not all is known of a VM, and it is asked for again", "err", err)
		}
	}
	return nil
}

// step is what Run does for a VM.
type step int

const (
	stepCheck step = iota
	stepHistory
	stepRefresh
)

// chooseGuest returns the VM whose turn it is, or nil: first those that were never checked, then those without
// a past, then that with the oldest details. It forgets the VMs that are gone.
func (m *Manager) chooseGuest(guests []guest) (*guest, step) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.details, func(id string, _ details) bool {
		return !slices.ContainsFunc(guests, func(g guest) bool { return g.id == id })
	})
	var oldest, withoutHistory *guest
	for i := range guests {
		g := &guests[i]
		d := m.details[g.id]
		switch {
		case g.Lock != "": // the check would fail
		case d.pid != g.PID || d.isOutdated:
			return g, stepCheck
		case !d.hasHistory && d.problem == "":
			withoutHistory = cmp.Or(withoutHistory, g)
		case time.Since(d.read) > d.keptFor && (oldest == nil || d.read.Before(m.details[oldest.id].read)):
			oldest = g
		}
	}
	if withoutHistory != nil {
		return withoutHistory, stepHistory
	}
	return oldest, stepRefresh
}

func (d details) maxAge() time.Duration {
	dom := platform.Domain{}
	switch d.addToDomain(&dom, &guest{PID: d.pid}, false); {
	case d.problem != "" || d.isForbidden || d.needsQEMUVersion() && d.qemuVersion == "":
		return 2 * backgroundStep
	case !dom.IsMigratable() || slices.ContainsFunc(dom.Hardware.Claims, mayBeRefused):
		return blockedAge
	}
	return detailsAge
}

func mayBeRefused(c guestspec.Claim) bool {
	return c.Kind == claimRefusal || c.Kind == safety.KindFinding
}
