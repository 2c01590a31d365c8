package proxmox

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/agent/internal/driver/managed"
	"headroom/agent/internal/driver/rest"
	"headroom/agent/platform"
	"headroom/agent/units"
)

// guest is a VM that runs, as its node lists it.
type guest struct {
	VMID   word   `json:"vmid"`
	Name   word   `json:"name"`
	PID    number `json:"pid"`
	CPUs   number `json:"cpus"`
	Memory number `json:"maxmem"` // bytes
	Lock   string `json:"lock"`
	Tags   word   `json:"tags"`
	// QMPStatus is only in the status of one guest.
	QMPStatus string `json:"qmpstatus"`

	// These are from the command line of its QEMU, which costs no call and shows no pending change.
	id          string
	usesHostCPU bool
}

// readProcess reads the command line of a guest. It reports false if the process is gone.
func (m *Manager) readProcess(g *guest) bool {
	text, err := os.ReadFile(filepath.Join(m.root, "proc", strconv.Itoa(int(g.PID)), "cmdline"))
	if err != nil || len(text) == 0 {
		return false
	}
	args, uuid := strings.Split(string(text), "\x00"), ""
	for i, value := range args[1:] {
		switch model, _, _ := strings.Cut(value, ","); args[i] {
		case "-smbios":
			uuid = cmp.Or(uuid, findProperty(value, "uuid"))
		case "-cpu":
			g.usesHostCPU = model == "host" || model == "max"
		}
	}
	// A vmid is given again once its VM is removed, and a restored backup has the UUID of its original.
	sum := sha256.Sum256([]byte(string(g.VMID) + " " + strings.ToLower(uuid)))
	g.id = fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
	return true
}

// Domains lists the VMs that run on this node. Containers are none: they count as the host's own load.
func (m *Manager) Domains(ctx context.Context) ([]platform.Domain, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return nil, err
	}
	guests, err := m.list.Get(ctx, m.client.StretchAge(rest.ListAge, 1), func(ctx context.Context) ([]guest, error) {
		all, err := getFromAPI[[]guest](ctx, m, "/nodes/"+url.PathEscape(c.node)+"/qemu")
		var running []guest
		for _, g := range all {
			if g.PID > 0 && m.readProcess(&g) {
				running = append(running, g)
			}
		}
		slices.SortFunc(running, func(a, b guest) int { return cmp.Compare(a.VMID, b.VMID) })
		return running, err
	})
	if err != nil {
		return nil, err
	}
	names, interfaces := nameGuests(guests), listInterfaces()
	out := make([]platform.Domain, len(guests))
	for i := range guests {
		out[i] = m.newDomain(&c, &guests[i], names, interfaces)
	}
	return out, nil
}

// nameGuests returns the names by vmid. Proxmox VE lets guests share a name, and then the vmid is added.
func nameGuests(guests []guest) map[string]string {
	count := map[word]int{}
	for i := range guests {
		count[guests[i].Name]++
	}
	names := make(map[string]string, len(guests))
	for i := range guests {
		switch g := &guests[i]; {
		case g.Name == "" || g.Name == "VM "+g.VMID:
			names[string(g.VMID)] = "vm-" + string(g.VMID)
		case count[g.Name] > 1:
			names[string(g.VMID)] = string(g.Name + "-" + g.VMID)
		default:
			names[string(g.VMID)] = string(g.Name)
		}
	}
	return names
}

// ForgetDomains drops the list.
func (m *Manager) ForgetDomains() { m.list.Forget() }

// Lookup asks for the status and the details of a VM of the last list.
func (m *Manager) Lookup(ctx context.Context, id string) (platform.Domain, bool, error) {
	guests, _ := m.list.Last()
	i := slices.IndexFunc(guests, func(g guest) bool { return g.id == id })
	if i < 0 {
		return platform.Domain{}, false, nil
	}
	c, _ := m.cluster.Last()
	g, err := getFromAPI[guest](ctx, m, guestPath(c.node, string(guests[i].VMID))+"/status/current")
	if isNotHere(err) || err == nil && (g.PID <= 0 || !m.readProcess(&g) || g.id != id) {
		return platform.Domain{}, false, nil
	}
	if err == nil && g.Lock == "" && time.Since(m.detailsOf(id).read) > freshDetails {
		err = m.readDetails(ctx, c.node, &g)
	}
	if err != nil {
		return platform.Domain{}, false, err
	}
	g.Memory = guests[i].Memory // as configured, not as QEMU has it
	return m.newDomain(&c, &g, nameGuests(guests), listInterfaces()), true, nil
}

// isNotHere reports whether a node has said that it has no such guest.
func isNotHere(err error) bool {
	return rest.StatusOf(err) == http.StatusInternalServerError && strings.Contains(err.Error(), "does not exist")
}

func (m *Manager) newDomain(c *cluster, g *guest, names map[string]string, interfaces []string) platform.Domain {
	vmid, memory := string(g.VMID), float64(g.Memory)/units.MiB
	dom := platform.Domain{ID: g.id, Name: names[vmid], Reference: vmid, State: platform.Running, PID: int(g.PID), Cgroup: vmid + ".scope",
		VCPUs: int(g.CPUs), MemoryMiB: memory, MaxMemoryMiB: memory, Persistent: true,
		Migratable: true, Hardware: platform.Hardware{Platform: c.platformName()}}
	for _, name := range interfaces {
		if strings.HasPrefix(name, "tap"+vmid+"i") {
			dom.Taps = append(dom.Taps, name)
		}
	}
	if g.usesHostCPU {
		dom.CPUModel = cmp.Or(readProcessor(), "unknown")
	}
	if g.Lock != "" {
		dom.Job = "its lock " + g.Lock
	}
	if g.QMPStatus != "" && g.QMPStatus != "running" {
		dom.Job = cmp.Or(dom.Job, "its state "+g.QMPStatus)
	}
	written := readTags(string(g.Tags))
	c.applyHA(&dom, written)
	managed.ReadRules(&dom, written)
	m.detailsOf(g.id).addToDomain(&dom, g, c.replicas[vmid] != nil)
	c.applyReplicas(&dom)
	return dom
}
