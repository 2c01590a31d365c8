package harm

import (
	"fmt"
	"strings"

	"headroom/tests/lab"
)

// definitions are the situations about what a VM's definition names on its host, and about what
// libvirt keeps beside it.
var definitions = []situation{
	{name: "a console password with a slash", vm: device("<graphics type='vnc' autoport='yes' passwd='" + password + "'/><video><model type='vga'/></video>")},
	{name: "credentials in SMBIOS and fw_cfg", vm: change("<os>", "<sysinfo type='smbios'><oemStrings><entry>key="+password+"</entry></oemStrings></sysinfo>"+
		"<sysinfo type='fwcfg'><entry name='opt/org.example/key'>"+password+"</entry></sysinfo><os><smbios mode='sysinfo'/>")},
	{name: "a smart card through SPICE",
		vm: change(`model="none"`, `model="piix3-uhci"`, "</devices>", lab.SPICEConsole+"<smartcard mode='passthrough' type='spicevmc'/></devices>")},
	{name: "a port on the network", vm: withListener(4555), wantDestination: "ss -ltnH | grep 127.0.0.1:4555"},
	{name: "an argument for QEMU", vm: withArguments("-no-reboot"), wantDestination: "virsh dumpxml $vm | grep 'arg value=.-no-reboot'"},
	{name: "no security label", vm: change("</devices>", "</devices><seclabel type='none' model='none'/>")},
	{name: "an image in a directory that only the operator knows to be shared", source: "truncate -s 1M $vouched/$vm.raw; " + attachRaw("$vouched/$vm.raw")},
	{name: "firmware variables with the VM's former name",
		source: addVariables("/var/lib/libvirt/qemu/nvram/old-$vm.fd"), undoDestination: "virsh undefine $vm --nvram || true"},
	{name: "firmware variables in a shared directory", source: addVariables("$vouched/$vm.fd"), undoDestination: "virsh undefine $vm --nvram || true"},
	{name: "a snapshot with its memory on shared storage",
		source:          "virsh snapshot-create-as $vm before --live --memspec file=$images/$vm.mem,snapshot=external --diskspec vda,snapshot=no",
		wantDestination: "virsh snapshot-current $vm --name | grep before", undoDestination: "virsh snapshot-delete $vm before --metadata || true"},
	{name: "checkpoints of backups", source: attachQcow2WithBackup, wantDestination: incrementalBackup},
	{name: "checkpoints, and the VM is defined on both hosts", source: attachQcow2WithBackup + "; virsh dumpxml --inactive $vm > $images/$vm.xml",
		destination: "virsh define $images/$vm.xml && sleep 6", wantDestination: incrementalBackup, undoSource: "virsh undefine $vm --checkpoints-metadata",
		wantSource: `test -z "$(virsh checkpoint-list $vm --name)" && ! virsh dumpxml $vm | grep checkpoints`},

	{name: "a local image in a directory that the operator calls shared",
		obstacle: "not proven to be the file that the VM has open", otherDisk: "/run/vouched/$vm.raw",
		source:      "mkdir -p /run/vouched; truncate -s 1M /run/vouched/$vm.raw; " + attachRaw("/run/vouched/$vm.raw"),
		destination: "mkdir -p /run/vouched; truncate -s 1M /run/vouched/$vm.raw"},
	{name: "its definition was changed since it started", source: "virsh setmaxmem $vm 200M --config",
		wantDestination: "virsh dumpxml $vm --inactive | grep '>204800</memory>'"},
	{name: "a large CD", obstacle: "hdc --eject --force --live --config", vm: device(cdDrive), source: insertLargeCD,
		adviceSource: "virsh change-media $vm hdc --eject --force --live --config"},
	{name: "a CD that was ejected only from the running VM", obstacle: "hdc --eject --config", vm: device(cdDrive),
		source: insertLargeCD + "; virsh change-media $vm hdc --eject --live", adviceSource: "virsh change-media $vm hdc --eject --config"},
	{name: "a secret that the other host lacks", obstacle: "secret-define", source: defineSecret + attachEncrypted, adviceDestination: defineSecret},
	{name: "a console on its host's own address", obstacle: "which is no address of this host", alone: true,
		vm:           device("<graphics type='vnc' autoport='yes' listen='127.0.0.1'/><video><model type='vga'/></video>"),
		source:       `a=$(getent hosts h0 | cut -d' ' -f1); ` + editAndRestart("s/127.0.0.1/$a/"),
		adviceSource: editAndRestart("/<graphics\\|<listen/s/'[0-9]*\\.[0-9.]*'/'127.0.0.1'/")},
	{name: "a drive among QEMU's arguments", obstacle: "<qemu:commandline> has the option -drive",
		vm:     withArguments("-drive", "if=none,driver=null-co"),
		advice: acceptFindings, wantDestination: "virsh dumpxml $vm | grep driver=null-co"},
	// On GlusterFS QEMU does not always get the lock of the overlay that it has just made.
	{name: "a transient disk", obstacle: "transient disk", source: "truncate -s 1M $vouched/$vm-2.raw; " +
		attachXML("<disk type='file'><source file='$vouched/$vm-2.raw'/><target dev='vdb' bus='virtio'/><transient/></disk>")},
	{name: "both hosts have one UUID", alone: true, obstacle: "set another host_uuid in libvirtd.conf on one of them, and restart libvirtd",
		source:      "grep host_uuid " + libvirtdConf + " > $vouched/uuid",
		destination: "sed -i /host_uuid/d " + libvirtdConf + "; cat $vouched/uuid >> " + libvirtdConf, prepare: restartLibvirtd(1),
		adviceDestination: newHostUUID, advice: restartLibvirtd(1), undoDestination: newHostUUID, undo: restartLibvirtd(1)},
	// Only a QEMU that runs with invtsc cannot migrate, and an emulated processor does not have it.
	{name: "the CPU feature invtsc for its next start", source: editDefinition("s|</cpu>|<feature policy='require' name='invtsc'/>&|"),
		wantDestination: "virsh dumpxml --inactive $vm | grep \"require' name='invtsc\""},
	// Without a graphics card QEMU does not start with 3D.
	{name: "3D graphics for its next start", obstacle: "its 3D graphics need a GPU of the host", vm: device(lab.SPICEConsole),
		source: editDefinition(`s|</devices>|<video><model type='virtio'><acceleration accel3d='yes'/></model></video>&|; s|</graphics>|<gl enable='yes' rendernode='/dev/dri/renderD128'/>&|`),
		advice: acceptFindings, wantDestination: "virsh dumpxml --inactive $vm | grep accel3d=.yes"},
	{name: "its console's port is in use there", obstacle: "autoport='yes'",
		vm: device(fixedPort), prepare: createOther(1, device(fixedPort)), undo: destroyOther,
		adviceSource: editAndRestart("s/port='5977' autoport='no'/autoport='yes'/")},
	{name: "it writes to a directory that the other host lacks", obstacle: "create it here", adviceDestination: "mkdir -p /run/vouched/$vm",
		source: "mkdir -p /run/vouched/$vm; " + editAndRestart("s|</devices>|<parallel type='file'><source path='/run/vouched/$vm/printer'/></parallel>&|")},
	{name: "another VM has its firmware variables there", obstacle: "give one of them another", source: addVariables("/var/lib/libvirt/qemu/nvram/old-$vm.fd") +
		`; virsh dumpxml --inactive $vm | sed "/uuid/d; s/<name>$vm/&-twin/" > $images/$vm.xml`, destination: "virsh define $images/$vm.xml",
		adviceDestination: "virsh dumpxml $vm-twin | sed s/old-$vm/$vm-twin/ > /run/$vm.xml; virsh define /run/$vm.xml",
		undoDestination:   "virsh undefine $vm-twin --nvram; virsh undefine $vm --nvram || true"},
	{name: "a CD in a home directory", alone: true,
		source: homeCD + "; virsh attach-disk $vm /run/user/$vm.iso vdb --targetbus virtio --mode readonly --live --config", destination: homeCD,
		prepare: restartUnderMounts(1, "mount --bind -o ro /run/user /run/user"), undo: changeSettings(nil)},
	{name: "an image in a shared directory that the agents were not told of",
		alone: true, obstacle: "add its directory to libvirt.shared_paths and restart the agents",
		source:  "truncate -s 1M $vouched/$vm.raw; " + attachRaw("$vouched/$vm.raw"),
		prepare: changeSettings(withoutVouched), advice: changeSettings(nil), undo: changeSettings(nil)},
	{name: "Ignition's file in a shared directory that the agents were not told of",
		alone: true, obstacle: "outside libvirt.shared_paths",
		source: "echo '{}' > $vouched/$vm.ign; " +
			editAndRestart("s|<os>|<sysinfo type='fwcfg'><entry name='opt/com.coreos/config' file='$vouched/$vm.ign'/></sysinfo>&|"),
		prepare: changeSettings(withoutVouched), advice: changeSettings(nil), undo: changeSettings(nil)},
	{name: "libvirt insists on its own TLS there", alone: true, obstacle: "migrate_tls_force",
		destination: "echo 'migrate_tls_force = 1' >> /etc/libvirt/qemu.conf", adviceDestination: "sed -i /migrate_tls_force/d /etc/libvirt/qemu.conf",
		undoDestination: "sed -i /migrate_tls_force/d /etc/libvirt/qemu.conf"},
}

