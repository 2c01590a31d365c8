package proxmox

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/ceph"
	"headroom/agent/host"
	"headroom/agent/platform"
	"headroom/agent/recording"
	"headroom/agent/safety"
	"headroom/internal/units"
)

// zfsShare of a node's memory is by default both the smallest cache of ZFS, and the margin in which that shrinks.
const zfsShare = 1.0 / 32

// remoteNode is what the API shows of the machine of a node.
type remoteNode struct {
	*recording.Host
	reader  *clusterReader
	manager *Manager
	// direct asks the node itself; nil: the named node is asked. It is set at the first request for statistics.
	direct     atomic.Pointer[session]
	connecting sync.Once

	// mu guards the rest, and Host, while the guests are visited.
	mu     sync.Mutex
	status nodeStatus
	// listed and running both have the guests that run.
	listed  []guest
	running []platform.OtherGuest
	configs map[word]map[string]word // by vmid
	bridges map[string]safety.Reach
	domains []platform.Domain
	// whyStaysOn is as in platform.HostInfo.
	whyStaysOn    string
	expectedVotes int

	historyLength, pressureLength time.Duration
	// monthStep is the longest step in the guests' months.
	monthStep time.Duration
	// unrecorded has the Domain.ID of each guest without statistics.
	unrecorded []string
	// interrupted has those whose statistics lack more than a day of the last week.
	interrupted []string
	// roughInMonth and roughInWeek have the VMs whose memory version 8 has recorded in that time.
	roughInMonth, roughInWeek []string
	past                      nodeStatistics
}

// nodeStatus has its memory in bytes.
type nodeStatus struct {
	CPU    cpuInfo `json:"cpuinfo"`
	Memory struct{ Total, Used number }
	KSM    struct{ Shared number }
}

type cpuInfo struct {
	Vendor, Model, Flags string
	// Cores are those of all sockets, and CPUs their threads.
	Cores, CPUs number
}

// findVendor falls back on the trade name, which is all that older versions report.
func (c cpuInfo) findVendor() string {
	switch {
	case strings.Contains(c.Model, "AMD"):
		return "AuthenticAMD"
	case strings.Contains(strings.ToLower(c.Model), "intel"):
		return "GenuineIntel"
	}
	return c.Vendor
}

// newNode takes "" for the node that answers.
func (r *clusterReader) newNode(name string) *remoteNode {
	n := &remoteNode{reader: r, manager: New(), configs: map[word]map[string]word{}, bridges: map[string]safety.Reach{}}
	n.Host = &recording.Host{Name: name, Guests: map[string]*recording.Guest{}}
	n.manager.remote = n
	return n
}

func (n *remoteNode) formatAPIPath() string { return formatNodePath(n.Name) }

func (n *remoteNode) readLists(ctx context.Context) (err error) {
	if n.status, err = getFromAPI[nodeStatus](ctx, n.manager, n.formatAPIPath()+"/status"); err != nil {
		return err
	}
	if n.status.CPU.CPUs < 1 || n.status.Memory.Total <= 0 {
		return errors.New("its status shows no CPUs or no memory")
	}
	vms, err := getFromAPI[[]guest](ctx, n.manager, n.formatAPIPath()+"/qemu")
	if err != nil {
		return err
	}
	containers, err := n.manager.fetchContainers(ctx, n.Name)
	n.listed = slices.DeleteFunc(append(vms, containers...), func(g guest) bool { return g.PID <= 0 })
	for _, g := range n.listed {
		kind := platform.GuestUnseen
		if g.isContainer {
			kind = platform.GuestContainer
		}
		n.running = append(n.running, platform.OtherGuest{Name: string(g.VMID), Kind: kind})
	}
	return err
}

