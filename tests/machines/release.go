package machines

import (
	"fmt"
	"path/filepath"

	"headroom/tests/lab/wire"
)

// Release is a release of Debian and its hypervisor.
type Release string

// The releases.
const (
	Bookworm Release = "bookworm" // Debian 12, kernel 6.1, libvirt 9.0
	Trixie   Release = "trixie"   // Debian 13, kernel 6.12, libvirt 11.3
	// TrixieBackports is Debian 13 with the newest kernel that Debian offers for it.
	TrixieBackports Release = "trixie-backports"
	// BookwormXen is Debian 12 with Xen 4.17 and libvirt 9.0, instead of KVM.
	BookwormXen Release = "bookworm-xen"
	// BookwormSELinux is Debian 12 with SELinux instead of AppArmor. It boots in permissive mode.
	BookwormSELinux Release = "bookworm-selinux"
	// TrixieIncus is Debian 13 with Incus 6.0, instead of libvirt.
	TrixieIncus Release = "trixie-incus"
	// TrixieIncus7 has Incus 7 of the backports.
	TrixieIncus7 Release = "trixie-incus7"
)

func (r Release) hasIncus() bool { return r == TrixieIncus || r == TrixieIncus7 }

// askDaemon returns a command that succeeds when libvirt or Incus answers.
func (r Release) askDaemon() string {
	if r.hasIncus() {
		return "curl -sf --unix-socket " + incusSocket + " http://incus/1.0 >/dev/null"
	}
	return "virsh list >/dev/null"
}

// examineQEMU returns a command that succeeds when libvirt or Incus has found out what QEMU can do.
func (r Release) examineQEMU() string {
	if r.hasIncus() { // at its start, incusd gives QEMU five seconds, and refuses all VMs if that was too short
		return "{ incus query /1.0 | grep -q '\"driver\": .*qemu' || { systemctl restart incus; false; }; }"
	}
	return "virsh domcapabilities >/dev/null"
}

const incusSocket = "/var/lib/incus/unix.socket"

// hasXen reports whether the machine is Domain-0 of Xen. The others have KVM.
func (r Release) hasXen() bool { return r == BookwormXen }

// xenParameters are those of Xen. Domain-0 has the first CPU, and the VMs the others.
const xenParameters = "dom0_mem=1024M,max:1024M dom0_max_vcpus=1 dom0_vcpus_pin console=com1 com1=115200,8n1 spec-ctrl=no xpti=no"

// The emulated processors. With a newer one than xenCPU, Domain-0 dies. xenCPU has no AES, because
// QEMU 7.2 emulates that far slower than anything else. So TLS takes ChaCha20. kvmCPU does not claim
// fast string instructions, because QEMU executes them byte by byte.
const (
	kvmCPU = "max,la57=off,erms=off,fsrm=off,fzrm=off,fsrs=off,fsrc=off"
	xenCPU = "qemu64,+svm,+npt,+ssse3,+sse4.1,+sse4.2,+popcnt"
)

// chooseQEMU returns the QEMU that can run the release, with the arguments that depend on it.
// linux is the command line of the machine's kernel.
func (r Release) chooseQEMU(linux string) []string {
	files := filepath.Join(Dir, string(r))
	if r.hasXen() {
		// This machine's own QEMU 7.2. In QEMU 10, Xen's guests die at once.
		return []string{"qemu-system-x86_64", "-machine", "q35,usb=off,vmport=off", "-cpu", xenCPU,
			"-kernel", files + ".xen", "-append", xenParameters,
			"-initrd", files + ".vmlinuz console=hvc0 " + linux + "," + files + ".initrd"}
	}
	if r == BookwormSELinux {
		linux += " security=selinux"
	}
	share := filepath.Join(Dir, "qemu/usr/share")
	return []string{filepath.Join(Dir, "qemu/usr/bin/qemu-system-x86_64"), "-L", filepath.Join(share, "qemu"), "-L", filepath.Join(share, "seabios"),
		"-machine", "q35,usb=off,vmport=off", "-cpu", kvmCPU,
		"-kernel", files + ".vmlinuz", "-initrd", files + ".initrd", "-append", "console=ttyS0 " + linux}
}

