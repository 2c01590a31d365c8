package main

import (
	"context"
	"errors"

	"headroom/tests/lab"
)

// definitions are the situations about what a VM's definition names on its host, and about what
// libvirt keeps beside it.
var definitions = []situation{
	{name: "a console password with a slash", vm: device("<graphics type='vnc' autoport='yes' passwd='" + password + "'/><video><model type='vga'/></video>")},
	{name: "credentials in SMBIOS and fw_cfg", vm: change("<os>", "<sysinfo type='smbios'><oemStrings><entry>key="+password+"</entry></oemStrings></sysinfo>"+
		"<sysinfo type='fwcfg'><entry name='opt/org.example/key'>"+password+"</entry></sysinfo><os><smbios mode='sysinfo'/>")},
	{name: "a smart card through SPICE", vm: change(`model="none"`, `model="piix3-uhci"`, "</devices>", lab.SPICEConsole+"<smartcard mode='passthrough' type='spicevmc'/></devices>")},
	{name: "no security label", vm: change("</devices>", "</devices><seclabel type='none' model='none'/>")},
	{name: "an image in a folder that only the operator knows to be shared", source: "truncate -s 1M $vouched/$vm.raw; " + attachRaw("$vouched/$vm.raw")},
	{name: "checkpoints of backups", source: attachQcow2WithBackup, wantDestination: incrementalBackup},
	{name: "checkpoints, and the VM is defined on both hosts", source: attachQcow2WithBackup + "; virsh dumpxml --inactive $vm > $images/$vm.xml",
		destination: "virsh define $images/$vm.xml && sleep 6", wantDestination: incrementalBackup, undoSource: "virsh undefine $vm --checkpoints-metadata",
		wantSource: `test -z "$(virsh checkpoint-list $vm --name)" && ! virsh dumpxml $vm | grep checkpoints`},

	{name: "a local image in a folder that the operator calls shared", obstacle: "not proven to be the file that the VM has open", otherDisk: "/run/vouched/$vm.raw",
		source:      "mkdir -p /run/vouched; truncate -s 1M /run/vouched/$vm.raw; " + attachRaw("/run/vouched/$vm.raw"),
		destination: "mkdir -p /run/vouched; truncate -s 1M /run/vouched/$vm.raw"},
	{name: "its definition was changed since it started", obstacle: "its saved definition has 200 MiB", source: "virsh setmaxmem $vm 200M --config",
		adviceSource: "virsh setmaxmem $vm 96M --config"},
	{name: "a large CD", obstacle: "virsh change-media --eject --live --config", vm: device(cdDrive), source: insertLargeCD,
		adviceSource: "virsh change-media $vm hdc --eject --live --config"},
	{name: "a CD that was ejected only from the running VM", obstacle: "its saved definition has another disk hdc", vm: device(cdDrive),
		source: insertLargeCD + "; virsh change-media $vm hdc --eject --live", adviceSource: "virsh change-media $vm hdc --eject --config"},
	{name: "a secret that the other host lacks", obstacle: "secret-define", source: defineSecret + attachEncrypted, adviceDestination: defineSecret},
	{name: "a console on its host's own address", obstacle: "which is no address of this host", alone: true,
		vm:     device("<graphics type='vnc' autoport='yes' listen='127.0.0.1'/><video><model type='vga'/></video>"),
		source: `a=$(getent hosts h0 | cut -d' ' -f1); ` + editAndRestart("s/127.0.0.1/$a/"), adviceSource: editAndRestart("/<graphics\\|<listen/s/'[0-9]*\\.[0-9.]*'/'127.0.0.1'/")},
	{name: "an argument for QEMU", obstacle: "<qemu:commandline>", vm: change("</devices>",
		"</devices><commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'><arg value='-no-reboot'/></commandline>"),
		adviceSource: editAndRestart("/<qemu:commandline/,/<.qemu:commandline/d")},
	{name: "a transient disk", obstacle: "transient disk", source: "truncate -s 1M $images/$vm-2.raw; " +
		attachXML("<disk type='file'><source file='$images/$vm-2.raw'/><target dev='vdb' bus='virtio'/><transient/></disk>")},
	{name: "both hosts have one UUID", alone: true, obstacle: "set another host_uuid", prepare: cloneHostUUID, undo: restoreHostUUID},
	{name: "libvirt insists on its own TLS there", alone: true, obstacle: "migrate_tls_force",
		destination: "echo 'migrate_tls_force = 1' >> /etc/libvirt/qemu.conf", adviceDestination: "sed -i /migrate_tls_force/d /etc/libvirt/qemu.conf",
		undoDestination: "sed -i /migrate_tls_force/d /etc/libvirt/qemu.conf"},
}

// Parts of shell commands and of definitions.
const (
	cdDrive       = "<disk type='file' device='cdrom'><driver name='qemu' type='raw'/><target dev='hdc' bus='ide'/><readonly/></disk>"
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

var attachEncrypted = "qemu-img create -f luks --object secret,id=key,file=/run/$vm.key -o key-secret=key,iter-time=10 $images/$vm.luks 1M; " +
	attachXML("<disk type='file'><source file='$images/$vm.luks'><encryption format='luks'><secret type='passphrase' uuid='"+secretID+"'/></encryption></source>"+
		"<target dev='vdb' bus='virtio'/></disk>")

func attachXML(device string) string {
	return `echo "` + device + `" > /run/$vm.xml; virsh attach-device $vm /run/$vm.xml --live --config`
}

func attachRaw(image string) string {
	return "virsh attach-disk $vm " + image + " vdb --targetbus virtio --live --config"
}

// editAndRestart returns a command that changes the VM's definition with a script of sed, and
// starts the VM anew. The reports of its first boot go, since the second numbers its own alike.
func editAndRestart(script string) string {
	return `virsh dumpxml --inactive $vm | sed "` + script + `" > /run/$vm.xml; virsh define /run/$vm.xml; virsh destroy $vm; ` +
		`rm /var/log/libvirt/console/$vm.log; virsh start $vm`
}

// cloneHostUUID gives h1 the UUID of h0.
func cloneHostUUID(ctx context.Context, p *play) error {
	const conf = "/etc/libvirt/libvirtd.conf"
	return errors.Join(p.exec(ctx, 0, "grep host_uuid "+conf+" > $vouched/uuid"),
		p.exec(ctx, 1, "cp "+conf+" /run/libvirtd.conf; sed -i /host_uuid/d "+conf+"; cat $vouched/uuid >> "+conf), restartForUUID(ctx, p))
}

func restoreHostUUID(ctx context.Context, p *play) error {
	return errors.Join(p.exec(ctx, 1, "cp /run/libvirtd.conf /etc/libvirt/libvirtd.conf"), restartForUUID(ctx, p))
}

// restartForUUID restarts libvirtd on h1, and then its agent, which remembers the UUID for a while.
func restartForUUID(ctx context.Context, p *play) error {
	return errors.Join(restartLibvirtd(1)(ctx, p), p.cluster.Nodes[1].Kill(), p.cluster.Nodes[1].Start(ctx))
}
