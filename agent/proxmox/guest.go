package proxmox

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/internal/units"
)

// listing is the VMs of this node, and the containers that run.
type listing struct{ running, stopped, containers []guest }

// listActive returns the VMs and containers that run.
func (l listing) listActive() []guest { return slices.Concat(l.running, l.containers) }

// guest is a VM or a container, as its node lists it.
type guest struct {
	VMID       word   `json:"vmid"`
	Name       word   `json:"name"`
	PID        number `json:"pid"`
	CPUs       number `json:"cpus"`
	Memory     number `json:"maxmem"` // bytes
	UsedMemory number `json:"mem"`
	HostMemory number `json:"memhost"` // of a VM, since version 9
	UptimeS    number `json:"uptime"`
	Lock       string `json:"lock"`
	Tags       word   `json:"tags"`
	IsTemplate number `json:"template"`
	Status     string `json:"status"`
	// QMPStatus is only in the status of one guest. markBackups adds "prelaunch" to a list.
	QMPStatus string `json:"qmpstatus"`

	isContainer bool

	// These are from the command line of its QEMU, which costs no call and shows no pending change.
	id        string
	cpuOption string
	// usesCeph says that QEMU itself reaches a disk over the network, and usesKernel that it writes to one through the kernel.
	usesCeph, usesKernel bool
	// startedPaused says that QEMU was started paused, and without a state to load.
	startedPaused bool

	// ranBeforeBackup says that its present backup has shut the guest down, and will resume it.
	ranBeforeBackup bool
}

// These match the arguments of QEMU for disks: version 8 has -drive, and version 9 -blockdev with JSON.
var (
	cephDisk      = regexp.MustCompile(`\bfile=rbd:|"driver":"rbd"`)
	kernelDisk    = regexp.MustCompile(`\bfile=/|"filename":"/`)
	unwrittenDisk = regexp.MustCompile(`media=cdrom|readonly=on|"read-only":true`)
)

// readProcess reads the command line of a guest. It reports false if the process is gone.
func (m *Manager) readProcess(g *guest) bool {
	text, err := os.ReadFile(filepath.Join(m.root, "proc", strconv.Itoa(int(g.PID)), "cmdline"))
	if err != nil || len(text) == 0 {
		return false
	}
	args, uuid := strings.Split(string(text), "\x00"), ""
	for i, value := range args[1:] {
		switch args[i] {
		case "-smbios":
			uuid = cmp.Or(uuid, findProperty(value, "uuid"))
		case "-cpu":
			g.cpuOption = value
		case "-drive", "-blockdev":
			g.usesCeph = g.usesCeph || cephDisk.MatchString(value)
			g.usesKernel = g.usesKernel || kernelDisk.MatchString(value) && !unwrittenDisk.MatchString(value)
		}
	}
	g.startedPaused = slices.Contains(args, "-S") && !slices.Contains(args, "-incoming") && !slices.Contains(args, "-loadstate")
	g.id = newDomainID(string(g.VMID), uuid)
	return true
}

// newDomainID returns Domain.ID. A vmid is given again once its guest is removed, and a restored backup has
// the UUID of its original, so both count.
func newDomainID(reference, biosUUID string) string {
	sum := sha256.Sum256([]byte(reference + " " + strings.ToLower(biosUUID)))
	return uuid.UUID(sum[:16]).String()
}

// Domains lists the VMs and containers that run on this node.
func (m *Manager) Domains(ctx context.Context) ([]platform.Domain, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return nil, err
	}
	list, err := m.list.Get(ctx, managed.ListAge, func(ctx context.Context) (l listing, err error) {
		all, err := getFromAPI[[]guest](ctx, m, "/nodes/"+url.PathEscape(c.node)+"/qemu")
		slices.SortFunc(all, func(a, b guest) int { return cmp.Compare(a.VMID, b.VMID) })
		for _, g := range all {
			if g.PID > 0 && m.inspectVM(&g) {
				l.running = append(l.running, g)
			} else {
				l.stopped = append(l.stopped, g)
			}
		}
		m.markBackups(ctx, c.node, l)
		if err == nil {
			l.containers = m.listContainers(ctx, c.node)
			m.recheckBackupRuns(l)
		}
		return l, err
	})
	if err != nil {
		return nil, err
	}
	if c, err = m.readClusterWith(ctx, &c, list.listActive()); err != nil {
		return nil, err
	}
	m.refreshProtection(ctx, scheduleAge)
	guests := list.running
	names, interfaces := nameGuests(guests), m.listInterfaces()
	out := make([]platform.Domain, len(guests))
	for i := range guests {
		out[i] = m.newDomain(&c, &guests[i], names, interfaces)
	}
	names = nameGuests(list.listActive()) // a container does not change the name of a VM
	for i := range list.containers {
		out = append(out, m.newContainerDomain(&c, &list.containers[i], names, interfaces))
	}
	return out, nil
}