func (n *remoteNode) readGuestConfig(ctx context.Context, g *guest) error {
	config, err := n.manager.fetchConfig(ctx, n.Name, g.reference())
	if isNotHere(err) { // listUnreadGuests names it
		return nil
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.configs[g.VMID] = config
	return err
}

func (n *remoteNode) readConfiguration(ctx context.Context) error {
	daemons, err := cephAPI{n.manager}.ListDaemons(ctx)
	if err != nil && !errors.Is(err, ceph.ErrNoAccess) {
		n.whyStaysOn = "it may run daemons of Ceph, which did not answer"
	}
	if slices.ContainsFunc(daemons, func(d ceph.Daemon) bool { return strings.HasPrefix(d.Host+".", n.Name+".") }) {
		n.whyStaysOn = "it runs daemons of Ceph"
	}
	return n.readBridges(ctx)
}

// readBridges includes the vnets of SDN.
func (n *remoteNode) readBridges(ctx context.Context) error {
	bridges, err := getFromAPI[[]struct {
		Name        string `json:"iface"`
		Ports       string `json:"bridge_ports"`
		Type        string
		Active, MTU number
	}](ctx, n.manager, n.formatAPIPath()+"/network?type=any_bridge")
	for _, bridge := range bridges {
		reach := safety.Reach{MTU: int(bridge.MTU)}
		if bridge.Type == "bridge" && cmp.Or(bridge.Ports, "none") == "none" {
			reach.Private = "bridge " + bridge.Name + " has no uplink"
		}
		if bridge.Type == "bridge" && bridge.Active == 0 {
			reach.Down = "bridge " + bridge.Name + " is down"
		}
		n.bridges[bridge.Name] = reach
	}
	return err
}

// readDetails reads what the statistics of the node's guests are converted with.
func (n *remoteNode) readDetails(ctx context.Context) (err error) {
	m, r := n.manager, n.reader
	if _, err := m.Domains(ctx); err != nil {
		return err
	}
	info, err := m.HostInfo(ctx)
	if err != nil {
		return err
	}
	n.expectedVotes = info.Votes.Expected

	threads := int(n.status.CPU.CPUs)
	cpu := &n.Present.CPU
	*cpu = host.CPU{Online: threads, Threads: threads, Physical: min(threads, max(threads/2, int(n.status.CPU.Cores)))}
	cpu.Cores = cpu.CountCores()
	n.past, err = r.named.fetchNodeStatistics(ctx, n.Name, cpu, r.began)
	if err != nil {
		return err
	}

	for _, g := range n.listActive() {
		if err := m.readDetails(ctx, n.Name, &g); err != nil && !isNotHere(err) {
			return err
		}
	}
	return nil
}

func (n *remoteNode) listActive() []guest {
	list, _ := n.manager.list.Last()
	return list.listActive()
}

func (n *remoteNode) recordHost(ctx context.Context) (err error) {
	if n.domains, err = n.manager.Domains(ctx); err != nil {
		return err
	}
	if err := n.recordPools(ctx); err != nil {
		return err
	}

	rows, err := n.reader.named.fetchStatistics(ctx, n.formatAPIPath(), "cf=AVERAGE&timeframe=hour")
	if err != nil {
		return err
	}

	n.Present.Memory = n.describeMemory(rows)
	n.restoreMergedMemory()
	n.OwnCores = n.estimateOwnCores(rows)
	n.UnclearMiB = n.estimateUnclearMemory()
	n.estimateResidentPeaks()
	n.SetHistory(n.reader.began, n.past.cpu)
	return nil
}

// estimateOwnCores compares the node with its guests in their last complete half hour. It returns 0 if that has no mean,
// as after a restart: the guests have none either, so their whole load would count as the node's own.
func (n *remoteNode) estimateOwnCores(rows []row) recording.Cores {
	const period = 30 * time.Minute
	start := n.reader.began.Truncate(period).Add(-period)
	if math.IsNaN(float64(n.past.cpu.Busy.Week.At(start))) {
		return 0
	}

	var sum, count recording.Threads
	for _, r := range rows {
		since := r.Time.asTime().Sub(start)
		if since > 0 && since <= period && r.findBusy() >= 0 {
			sum += r.findBusy()
			count++
		}
	}

	busy := sum / max(1, count)
	own := busy
	for _, g := range n.Guests {
		if g.Busy.Week.At(start) > 0 {
			own -= g.Busy.Week.At(start)
		}
	}
	return n.past.cpu.ToCores(max(0, own), busy)
}

func (n *remoteNode) describeMemory(rows []row) host.Memory {
	total := float64(n.status.Memory.Total) / units.MiB
	memory := host.Memory{TotalMiB: total, CapacityMiB: total, MergedMiB: float64(n.status.KSM.Shared) / units.MiB}
	memory.AvailableMiB = total - float64(n.status.Memory.Used)/units.MiB
	for _, r := range rows {
		if r.ZFSCache != nil {
			memory.ZFSCacheMiB = float64(*r.ZFSCache) / units.MiB
		}
	}
	if memory.ZFSCacheMiB >= 1 { // the module alone takes less
		memory.ZFSKeptMiB = min(memory.ZFSCacheMiB, zfsShare*total) + zfsShare*total
	}
	for _, size := range []int{2 << 10, 1 << 20} {
		pages := host.HugePages{SizeKiB: size}
		for i := range n.domains {
			if n.domains[i].HugePageKiB == size {
				pages.TotalMiB += n.domains[i].MaxMemoryMiB
			}
		}
		if pages.TotalMiB > 0 {
			memory.HugePages = append(memory.HugePages, pages)
		}
	}
	return memory
}

// estimateUnclearMemory returns 0 for version 9. Version 8 reports neither the cache of ZFS, nor what a VM occupies.
func (n *remoteNode) estimateUnclearMemory() float64 {
	own := n.status.Memory.Used
	if !slices.ContainsFunc(n.listed, func(g guest) bool { return g.HostMemory > 0 }) {
		own += n.status.KSM.Shared
	}
	var unclear number
	for _, g := range n.listed {
		own -= g.findResidentBytes()
		if !g.isContainer && g.HostMemory == 0 {
			unclear += g.Memory - g.findResidentBytes()
		}
	}
	storages, _ := n.manager.storageConfig.Last()
	hasZFS := slices.ContainsFunc(storages, func(s storage) bool { return s.Type == "zfspool" && s.isConfiguredOn(n.Name) })
	if hasZFS && n.Present.Memory.ZFSCacheMiB == 0 {
		unclear = max(unclear, own-2*zfsShare*n.status.Memory.Total)
	}
	return float64(max(0, min(own, unclear))) / units.MiB
}

func (g *guest) findResidentBytes() number {
	return min(g.Memory, cmp.Or(g.HostMemory, g.UsedMemory, g.Memory))
}
