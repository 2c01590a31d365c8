package definition

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"headroom/agent/safety"
)

// This file has the decisions of the table that depend on values.

// checkOnce refuses a second element of those that are compared with a lease. libvirt reads the
// first one, and its library for Go the last.
func checkOnce(w *inspection, n *node, names ...string) {
	for _, name := range names {
		if all := n.childrenNamed(name); len(all) > 1 {
			w.block(fmt.Sprintf("it has the element <%s> twice", all[0].place()))
		}
	}
}

func checkDomain(w *inspection, n *node) {
	checkOnce(w, n, "name", "uuid", "memory", "vcpu", "devices", "metadata")
}

func checkBackingStore(w *inspection, n *node) { checkOnce(w, n, "source", "format", "backingStore") }

// checkClock: QEMU moves a guest that relies on a steady time stamp counter only if its frequency
// is fixed. A processor that is not "migratable" has such a counter.
func checkClock(w *inspection, cpu *node) {
	steady := cpu.attribute("migratable") == "off"
	for _, f := range cpu.childrenNamed("feature") {
		if f.attribute("name") == "invtsc" {
			steady = f.attribute("policy") != "disable" && f.attribute("policy") != "forbid"
		}
	}
	if steady && !w.hasFixedTSC() {
		w.blockLive("QEMU migrates no VM with the CPU feature invtsc unless its frequency is fixed: " +
			"add <timer name='tsc' frequency='HERTZ'/> to its <clock> (virsh edit), and restart it")
	}
}

func (w *inspection) hasFixedTSC() bool {
	return slices.ContainsFunc(w.domain.child("clock").childrenNamed("timer"), func(timer *node) bool {
		return timer.attribute("name") == "tsc" && timer.attribute("frequency") != ""
	})
}

// checkHyperV is no refusal: only a guest that runs Hyper-V itself turns reenlightenment on, which no host can see.
func checkHyperV(w *inspection, hyperv *node) {
	if hyperv.child("reenlightenment").attribute("state") == "on" && !w.hasFixedTSC() {
		w.claim(Reenlightenment, "", hyperv)
	}
}

func checkSecurityLabel(w *inspection, label *node) {
	switch kind, model := label.attribute("type"), label.attribute("model"); {
	case kind == "none" && model == "none": // no driver acts on it
	case kind == "none" || kind == "static":
		w.needTrust(safety.Privilege, "it chooses its own security label (<seclabel>)", label.place()+label.configuredText())
	case label.parent == w.domain && (model == "selinux" || model == "apparmor"):
		w.claim(SecurityModel, model, label)
	}
}

func checkController(w *inspection, controller *node) {
	if controller.attribute("type") == "nvme" {
		w.blockLive("QEMU cannot migrate its emulated NVMe controller: " + useOffline)
	}
}

func checkDisk(w *inspection, disk *node) {
	checkOnce(w, disk, "source", "driver", "backingStore")
	switch name := fmt.Sprintf("disk %.20s", disk.child("target").attribute("dev")); disk.attribute("type") {
	case "nvme", "vhostuser", "vhostvdpa":
		w.block(name + " is a device of the host")
	case "dir":
		w.block(name + " is a host directory")
	}
}

func checkSecret(w *inspection, secret *node) {
	if id := secret.attribute("uuid"); id != "" {
		w.claim(Secret, id, secret)
	} else if usage := secret.attribute("usage"); usage != "" {
		kind := secret.attribute("type")
		if secret.parent.name == "encryption" {
			kind = "volume"
		}
		w.claim(Secret, kind+" "+usage, secret)
	}
}

func checkInterface(w *inspection, card *node) {
	checkOnce(w, card, "source")
	switch card.attribute("type") {
	case "network":
	case "bridge", "direct":
		// Xen's driver sends a network together with what it consists of. Where QEMU's gets that, it
		// takes the bridge, and the lease is for the network.
		if card.child("source").attribute("network") != "" && w.domain.attribute("type") != "xen" {
			w.needTrust(safety.Privilege, "its interface names both a network and a device of its host", card.configuredText())
		}
	case "hostdev", "vdpa":
		useHostDevice(w, card, "it has a network device of the host")
	case "vhostuser":
		w.addDoubt(safety.HostNetwork, "it has a vhost-user interface, whose socket the destination may lack", card.configuredText())
	case "ethernet":
		w.addDoubt(safety.HostNetwork, "its interface was set up outside libvirt (type ethernet), so its network is not checked", card.configuredText())
	default:
		w.addDoubt(safety.HostNetwork, "it has a network interface whose connections would not survive", card.configuredText())
	}
}

const useOffline = "shut it down, and migrate it with --offline"

// useHostDevice records a device that QEMU cannot migrate. A shut-off VM can move to a host that has an equal one.
func useHostDevice(w *inspection, device *node, description string) {
	w.blockLive(description + ": " + useOffline)
	w.addDoubt(safety.HostDevice, description, device.configuredText())
}