// listOtherGuests returns the guests of this node beside the VMs that ran at the last list.
func (m *Manager) listOtherGuests(c *cluster) (out []platform.OtherGuest, err error) {
	list, _ := m.list.Last()
	found, err := m.findRunningGuests()
	running, names := map[word]bool{}, nameGuests(list.listActive())
	for _, g := range found {
		vmid := word(g.Name)
		running[vmid] = true
		switch r, isKnown := c.resources[vmid]; {
		case slices.ContainsFunc(list.running, func(listed guest) bool { return listed.VMID == vmid }):
			continue
		case g.Kind == platform.GuestContainer && (isKnown || names[g.Name] != ""):
			g.Name = cmp.Or(names[g.Name], string(r.Name), g.Name)
			g.Advice = fmt.Sprintf("with a restart, run pct migrate %s HOST --restart", vmid)
		case isKnown:
			g.Advice = "it has just started, is on its way, or is left of a failed move"
		default:
			g.IsHidden = true
			g.Advice = "the token may not see it: give it VM.Audit on /vms"
		}
		out = append(out, g)
	}
	for _, g := range list.stopped {
		if !running[g.VMID] {
			out = append(out, m.describeStopped(&g))
		}
	}
	for _, vmid := range slices.Sorted(maps.Keys(c.resources)) {
		if r := c.resources[vmid]; r.Type == "lxc" && string(r.Node) == c.node && !running[vmid] {
			out = append(out, m.describeStopped(&guest{VMID: vmid, Name: r.Name, IsTemplate: r.IsTemplate, isContainer: true}))
		}
	}
	return out, err
}

func newShutOff(tool string, vmid, name word, isTemplate bool) platform.OtherGuest {
	advice := fmt.Sprintf("%s migrate %s HOST", tool, vmid)
	if isTemplate {
		advice = "to clone this template meanwhile, run " + advice
	}
	return platform.OtherGuest{Name: string(cmp.Or(name, vmid)), Kind: platform.GuestShutOff, Advice: advice, Reference: string(vmid), IsTemplate: isTemplate}
}

// nameGuests returns the names by vmid. Proxmox VE lets guests share a name, and then the vmid is added.
func nameGuests(guests []guest) map[string]string {
	count := map[word]int{}
	for i := range guests {
		count[guests[i].Name]++
	}
	names := make(map[string]string, len(guests))
	for i := range guests {
		g := &guests[i]
		names[string(g.VMID)] = string(g.Name)
		if isUnnamed(g.Name, g.VMID) || count[g.Name] > 1 {
			names[string(g.VMID)] = nameWithID(g.Name, g.VMID)
		}
	}
	return names
}

func isUnnamed(name, vmid word) bool { return name == "" || name == "VM "+vmid }

// nameWithID returns a name such as "db-101", which tells a guest from its namesakes.
func nameWithID(name, vmid word) string {
	if isUnnamed(name, vmid) {
		name = "vm"
	}
	return string(name + "-" + vmid)
}

// addAlias lets rules name a guest by its configured name, if nameGuests has added the vmid to that.
func (g *guest) addAlias(dom *platform.Domain) {
	if dom.Name == string(g.Name+"-"+g.VMID) {
		dom.Alias = string(g.Name)
	}
}

// ForgetDomains drops the list of VMs, and the cluster's resources with the containers.
func (m *Manager) ForgetDomains() {
	m.containers.Forget()
	m.list.Forget()
	m.cluster.Forget()
	m.options.Forget()
	m.poolRules.comments.Forget()
	m.voters.Forget()
	m.protection.forget()
}

// Lookup asks for the status and the details of a VM of the last list.
func (m *Manager) Lookup(ctx context.Context, id string) (platform.Domain, bool, error) {
	if c, _ := m.cluster.Last(); c.node != "" {
		m.refreshProtection(ctx, freshProtection)
	}
	list, _ := m.list.Last()
	guests := list.running
	i := slices.IndexFunc(guests, func(g guest) bool { return g.id == id })
	if i < 0 {
		return m.lookupContainer(ctx, list, id)
	}
	c, _ := m.cluster.Last()
	g, err := getFromAPI[guest](ctx, m, guestPath(c.node, string(guests[i].VMID))+"/status/current")
	if isNotHere(err) || err == nil && (g.PID <= 0 || !m.inspectVM(&g) || g.id != id) {
		return platform.Domain{}, false, nil
	}
	if err == nil && g.Lock == "" && time.Since(m.detailsOf(id).read) > freshDetails {
		err = m.readDetails(ctx, c.node, &g)
	}
	if err != nil {
		return platform.Domain{}, false, err
	}
	g.Memory = guests[i].Memory // as configured, not as QEMU has it
	g.ranBeforeBackup = guests[i].ranBeforeBackup
	return m.newDomain(&c, &g, nameGuests(guests), m.listInterfaces()), true, nil
}

