package host

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// openVSwitch stands for all bridges of Open vSwitch, which are one to the kernel.
const openVSwitch = "ovs-system"

// bridgeTaps has the VMs' interfaces by Bridge.Name.
type bridgeTaps map[string][]string

func (b bridgeTaps) merge(other bridgeTaps) {
	for name, taps := range other {
		b[name] = append(b[name], taps...)
	}
}

func (b bridgeTaps) listTaps() []string {
	return sortUnique(slices.Concat(slices.Collect(maps.Values(b))...))
}

func (b bridgeTaps) listBridges() (bridges []Bridge) {
	for _, name := range slices.Sorted(maps.Keys(b)) {
		bridges = append(bridges, Bridge{Name: name, Taps: sortUnique(b[name])})
	}
	return bridges
}

func sortUnique[T ~string](names []T) []T { return slices.Compact(slices.Sorted(slices.Values(names))) }

// wiring says how VMs can reach the physical ports.
type wiring struct {
	byPort map[string]bridgeTaps
	// usedPorts carry the traffic of VMs. idleBridges has the ports of each bridge without VMs.
	usedPorts   []string
	idleBridges [][]string
}

func (w *wiring) connectPort(port string, bridges bridgeTaps) {
	if w.byPort[port] == nil {
		w.byPort[port] = bridgeTaps{}
	}
	w.byPort[port].merge(bridges)
}

// findPortsOfVMs returns the ports that have taps. Without VMs, it returns those of the only bridge.
func (w *wiring) findPortsOfVMs() ([]string, error) {
	if len(w.usedPorts) > 0 || len(w.idleBridges) == 0 {
		return w.usedPorts, nil
	}
	for _, ports := range w.idleBridges {
		if !slices.Equal(ports, w.idleBridges[0]) {
			return nil, ErrUplinksUnclear
		}
	}
	return w.idleBridges[0], nil
}

func (r *Reader) readWiring() (wiring, error) {
	w := wiring{byPort: map[string]bridgeTaps{}}
	devices, err := os.ReadDir(filepath.Join(r.sys, "class/net"))
	for _, device := range devices {
		name := device.Name()
		ports, bridges := r.readSwitch(name, maxStacked)
		for _, port := range ports {
			w.connectPort(port, bridges)
		}
		if len(bridges.listTaps()) > 0 {
			w.usedPorts = append(w.usedPorts, ports...)
		} else if len(ports) > 0 {
			w.idleBridges = append(w.idleBridges, ports)
		} else if port := r.findPortForMacvtaps(name); port != "" {
			w.connectPort(port, bridgeTaps{name: nil})
		}
	}
	return w, err
}

// findPortForMacvtaps returns the physical port of an interface on which an arriving VM could get a macvtap, or "".
// Members of bridges and bonds, and virtual functions, are not considered.
func (r *Reader) findPortForMacvtaps(name string) string {
	dir := filepath.Join(r.sys, "class/net", name)
	if fileExists(filepath.Join(dir, "master")) || fileExists(filepath.Join(dir, "device/physfn")) || r.isPortOfVM(name) {
		return ""
	}
	return r.findPhysicalPort(name, maxStacked)
}

// readSwitch returns the physical ports of a bridge or a macvtap, and the taps on it and on the bridges behind it.
func (r *Reader) readSwitch(name string, depth int) (ports []string, bridges bridgeTaps) {
	own, members := r.findParentBridge(name), r.listLinked(name, "brif/*")
	var taps []string
	if lower := r.listLinked(name, "lower_*"); name == openVSwitch {
		members = lower
	} else if len(lower) > 0 && fileExists(filepath.Join(r.sys, "class/net", name, "macvtap")) {
		own, members, taps = lower[0], lower, []string{name}
	}
	bridges = bridgeTaps{own: taps}
	for _, member := range members {
		if bridge := findBridgeBehind(member); bridge != "" && bridge != name && depth > 0 {
			_, behind := r.readSwitch(bridge, depth-1)
			if firewallPort.MatchString(member) { // that bridge exists only where its VM runs
				behind = bridgeTaps{own: behind.listTaps()}
			}
			bridges.merge(behind)
		} else if r.isPortOfVM(member) {
			bridges[own] = append(bridges[own], member)
		} else if port := r.findPhysicalPort(member, maxStacked); port != "" {
			ports = append(ports, port)
		}
	}
	return ports, bridges
}

// listLinked returns the interfaces that an interface's directory lists as "brif/*" or "lower_*".
func (r *Reader) listLinked(name, pattern string) (names []string) {
	paths, _ := filepath.Glob(filepath.Join(r.sys, "class/net", name, pattern)) // none after an error
	for _, path := range paths {
		names = append(names, strings.TrimPrefix(filepath.Base(path), "lower_"))
	}
	return names
}

// vlanBridge matches a bridge that Proxmox VE creates when the first VM with a VLAN tag starts.
var vlanBridge = regexp.MustCompile(`^(.+)v[0-9]+$`)

// findParentBridge returns vmbr0 for vmbr0v10 if both are on one port, and otherwise the name itself.
func (r *Reader) findParentBridge(name string) string {
	parts := vlanBridge.FindStringSubmatch(name)
	if parts == nil || len(r.listLinked(parts[1], "brif/*")) == 0 {
		return name
	}
	if r.findPhysicalPort(parts[1], maxStacked) != r.findPhysicalPort(name, maxStacked) {
		return name
	}
	return parts[1]
}

// In Proxmox VE, these ports lead to the bridge of one VM's firewall, and to that of an SDN network.
var (
	firewallPort = regexp.MustCompile(`^fw(?:pr|ln)([0-9]+)[po]([0-9]+)$`)
	sdnPort      = regexp.MustCompile(`^(?:pr|ln)_(.+)$`)
)

// findBridgeBehind returns the bridge to which a port leads, or "".
func findBridgeBehind(port string) string {
	if parts := firewallPort.FindStringSubmatch(port); parts != nil {
		return "fwbr" + parts[1] + "i" + parts[2]
	}
	if parts := sdnPort.FindStringSubmatch(port); parts != nil {
		return parts[1]
	}
	return ""
}

func (r *Reader) isPortOfVM(name string) bool {
	// fwpr leads to the bridge of one VM's firewall.
	isNamedSo := slices.ContainsFunc([]string{"vnet", "vif", "fwpr"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	return isNamedSo || fileExists(filepath.Join(r.sys, "class/net", name, "tun_flags"))
}
