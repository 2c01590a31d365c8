package definition

import (
	"fmt"
	"net"
	"path"
	"regexp"
	"strconv"
	"strings"

	"headroom/agent/safety"
	"headroom/internal/version"
)

// checkPort judges a character device, such as a serial port or a channel.
func checkPort(w *inspection, port *node) {
	switch kind := port.attribute("type"); kind {
	case "", "null", "vc", "pty", "stdio", "file", "pipe", "unix", "spicevmc", "spiceport", "dbus":
	case "dev": // see portPath
	case "qemu-vdagent":
		machine := safety.ParseMachineVersion(w.domain.child("os").child("type").attribute("machine"))
		if machine.IsBefore(version.Number{10, 1}) {
			w.blockLive("QEMU migrates a qemu-vdagent channel only from machine type 10.1 on: remove it (virsh edit), and restart the VM")
		}
	case "tcp", "udp":
		checkNetworkPort(w, port)
	default:
		description := fmt.Sprintf("its <%s> has the type %.20q, which headroom does not know", port.place(), kind)
		w.addDoubt(safety.UnknownSetting, description, port.configuredText())
	}
}

// checkNetworkPort treats a listener like a VNC console. A client could reach the destination's local services,
// and a listener on a privileged port could pose as one.
func checkNetworkPort(w *inspection, port *node) {
	const firstUnprivileged = 1024
	protocol := port.attribute("type")
	sources := port.childrenNamed("source")
	source := port.child("source")
	address := net.JoinHostPort(source.attribute("host"), source.attribute("service"))

	number, err := strconv.ParseUint(source.attribute("service"), 10, 16)
	isListener := protocol == "tcp" && len(sources) == 1 && source.attribute("mode") == "bind"
	if isListener && err == nil && number >= firstUnprivileged {
		w.claim(Address, address, port)
		return
	}

	var content strings.Builder
	for _, source := range sources {
		content.WriteString(source.canonicalText())
	}
	description := fmt.Sprintf("it opens a network connection or port of its host (%s %.80s)", protocol, address)
	w.needTrustIn(port, safety.Privilege, description, content.String())
}

// terminal matches a pseudo terminal. libvirt opens a new one at the destination.
var terminal = regexp.MustCompile(`^/dev/pts/[0-9]+$`)

func terminalPath(w *inspection, port *node, file string) {
	if port.attribute("type") != "pty" || !terminal.MatchString(file) {
		w.claim(Input, file, port)
	}
}

// channelDir matches the folder that libvirt makes for the channels of a VM, with the VM's
// short name.
var channelDir = regexp.MustCompile(`^/(?:var/lib|run)/libvirt/qemu/channel/(?:target/domain-)?[0-9]+-([^/]+)/[^/.][^/]*$`)

func portPath(w *inspection, source *node, file string) {
	const shortName = 20 // bytes
	port := source.parent
	channel := channelDir.FindStringSubmatch(file)
	switch kind := port.attribute("type"); {
	case kind == "pty":
		terminalPath(w, port, file)
	case kind == "dev":
		w.needTrustIn(port, safety.HostDevice, fmt.Sprintf("it has a port on %.100q, a device of its host", file), file)
	case kind == "file":
		logPath(w, source, file)
	case port.name == "channel" && channel != nil && channel[1] == w.vmName[:min(len(w.vmName), shortName)]:
		// With the channel of another VM, the two could talk to each other.
	case kind == "unix" && source.attribute("mode") == "bind":
		w.claim(Output, file, source)
	default:
		w.claim(Input, file, source)
	}
}

// These match what follows the VM's name in that of a port's log. The files of another VM are its name and an ending with a
// dot, such as web.prod.log, web.prod.log.0 and web.prod-serial0.log for web.prod, and web.log.0 for web.
var (
	// ownEnding leaves no room for a longer name.
	ownEnding = regexp.MustCompile(`^\.[A-Za-z][\w-]*$`)
	// portLog, as libvirt's manual and most tools have it, is also libvirt's log of the one VM that has all before ".log" as its name.
	portLog = regexp.MustCompile(`^([-_](serial|console)[0-9]*|\.[A-Za-z0-9]+)\.log$`)
)

// logPath lets a VM write to libvirt's folder for logs, under its own name.
func logPath(w *inspection, n *node, file string) {
	dir, name := path.Split(file)
	switch rest, isOwn := strings.CutPrefix(name, w.vmName); {
	case dir != "/var/log/libvirt/qemu/" || !isOwn:
		w.claim(Output, file, n)
	case portLog.MatchString(rest):
		w.claim(Log, file, n)
	case !ownEnding.MatchString(rest):
		w.claim(Output, file, n)
	}
}