// Parts of shell commands and of definitions.
const (
	cdDrive       = "<disk type='file' device='cdrom'><driver name='qemu' type='raw'/><target dev='hdc' bus='ide'/><readonly/></disk>"
	fixedPort     = "<graphics type='vnc' port='5977' autoport='no'/><video><model type='vga'/></video>"
	homeCD        = "mkdir -p /run/user; echo user-data > /run/user/$vm.iso"
	libvirtdConf  = "/etc/libvirt/libvirtd.conf"
	newHostUUID   = `sed -i "s/^host_uuid.*/host_uuid = '$(cat /proc/sys/kernel/random/uuid)'/" ` + libvirtdConf
	insertLargeCD = "truncate -s 100M /run/$vm.iso; virsh change-media $vm hdc /run/$vm.iso --insert --live --config"

	secretID     = "0a81f5b2-8403-4b23-88d6-21ccc2f80d6f"
	defineSecret = `echo "<secret private='yes'><uuid>` + secretID + `</uuid></secret>" > /run/$vm-secret.xml; virsh secret-define /run/$vm-secret.xml; ` +
		"printf '" + password + "' > /run/$vm.key; virsh secret-set-value " + secretID + " --file /run/$vm.key --plain; "

	attachQcow2WithBackup = "qemu-img create -f qcow2 $images/$vm.qcow2 16M; " + attachQcow2 + "; for c in monday tuesday; do " +
		"virsh checkpoint-create-as $vm $c --diskspec vda,checkpoint=no --diskspec vdb,checkpoint=bitmap; done"
	incrementalBackup = `virsh checkpoint-parent $vm tuesday | grep monday; ! virsh dumpxml $vm | grep checkpoints || exit 1; ` +
		`echo "<domainbackup><incremental>monday</incremental><disks><disk name='vdb' type='file'><target file='/run/$vm.backup'/></disk></disks></domainbackup>" > /run/$vm.xml; ` +
		`test -e /run/$vm.backup || virsh backup-begin $vm /run/$vm.xml; virsh domjobinfo $vm --completed --keep-completed | grep Backup; ` +
		`virsh checkpoint-delete $vm monday --children`
)