// leavesNAT lets a guest move although each machine has a network "default" of its own.
const leavesNAT = `<metadata><headroom:vm xmlns:headroom="urn:headroom:1"><policy private-networks="leave"/></headroom:vm></metadata>`

const kvmGuest = `<domain type='kvm'>
  <name>%[1]s</name>
  ` + leavesNAT + `
  <memory unit='MiB'>%[2]d</memory>%[6]s
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type>
    <kernel>%[3]s/vmlinuz</kernel><initrd>%[3]s/initrd</initrd>
    <cmdline>console=ttyS0 quiet panic=-1 mitigations=off nowatchdog %[4]s</cmdline>
  </os>
  <features><acpi/><apic/></features>
  <cpu mode='custom' match='exact' check='none'><model fallback='forbid'>qemu64</model></cpu>
  <on_reboot>destroy</on_reboot><on_crash>destroy</on_crash>
  <devices>
    <controller type='usb' index='0' model='none'/>
    <interface type='network'><source network='default'/><model type='virtio'/><rom enabled='no'/></interface>
    <serial type='file'><source path='%[5]s' append='on'/></serial>
    <memballoon model='virtio'><stats period='5'/></memballoon>
  </devices>
</domain>
`

// xenGuest is a PVH guest: Debian's Xen can move no other kind live without QEMU.
const xenGuest = `<domain type='xen'>
  <name>%[1]s</name>
  ` + leavesNAT + `
  <memory unit='MiB'>%[2]d</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='xenpvh'>xenpvh</type>
    <kernel>%[3]s/vmlinuz</kernel><initrd>%[3]s/initrd</initrd>
    <cmdline>console=hvc0 quiet panic=-1 mitigations=off nowatchdog %[4]s</cmdline>
  </os>
  <on_reboot>destroy</on_reboot><on_crash>destroy</on_crash>
  <devices>
    <interface type='network'><source network='default'/></interface>
    <console type='pty'><target type='xen' port='0'/></console>
  </devices>
</domain>
`

// describeGuest returns libvirt's definition of a guest.
func (r Release) describeGuest(g Guest) string {
	params := wire.Params{Demand: g.Demand, Rate: guestRate, Interval: g.Interval, HasTwoDisks: g.HasTwoDisks}
	params.Address = g.LoadAddress
	params.TakesLoads = g.LoadAddress != ""
	if r.hasXen() {
		return fmt.Sprintf(xenGuest, g.Name, g.MemoryMiB, images, params)
	}
	backing := ""
	if g.Preallocated {
		backing = "<memoryBacking><allocation mode='immediate'/></memoryBacking>"
	}
	if g.HasSharedMemory {
		backing = "<memoryBacking><source type='memfd'/><access mode='shared'/></memoryBacking>"
	}
	return fmt.Sprintf(kvmGuest, g.Name, g.MemoryMiB, images, params, r.consolePath(g.Name), backing)
}

// consolePath is the file with what a guest has said on a machine.
func (r Release) consolePath(guest string) string {
	if r.hasXen() {
		return "/var/log/xen/console/guest-" + guest + ".log"
	}
	return "/var/log/libvirt/qemu/" + guest + ".console"
}

// awaitStop returns the command that waits until a guest does not run any more, for ten minutes
// at most.
func (r Release) awaitStop(guest string) string {
	runs := "virsh domstate " + guest + " | grep -qx running"
	if r.hasXen() { // libvirt does not say it
		runs = "xl list " + guest + " | grep -q ' [r-][b-]---- '"
	}
	return "while [ $SECONDS -lt 600 ] && " + runs + "; do sleep 1; done"
}