const has3D = "QEMU cannot migrate its 3D graphics: switch accel3d and gl off (virsh edit), and restart it"

func checkVideo(w *inspection, video *node) {
	switch {
	case video.child("model").child("acceleration").attribute("accel3d") == "yes":
		w.blockLive(has3D)
	case video.child("driver").attribute("name") == "vhostuser":
		w.block("a program of the host draws its screen (vhost-user)")
	}
}

func checkGraphics(w *inspection, g *node) {
	switch kind := g.attribute("type"); {
	case kind == "egl-headless" || g.child("gl").attribute("enable") == "yes":
		w.blockLive(has3D)
		w.addDoubt(safety.HostDevice, "its 3D graphics need a GPU of the host", "")
	case kind == "sdl" || kind == "desktop":
		w.block("its screen is a window on the host")
	}
	// While a VM runs, libvirt also shows the ports that it has chosen.
	ports := []string{g.attribute("websocket")}
	if g.attribute("autoport") != "yes" {
		ports = append(ports, g.attribute("port"), g.attribute("tlsPort"))
	}
	host := cmp.Or(g.child("listen").attribute("address"), g.attribute("listen"))
	if g.child("listen").attribute("type") == "network" {
		host = "" // each host has its own address there
	}
	for _, port := range ports {
		if n, err := strconv.Atoi(port); err == nil && n > 0 {
			w.claim(Address, net.JoinHostPort(host, port), g)
		}
	}
	// A name may stand for another address on each host.
	if ip, err := netip.ParseAddr(host); err == nil && !ip.IsLoopback() && !ip.IsUnspecified() {
		w.claim(Address, net.JoinHostPort(host, "0"), g)
	}
}

func checkSmartCard(w *inspection, card *node) {
	if card.attribute("mode") != "passthrough" || card.attribute("type") != "spicevmc" { // else it is the viewer's
		w.needTrust(safety.HostDevice, "it has a smart card of its host (<smartcard>)", card.configuredText())
	}
}

func checkTPM(w *inspection, backend *node) {
	if backend.attribute("type") != "emulator" {
		w.block("its TPM is a device or a program of the host")
	}
}

func checkMemory(w *inspection, memory *node) {
	switch memory.attribute("model") {
	case "nvdimm", "virtio-pmem":
		w.block("it has persistent memory of the host")
	case "sgx-epc":
		w.block("a part of its memory is encrypted for this host's CPU")
	}
}

func checkContextID(w *inspection, cid *node) {
	if id := cid.attribute("address"); id != "" && cid.attribute("auto") != "yes" {
		w.claim(ContextID, id, cid)
	}
}

func bootloaderArguments(w *inspection, _ *node, arguments string) {
	if strings.Contains(arguments, "/") {
		w.needTrust(safety.HostFile, "the arguments of its boot loader may name a file of its host", arguments)
	}
}

func loaderPath(w *inspection, loader *node, file string) {
	if loader.attribute("readonly") == "no" {
		w.claim(Input, file, loader)
		return
	}
	w.claim(Firmware, file, loader)
}

// variablesPath is the rule for the file of UEFI variables. Its content moves with the memory.
func variablesPath(w *inspection, n *node, file string) {
	dir, name := path.Split(file)
	switch {
	case dir != "/var/lib/libvirt/qemu/nvram/" && dir != "/var/lib/libvirt/qemu/varstore/":
		w.claim(Output, file, n)
	case !strings.HasPrefix(name, w.vmName+"_") && name != w.vmName+".json": // after virsh domrename
		w.claim(Variables, file, n)
	case cmp.Or(FindVariablesOwner(file), w.vmName) != w.vmName: // of web_2, for web
		w.claim(Variables, file, n)
	}
}

// FindVariablesOwner returns the name of the VM whose UEFI variables libvirt puts at a path by default, or "".
func FindVariablesOwner(file string) string {
	name := path.Base(file)
	if owner, ok := strings.CutSuffix(name, "_VARS"+path.Ext(name)); ok {
		return owner
	}
	return ""
}

func randomSource(w *inspection, backend *node, file string) {
	switch file {
	case "/dev/urandom", "/dev/random":
	case "/dev/hwrng":
		w.claim(Device, file, backend)
	default:
		w.claim(Input, file, backend)
	}
}

func tapDevice(w *inspection, backend *node, file string) {
	if file != "/dev/net/tun" && file != "/dev/vhost-net" {
		w.claim(Input, file, backend)
	}
}

// slashedPath is the rule for a path or a name, such as that of one of Xen's own scripts.
func slashedPath(w *inspection, n *node, file string) {
	if strings.Contains(file, "/") {
		w.claim(Input, file, n)
	}
}

func checkFileSystem(w *inspection, share *node) {
	w.blockLive("it mounts a host directory: remove its <filesystem> (virsh edit) and restart the VM; a network share can replace it")

	description := fmt.Sprintf("it mounts the host directory %.100q", share.child("source").attribute("dir"))
	w.addDoubt(safety.HostFile, description, share.configuredText())
}
