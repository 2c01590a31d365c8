package incus

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/internal/guestcmd"
	"headroom/internal/guestspec"
	"headroom/internal/units"
)

// instance is a VM or a container.
type instance struct {
	Name        string `json:"name"`
	Project     string `json:"project"`
	Description string `json:"description"`
	Type        string `json:"type"`
	Status      string `json:"status"`
	Location    string `json:"location"`
	IsEphemeral bool   `json:"ephemeral"` // Incus deletes it when it stops
	// Own is the instance's own configuration. Config and Devices have its profiles too.
	Own     map[string]string `json:"config"`
	Config  map[string]string `json:"expanded_config"`
	Devices map[string]device `json:"expanded_devices"`
}

type device map[string]string

const defaultProject = "default"

// payloadCgroups is followed by the name of a container in the path of the cgroup that LXC creates for it.
const payloadCgroups = "/sys/fs/cgroup/lxc.payload."

// domainReference is Domain.Reference. No name of a project or an instance has a slash.
func (i *instance) domainReference() string { return i.Project + "/" + i.Name }

// pathOf returns the path of a reference, or of a part of its instance.
func pathOf(reference, part string) string {
	project, name, _ := strings.Cut(reference, "/")
	return "/1.0/instances/" + url.PathEscape(name) + part + "?project=" + url.QueryEscape(project)
}

// fullName is unique in the cluster. Incus names its folders so.
func (i *instance) fullName() string {
	if i.Project == defaultProject {
		return i.Name
	}
	return i.Project + "_" + i.Name
}

// formatCommand returns a command of incus about the instance, such as "config set NAME KEY=VALUE".
func (i *instance) formatCommand(verb, arguments string) string {
	text := strings.TrimSpace("incus " + verb + " " + i.Name + " " + arguments)
	if i.Project != defaultProject {
		text += " --project " + i.Project
	}
	return text
}

func (i *instance) domainState() platform.State {
	switch i.Status {
	case "Running", "Ready":
		return platform.Running
	case "Frozen":
		return platform.Paused
	case "Stopped":
		return platform.ShutOff
	}
	return platform.NoState
}

var stateTable = safety.NewManagerStates(map[safety.GuestState]string{safety.Paused: "run `incus resume GUEST`"})

// checkState returns why an instance does not migrate in its state.
func (i *instance) checkState() error {
	state := safety.GuestState("in the state " + i.Status)
	switch i.domainState() {
	case platform.Running:
		state = safety.Running
	case platform.Paused:
		state = safety.Paused
	case platform.ShutOff:
		state = safety.ShutOff
	}
	guest := i.Name
	if i.Project != defaultProject {
		guest += " --project " + i.Project
	}
	return stateTable.Check(state, safety.Versions{}, guest)
}

// Domains lists the VMs and containers that run on this host.
func (m *Manager) Domains(ctx context.Context) ([]platform.Domain, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return nil, err
	}
	list, err := m.list.Get(ctx, managed.ListAge, func(ctx context.Context) (listing, error) { return m.readList(ctx, &c) })
	if err != nil {
		return nil, err
	}
	var out []platform.Domain
	names := map[string]string{} // by ID
	for i := range list.instances {
		in := &list.instances[i]
		if !c.hasGuest(in) || in.domainState() == platform.ShutOff {
			continue
		}
		dom := m.newDomain(&c, in, list.operations)
		if other := names[dom.ID]; other != "" { // an imported backup keeps the UUID
			dom.ID += "-" + dom.Name
			dom.AddBlocker(blocker.New(blocker.TiedToHost, "it has the UUID of "+other).
				WithRemedy(in.adviseRestart(in.formatCommand("config set", "volatile.uuid="+newUUID), "")))
		}
		names[dom.ID], out = dom.Name, append(out, dom)
	}
	return out, nil
}

// newUUID makes one in a shell. Incus would make one too, but may fail to start the VM before it does.
const newUUID = "$(cat /proc/sys/kernel/random/uuid)"

func (c *cluster) hasVM(in *instance) bool { return in.Type == "virtual-machine" && c.hasGuest(in) }

func (c *cluster) hasGuest(in *instance) bool {
	return in.Config["volatile.uuid"] != "" && (in.Location == c.nodeName() || !c.server.Environment.IsClustered)
}

// idOf returns Domain.ID. It is the VM's UUID, which stays when the VM is moved or renamed.
func idOf(in *instance) string { return in.Config["volatile.uuid"] }

// ForgetDomains drops the list.
func (m *Manager) ForgetDomains() {
	m.member.Forget()
	m.calm.noteChange()
	m.list.Forget()
}

