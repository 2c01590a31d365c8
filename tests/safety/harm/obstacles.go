package harm

import (
	"context"
	"errors"
	"syscall"

	"golang.org/x/sys/unix"

	"headroom/tests/lab"
)

// metadata returns a command that marks a VM as that of another program.
func metadata(namespace, key string) string {
	return "virsh metadata $vm " + namespace + " --key " + key + " --set '<vm/>' --live --config"
}

// rule returns a command that gives the VM a rule of its owner.
func rule(policy string) string {
	return "virsh metadata $vm urn:headroom:1 --key headroom --live --config --set '<vm><policy" + policy + "</policy></vm>'"
}

// obstacles are the situations in which the VM must stay.
var obstacles = []situation{
	{name: "another disk of the same path", obstacle: "is not proven to be the same here", otherDisk: "/run/$vm.raw",
		destination: "truncate -s 16M /run/$vm.raw; mount --bind /run/$vm.raw $images/$vm.raw", undoDestination: "umount -l $images/$vm.raw"},
	{name: "shared storage mounted at another path", obstacle: "is not proven to be the same here",
		source: "mkdir /run/$vm; mount --bind $images /run/$vm; truncate -s 1M /run/$vm/$vm-2.raw; " +
			"virsh attach-disk $vm /run/$vm/$vm-2.raw vdb --targetbus virtio --live --config"},
	{name: "a local disk that was attached a moment ago", obstacle: "is not on shared storage",
		source: "truncate -s 1M /run/$vm.raw; virsh attach-disk $vm /run/$vm.raw vdb --targetbus virtio --live --config"},
	{name: "an image based on a local one, another one there", obstacle: "has another content here",
		source: "qemu-img create -f qcow2 /run/$vm-base.qcow2 16M; qemu-img create -f qcow2 -b /run/$vm-base.qcow2 -F qcow2 $images/$vm.qcow2; " +
			attachQcow2, destination: "echo other > /run/$vm-base.qcow2"},
	{name: "local CD, another one there", obstacle: "has another content here",
		source: "echo user-data > /run/$vm.iso; " + insertCD, destination: "echo other > /run/$vm.iso",
		adviceDestination: "echo user-data > /run/$vm.iso"},
	{name: "local CD, none there", obstacle: "no such file",
		source: "echo user-data > /run/$vm.iso; " + insertCD, adviceDestination: "echo user-data > /run/$vm.iso"},
	{name: "a storage pool that the other host lacks", obstacle: "needs storage pool",
		source: "mkdir $images/$vm-pool; " + createPool + "; virsh vol-create-as $vm disk 1M; " + attachVolume, adviceDestination: createPool,
		undoSource: "virsh pool-destroy $vm", undoDestination: "virsh pool-destroy $vm || true"},

	{name: "transient, as VMs of Pacemaker", obstacle: "it is transient", source: "virsh undefine $vm",
		adviceSource: "virsh dumpxml $vm > /run/$vm.xml; virsh define /run/$vm.xml"},
	{name: "managed by OpenStack", obstacle: "OpenStack manages it", source: metadata("http://openstack.org/xmlns/libvirt/nova/1.1", "nova")},
	{name: "managed by oVirt", obstacle: "oVirt manages it", source: metadata("http://ovirt.org/vm/1.0", "ovirt-vm")},
	{name: "managed by KubeVirt", obstacle: "KubeVirt manages it", source: metadata("http://kubevirt.io", "kubevirt")},
	{name: "managed by OpenNebula", obstacle: "OpenNebula manages it", source: metadata("http://opennebula.org/xmlns/libvirt/1.0", "one")},
	{name: "a rule pins it to its host", obstacle: "is pinned to", source: rule(` pin="here">`), adviceSource: rule(">")},
	{name: "a rule excludes the other host", obstacle: "must not run on h1", source: rule(`><host rule="must-not">h1</host>`)},

	{name: "a snapshot whose memory file is gone", obstacle: "before --metadata",
		source:       "virsh snapshot-create-as $vm before --live --memspec file=/run/$vm.mem,snapshot=external --diskspec vda,snapshot=no; rm /run/$vm.mem",
		adviceSource: "virsh snapshot-delete $vm before --metadata"},
	{name: "a disk is being copied", obstacle: "block copy of vda",
		source: "virsh blockcopy $vm vda --dest $images/$vm-copy.raw --format raw --transient-job", undoSource: "virsh blockjob $vm vda --abort"},
	{name: "another VM has its name there", obstacle: "has the name", source: "virsh dumpxml --inactive $vm | sed /uuid/d > $images/$vm.xml",
		destination:       "virsh define $images/$vm.xml && sleep 6",
		adviceDestination: "virsh domrename $vm $vm-old", undoDestination: "virsh undefine $vm-old || virsh undefine $vm"},

	{name: "a host directory", obstacle: "it mounts a host directory",
		vm: device("<filesystem type='mount' accessmode='mapped'><source dir='/run'/><target dir='host'/></filesystem>")},
	{name: "memory shared with a program of the host", obstacle: "it shares memory with another program",
		vm: device("<shmem name='harm'><model type='ivshmem-plain'/><size unit='M'>4</size></shmem>")},
	{name: "a network card that QEMU itself connects", obstacle: "whose connections would not survive",
		vm: device("<interface type='user'><model type='virtio'/></interface>")},
	{name: "a privileged port on the network", obstacle: "opens a network connection or port", vm: withListener(555),
		advice: acceptFindings, wantDestination: "ss -ltnH | grep 127.0.0.1:555"},
	{name: "larger than the other host's free memory", obstacle: "of memory, ", vm: lab.VMOptions{Memory: machineMemory()}},

	{name: "its QEMU hangs", obstacle: "monitor has not answered", prepare: func(ctx context.Context, p *play) error {
		return errors.Join(p.signalVM(p.id, syscall.SIGSTOP), p.exec(ctx, 0, "sleep 12")) // until the agent has asked it something
	},
		undo: func(_ context.Context, p *play) error { return p.signalVM(p.id, syscall.SIGCONT) }},
	{name: "a CPU feature that the other host lacks", alone: true, obstacle: "the processor lacks features",
		destination: "sed -i \"/name='svm'/s/value='true'/value='false'/\" " + capabilities,
		prepare:     restartLibvirtd(1), adviceSource: editAndRestart("s/>qemu64</>kvm64</"), undo: func(ctx context.Context, p *play) error {
			return errors.Join(p.exec(ctx, 1, "rm "+capabilities), restartLibvirtd(1)(ctx, p))
		}},
	{name: "another version of its kernel there", alone: true, obstacle: "has another size here",
		destination:       "echo old > /run/kernel; mount --bind /run/kernel " + kernel,
		adviceDestination: "umount -l " + kernel, undoDestination: "umount -l " + kernel + " || true"},
	{name: "a TPM, and the other host has no swtpm", alone: true, obstacle: "install swtpm here",
		vm:                device("<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>"),
		destination:       "mount --bind /etc/hostname /usr/bin/swtpm",
		adviceDestination: "umount -l /usr/bin/swtpm", undoDestination: "umount -l /usr/bin/swtpm || true"},
	{name: "the shared storage hangs there", alone: true, obstacle: "its storage does not answer",
		prepare: signalStorage(1, "glusterfs", syscall.SIGSTOP), undo: signalStorage(1, "glusterfs", syscall.SIGCONT)},
	{name: "libvirtd is down there", alone: true, obstacle: "the hypervisor does not answer", prepare: killLibvirtd(1), undo: startLibvirtd(1)},
	{name: "the agent is down there", alone: true, obstacle: "peer is not reachable",
		prepare: func(_ context.Context, p *play) error { return p.cluster.Nodes[1].Kill() },
		undo:    func(ctx context.Context, p *play) error { return p.cluster.Nodes[1].Start(ctx) }},
	{name: "a firewall blocks the agents", alone: true, obstacle: "it did not answer in time",
		destination: "iptables -A INPUT -p tcp --dport 7947 -j DROP", undoDestination: "iptables -D INPUT -p tcp --dport 7947 -j DROP"},
	{name: "the other host is being drained", alone: true, obstacle: "is being drained", prepare: drain(true), advice: drain(false), undo: drain(false)},
}

// kernel is a shell command for the path of the VM's kernel, which all hosts have.
const kernel = "$(ls /var/cache/headroom-lab/*/vmlinuz | head -1)"

// machineMemory returns the memory of this machine in MiB. Some of it is always in use.
func machineMemory() int {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		panic(err) // the call cannot fail with a valid address
	}
	return int(uint64(info.Totalram) * uint64(info.Unit) >> 20)
}

// capabilities are the files in which libvirt keeps what it has found out about the host's QEMU.
const capabilities = "/var/cache/libvirt/qemu/capabilities/*.xml"

func drain(on bool) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error {
		_, err := p.cluster.Nodes[1].Client.SetDrain(ctx, on, "maintenance")
		return errors.Join(err, ctx.Err())
	}
}
