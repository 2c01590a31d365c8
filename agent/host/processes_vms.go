package host

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// hypervisorPrefixes begin the names of the processes that run a VM. The kernel cuts a name to 15 bytes.
// libvirt calls a QEMU "qemu:NAME" if set_process_name is on.
var hypervisorPrefixes = []string{
	"qemu-system", "qemu-kvm", "qemu:",
	"firecracker", "cloud-hyperviso", "crosvm", "VBoxHeadless", "VirtualBoxVM", "vmware-vmx",
}

// platformSigns are in the arguments that libvirt, Proxmox VE, Incus and Xen give to QEMU.
var platformSigns = []string{"/master-key.aes", "/run/qemu-server/", "/qemu.conf", "-xen-domid"}

// VMProcess is a process that runs a VM.
type VMProcess struct {
	PID int
	// Program is the name of the process, such as "qemu-system-x86".
	Program string
	// Name is that of QEMU's option -name, or else the PID.
	Name string
	// IsFromPlatform is true if it looks as if a platform has started it. FindGuests then finds it too.
	IsFromPlatform bool
}

// ListVMProcesses returns the VMs of this host, whoever has started them. root contains /proc.
func ListVMProcesses(root string) (found []VMProcess, _ error) {
	running, err := ListProcesses(root)
	if err != nil {
		return nil, err
	}

	// An agent in a network namespace of its own answers only for that namespace.
	first := Process{dir: filepath.Join(root, "proc/1")}
	ownsMachine := first.SharesNetwork()

	for _, process := range running {
		if process.RunsVM() && (ownsMachine || process.SharesNetwork()) {
			found = append(found, describeVMProcess(process))
		}
	}

	return found, nil
}

// RunsVM reports whether a guest would end with the process.
func (p Process) RunsVM() bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(p.Name, prefix) }
	if p.Name != "kvm" && !slices.ContainsFunc(hypervisorPrefixes, hasPrefix) {
		return false
	}

	arguments := p.ReadArguments()
	machineType, _, _ := strings.Cut(arguments.FindOption("-machine", "-M"), ",")
	isProbe := machineType == "none" // as when libvirt asks for QEMU's capabilities
	servesDomain0 := arguments.FindOption("-xen-domid") == "0"

	return len(arguments) > 0 && !isProbe && !servesDomain0
}

func describeVMProcess(process Process) VMProcess {
	arguments := process.ReadArguments()
	commandLine := strings.Join(arguments, " ")
	hasSign := func(sign string) bool { return strings.Contains(commandLine, sign) }

	name, _, _ := strings.Cut(arguments.FindOption("-name"), ",") // "guest=web,debug-threads=on", or "web"

	return VMProcess{
		PID:            process.PID,
		Program:        process.Name,
		Name:           cmp.Or(strings.TrimPrefix(name, "guest="), strconv.Itoa(process.PID)),
		IsFromPlatform: slices.ContainsFunc(platformSigns, hasSign) && process.SharesNetwork(),
	}
}