// Lookup asks for a VM of the last list.
func (m *Manager) Lookup(ctx context.Context, id string) (platform.Domain, bool, error) {
	list, _ := m.list.Last()
	i := slices.IndexFunc(list.instances, func(in instance) bool { return idOf(&in) == id && in.domainState() != platform.ShutOff })
	if i < 0 {
		return platform.Domain{}, false, nil
	}
	c, _ := m.cluster.Last()
	in, err := getFromAPI[instance](ctx, m, pathOf(list.instances[i].domainReference(), ""))
	if managed.StatusOf(err) == http.StatusNotFound || err == nil && (idOf(&in) != id || !c.hasGuest(&in)) {
		return platform.Domain{}, false, nil
	}
	if err != nil {
		return platform.Domain{}, false, err
	}
	if in.Status != list.instances[i].Status {
		m.ForgetDomains()
	}
	return m.newDomain(&c, &in, list.operations), true, nil
}

func (m *Manager) newDomain(c *cluster, in *instance, busy operations) platform.Domain {
	dom := platform.Domain{ID: idOf(in), Name: in.fullName(), Reference: in.domainReference(), State: in.domainState(),
		Persistent: !in.IsEphemeral, Terraform: in.readTerraform(),
		Hardware: platform.Hardware{Platform: c.platformName()}}
	dom.Control = guestcmd.Guest{Tool: guestcmd.Incus, Reference: dom.Reference}
	if dom.State.Live() && in.Type == "container" {
		dom.Container = &platform.Container{CgroupDir: payloadCgroups + in.fullName()}
	} else if dom.State.Live() {
		dom.PID = m.readPID(in.fullName()) // without it, the sampler says that there is no process
	}
	dom.AddBlocker(blocker.New(blocker.Job, busy.describeJob(in.domainReference())))
	dom.AddBlocker(blocker.New(blocker.Job, c.describeUnknown(in)))
	if err := in.checkState(); err != nil && dom.NameJob() == "" { // an operation may freeze it for a while
		dom.BlockMigration(err.Error())
	}
	readRules(&dom, in)
	if in.migratesLive() {
		m.checkLive(&dom, in)
		readSize(&dom, in)
	} else {
		describeOffline(&dom, in)
	}
	for _, name := range slices.Sorted(maps.Keys(in.Devices)) {
		switch d := in.Devices[name]; d["type"] {
		case "nic":
			m.addNIC(&dom, c, in, name)
		case "disk":
			addDisk(&dom, c, in, name)
		case "none", "tpm":
		default:
			claimHostDevice(&dom, in, name)
		}
	}
	claimPinning(&dom, in)
	m.inspectSettings(&dom, in)
	if in.migratesLive() {
		m.claimCPU(&dom)
		m.checkMirror(&dom)
		m.checkRestart(&dom, c, in) // last, so that only a VM which can then move is told to restart
	}
	if p := findObject(c.projects, in.Project).Config; isTrue(p["restricted"]) && p["restricted.cluster.groups"] != "" {
		dom.Hardware.Claims = append(dom.Hardware.Claims,
			guestspec.Claim{Kind: claimGroups, Value: p["restricted.cluster.groups"], Place: "project " + in.Project})
	}
	if group := in.Config["volatile.cluster.group"]; group != "" {
		dom.Hardware.Claims = append(dom.Hardware.Claims, guestspec.Claim{Kind: claimGroups, Value: group, Place: "the target of its launch"})
	}
	return dom
}

func (m *Manager) pidFileOf(fullName string) string {
	return filepath.Join(m.runDir, fullName, "qemu.pid")
}

// findProcess returns the QEMU that an instance has on this host now, or 0.
func (m *Manager) findProcess(fullName string) int {
	pid := m.readPID(fullName)
	if !slices.Contains(m.readArguments(pid), m.pidFileOf(fullName)) {
		return 0
	}
	return pid
}

func (m *Manager) readArguments(pid int) []string {
	text, _ := os.ReadFile(filepath.Join(m.procDir, strconv.Itoa(pid), "cmdline")) // the process is gone
	return strings.Split(string(text), "\x00")
}

// readPID returns the last process of an instance on this host, or 0.
func (m *Manager) readPID(fullName string) int {
	text, _ := os.ReadFile(m.pidFileOf(fullName))
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid
}

// describeUnknown is the job of a VM whose project or network is newer than c, or "". Either may keep it here.
func (c *cluster) describeUnknown(in *instance) string {
	project := findObject(c.projects, in.Project)
	if project.Name == "" {
		return "the initial check of its project"
	}
	if c.hasOwnNetworks(in.Project) {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(in.Devices)) {
		if network := in.Devices[name]["network"]; network != "" && findObject(c.networks, network).Name == "" {
			return "the initial check of its network " + network
		}
	}
	return ""
}

// backupsAge is how long a VM that was found with backups is taken to have some.
const backupsAge = 10 * time.Minute

// checkLive keeps a VM here that Incus would not move live, or that would not survive it.
func (m *Manager) checkLive(dom *platform.Domain, in *instance) {
	if in.IsEphemeral {
		dom.Block("it is ephemeral, so Incus would delete it when its migration stops it at this host")
	}

	how := in.Config["cluster.evacuate"]
	why := fmt.Sprintf("its cluster.evacuate is %.40s: if it may move live, run %s", how, in.formatCommand("config set", "cluster.evacuate=auto"))
	switch how {
	case "", "auto", "live-migrate":
	case "migrate": // Incus restarts it elsewhere after a failure
		dom.BlockMigration(why)
	default:
		dom.Block(why)
	}

	if at, ok := m.backedUp.Load(in.domainReference()); ok && time.Since(at.(time.Time)) < backupsAge {
		dom.BlockMigration(describeBackups(in.domainReference()))
	} else if ok {
		m.backedUp.Delete(in.domainReference())
	}
}