// createEncrypted tries several times: qemu-img times its key derivation, and fails if that took less than a tick of the kernel's clock.
const createEncrypted = "for try in $(seq 20); do " +
	"qemu-img create -f luks --object secret,id=key,file=/run/$vm.key -o key-secret=key,iter-time=10 $images/$vm.luks 1M && break; " +
	"test $try -lt 20; done; "

var attachEncrypted = createEncrypted +
	attachXML("<disk type='file'><source file='$images/$vm.luks'><encryption format='luks'><secret type='passphrase' uuid='"+
		secretID+"'/></encryption></source>"+
		"<target dev='vdb' bus='virtio'/></disk>")

// withListener returns a VM whose parallel port listens on a TCP port of its host.
func withListener(port int) lab.VMOptions {
	const parallel = "<parallel type='tcp'><source mode='bind' host='127.0.0.1' service='%d'/><protocol type='raw'/><target port='0'/></parallel>"
	return device(fmt.Sprintf(parallel, port))
}

// withArguments returns a VM with more arguments for QEMU.
func withArguments(arguments ...string) lab.VMOptions {
	list := "<arg value='" + strings.Join(arguments, "'/><arg value='") + "'/>"
	return change("</devices>", "</devices><commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'>"+list+"</commandline>")
}

func attachXML(device string) string {
	return `echo "` + device + `" > /run/$vm.xml; virsh attach-device $vm /run/$vm.xml --live --config`
}

func attachRaw(image string) string {
	return "virsh attach-disk $vm " + image + " vdb --targetbus virtio --live --config"
}

// editDefinition returns a command that changes the VM's saved definition with a script of sed.
func editDefinition(script string) string {
	return `virsh dumpxml --inactive $vm | sed "` + script + `" > /run/$vm.xml; virsh define /run/$vm.xml`
}

// editAndRestart is edit, and starts the VM anew. The reports of its first boot go, since the
// second numbers its own alike.
func editAndRestart(script string) string {
	return editDefinition(script) + "; virsh destroy $vm; rm /var/log/libvirt/console/$vm.log; virsh start $vm"
}

// addVariables returns a command that gives the VM flash memory as UEFI has it: one for the firmware,
// here SeaBIOS, and one for variables.
func addVariables(file string) string {
	const firmware = "/usr/share/seabios/bios.bin"
	return editAndRestart("s|</os>|<loader readonly='yes' type='pflash'>" + firmware + "</loader><nvram template='" + firmware + "'>" + file + "</nvram>&|")
}