// isNotHere reports whether a node has said that it has no such guest.
func isNotHere(err error) bool {
	return managed.StatusOf(err) == http.StatusInternalServerError && strings.Contains(err.Error(), "does not exist")
}

func (m *Manager) newDomain(c *cluster, g *guest, names map[string]string, interfaces []string) platform.Domain {
	vmid, memory := string(g.VMID), float64(g.Memory)/units.MiB
	dom := platform.Domain{ID: g.id, Name: names[vmid], Reference: vmid, State: platform.Running, PID: int(g.PID), Cgroup: vmid + ".scope",
		VCPUs: int(g.CPUs), MemoryMiB: memory, MaxMemoryMiB: memory, Persistent: true, ReportsCacheAsUsed: true,
		Hardware: platform.Hardware{Platform: c.platformName()}}
	if actual := m.readings.Last().byPID[g.PID].Balloon.Actual; actual > 0 {
		dom.MemoryMiB = min(memory, float64(actual)/units.MiB)
	}
	for _, name := range interfaces {
		if strings.HasPrefix(name, "tap"+vmid+"i") {
			dom.Taps = append(dom.Taps, name)
		}
	}
	m.host.CPU.ClaimFlags(&dom, g.cpuOption)
	safety.ClaimRunningMachine(&dom, m.readings.Last().byPID[g.PID].Machine)
	if safety.PassesHostCPU(g.cpuOption) {
		dom.CPUModel = cmp.Or(m.host.CPU.Model, "unknown")
	}
	if g.Lock != "" {
		dom.AddBlocker(blocker.New(blocker.Job, "its lock "+g.Lock))
	}
	if m.hasStaleLock(g) {
		dom.BlockMigration(describeStaleLock(vmid, c.node)) // HA removes the lock in a failover
	}
	if state := c.stateOf(g); state != "running" {
		if err := checkState(state, vmid); err != nil && g.Lock == "" { // a task may halt it for a while
			dom.BlockMigration(err.Error())
		}
		dom.IsPrelaunch = g.isPrelaunch()
		if guestStates[state] == safety.IOError {
			dom.Reason = state
		}
		if state == "paused" || state == statePrelaunch {
			dom.State = platform.Paused
		}
	}
	c.applyRules(&dom, g)
	m.applyProtection(c, &dom, g, m.detailsOf(g.id))
	g.addAlias(&dom)
	if m.hasStaleLock(g) {
		dom.Blockers = dom.Blockers.Without(blocker.Job) // waiting would not help
	}
	if g.usesCeph {
		dom.Disks = append(dom.Disks, platform.Disk{Target: "ceph", Source: "Ceph", Identity: platform.NetworkIdentity + "rbd"})
		if g.usesKernel {
			dom.Disks = append(dom.Disks, platform.Disk{Target: "other", Source: "other storage"})
		}
	}
	return dom
}

// stateOf returns what QEMU says of a VM that runs. The list of its node calls a paused one running.
func (c *cluster) stateOf(g *guest) string {
	if listed := c.resources[g.VMID].Status; g.QMPStatus == "" && slices.Contains([]string{"paused", "suspended", "io-error", "internal-error"}, listed) {
		return listed
	}
	return cmp.Or(g.QMPStatus, "running")
}

// guestStates translates QEMU's run states.
var guestStates = map[string]safety.GuestState{
	"running": safety.Running, "paused": safety.Paused, statePrelaunch: safety.Paused, "suspended": safety.Sleeping,
	"io-error": safety.IOError, "internal-error": safety.Crashed, "guest-panicked": safety.Crashed,
}

var stateTable = safety.NewManagerStates(map[safety.GuestState]string{
	safety.Paused:   "run `qm resume GUEST`",
	safety.Sleeping: "run `qm resume GUEST`",
	safety.IOError:  "repair its storage, and run `qm resume GUEST`",
	safety.Crashed:  "run `qm stop GUEST`, which discards its memory, and then start it",
})

// checkState returns why a VM does not migrate live in a run state of QEMU.
func checkState(runState, vmid string) error {
	state := cmp.Or(guestStates[runState], safety.GuestState("in the state "+runState))
	return stateTable.Check(state, safety.Versions{}, vmid)
}