// checkRestart keeps a VM here that can move only after a restart with other settings.
func (m *Manager) checkRestart(dom *platform.Domain, c *cluster, in *instance) {
	const why = "it was started without " + stateful
	isStateful := m.wasStartedStateful(c, in, dom.PID)
	for _, name := range slices.Sorted(maps.Keys(in.Devices)) {
		d := in.Devices[name]
		isDir := d["type"] == "disk" && d["path"] != "" && d["path"] != "/" && !c.isAtLeast(7)
		if !isStateful && (isDir || slices.Contains([]string{"nvme", "virtiofs", "usb"}, d["io.bus"])) {
			dom.BlockMigration(fmt.Sprintf("%s, which Incus does not allow with its device %s", why, name))
		}
	}
	if !isStateful {
		dom.AddBlocker(blocker.New(blocker.CannotMigrate, why).
			WithRemedy(in.adviseRestart(in.formatCommand("config set", stateful+"=true"), in.formatCommand("config set", stateful+"=false"))))
	}
}

// wasStartedStateful reports whether a VM was started for live moves. Its key does not tell: a profile may have got it later.
// Incus 7 notes it at the start. And on x86 the other VMs get a flag for their CPU with which QEMU refuses to move them.
func (m *Manager) wasStartedStateful(c *cluster, in *instance, pid int) bool {
	wasNoted := !c.isAtLeast(7) || in.Config["volatile.vm.boot_state"]+in.Config["volatile.vm.definition"] != ""
	hasFlag := slices.ContainsFunc(m.readArguments(pid), func(a string) bool { return slices.Contains(splitList(a), "hv_passthrough") })
	return isTrue(in.Config[stateful]) && wasNoted && !hasFlag
}

const stateful = "migration.stateful"

// adviseRestart returns the advice to run a command while the instance is stopped. The instance is started again
// whatever fails, if need be after the command undo. One that would be deleted gets no advice.
func (i *instance) adviseRestart(command, undo string) string {
	if i.IsEphemeral {
		return "that cannot be changed, because Incus deletes an ephemeral instance when it stops"
	}
	start := i.formatCommand("start", "")
	if undo != "" {
		start += " || { " + undo + "; " + start + "; }"
	}
	return "with a restart, run " + i.formatCommand("stop", "") + "; " + command + "; " + start
}

// What Incus gives a VM that sets no limit.
const (
	defaultMemoryMiB = 1024
	defaultDiskBytes = 10 << 30
)

func readSize(dom *platform.Domain, in *instance) {
	switch cpus := cmp.Or(in.Config["limits.cpu"], "1"); {
	case strings.Contains(cpus, "="):
		dom.VCPUs = multiplyTopology(cpus)
	case isCPUList(cpus):
		dom.VCPUs = countCPUs(cpus)
	default:
		dom.VCPUs, _ = strconv.Atoi(cpus) // else it would be a list
	}
	dom.MaxMemoryMiB = defaultMemoryMiB
	if text := in.Config["limits.memory"]; text != "" {
		size, err := parseSize(text)
		if dom.MaxMemoryMiB = max(1, size/units.MiB); err != nil {
			dom.MaxMemoryMiB = defaultMemoryMiB
			dom.Block(fmt.Sprintf("its limits.memory %.40q is no size that holds on every host, as 4GiB would be", text))
		}
	}
	dom.MemoryMiB = dom.MaxMemoryMiB
	if isTrue(in.Config["limits.memory.hugepages"]) {
		dom.HugePageKiB = 2048
	}
}

// multiplyTopology counts the CPUs of a text such as "sockets=2,cores=8".
func multiplyTopology(text string) int {
	product := 1
	for _, part := range splitList(text) {
		_, value, _ := strings.Cut(part, "=")
		n, _ := strconv.Atoi(value)
		product *= max(1, n)
	}
	return product
}

// isCPUList reports whether a value of limits.cpu names CPUs of the host, and is no number or topology.
func isCPUList(text string) bool {
	_, err := strconv.Atoi(text)
	return err != nil && text != "" && !strings.Contains(text, "=")
}

// countCPUs counts those of a list such as "0-3,8".
func countCPUs(list string) (n int) {
	for _, part := range splitList(list) {
		first, last, _ := strings.Cut(part, "-")
		from, _ := strconv.Atoi(first)
		to, _ := strconv.Atoi(cmp.Or(last, first))
		n += max(1, to-from+1)
	}
	return n
}

// parseSize reads a size of Incus, in which a bare number is bytes.
func parseSize(text string) (float64, error) {
	if n, err := strconv.ParseUint(text, 10, 63); err == nil {
		return float64(n), nil
	}
	return units.ParseSize(text)
}
