package harm

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/faults"
)

// device returns a VM with one more device.
func device(xml string) lab.VMOptions { return change("</devices>", xml+"</devices>") }

// change returns a VM whose description has other texts; see strings.NewReplacer.
func change(oldnew ...string) lab.VMOptions {
	return lab.VMOptions{Change: strings.NewReplacer(oldnew...)}
}

// migrations are the situations in which the VM must move.
var migrations = []situation{
	{name: "nothing special"},
	{name: "suspended", obstacle: "it is paused", source: "virsh suspend $vm", adviceSource: "virsh resume $vm"},
	{name: "autostart", source: "virsh autostart $vm", wantDestination: "virsh dominfo $vm | grep -E 'Autostart: +enable'"},
	// until the agent lists its VMs again
	{name: "defined on both hosts", source: "virsh dumpxml --inactive $vm > $images/$vm.xml", destination: "virsh define $images/$vm.xml && sleep 6",
		wantSource: "virsh domstate $vm | grep 'shut off'", undoSource: "virsh undefine $vm"},
	{name: "with a title and metadata of the site", source: "virsh desc $vm --title --live --config 'web " +
		"shop' && virsh metadata $vm http://example.org/site --key site --set '<owner/>' --live --config",
		wantDestination: "virsh dumpxml $vm | grep 'web shop' && virsh dumpxml $vm --inactive | grep site:owner"},
	{name: "two virtual CPUs", vm: lab.VMOptions{VCPUs: 2}},
	{name: "a pinned virtual CPU", source: "virsh vcpupin $vm 0 1 --live --config", wantDestination: "virsh vcpupin $vm | grep -E '0 +1$'"},
	{name: "memory reclaimed by the balloon", source: "virsh setmem $vm 90M --live"},
	{name: "memory that other processes could map", vm: change("<os>", "<memoryBacking><source type='memfd'/><access mode='shared'/></memoryBacking><os>")},
	{name: "all features of the emulated CPU",
		vm: change(`mode="custom" match="exact" check="none"`, `mode="maximum"`, `<model fallback="forbid">qemu64</model>`, "")},

	{name: "local CD, the same on both hosts", source: "echo user-data > /run/$vm.iso; " + insertCD, destination: "echo user-data > /run/$vm.iso"},
	{name: "an empty CD drive", vm: device("<disk type='file' device='cdrom'><target dev='hdc' bus='ide'/><readonly/></disk>")},
	{name: "a qcow2 image", source: "qemu-img create -f qcow2 $images/$vm.qcow2 16M; " + attachQcow2},
	{name: "an image based on another one", source: "qemu-img create -f qcow2 $images/$vm-base.qcow2 16M; " +
		"qemu-img create -f qcow2 -b $images/$vm-base.qcow2 -F qcow2 $images/$vm.qcow2; " + attachQcow2},
	{name: "a volume of a storage pool",
		source: "mkdir $images/$vm-pool; " + createPool + "; virsh vol-create-as $vm disk 1M; " + attachVolume, destination: createPool,
		undoSource: "virsh pool-destroy $vm", undoDestination: "virsh pool-destroy $vm"},

	{name: "a TPM", vm: device("<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>")},
	{name: "a channel for the guest agent", vm: device("<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>")},
	{name: "a VNC display", vm: device("<graphics type='vnc' port='-1' autoport='yes'/><video><model type='vga'/></video>")},
	{name: "a watchdog and a random number generator",
		vm: device("<watchdog model='i6300esb' action='none'/><rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>")},

	{name: "another VM has just started there", prepare: createOther(1, lab.VMOptions{}), undo: destroyOther},
	{name: "another VM is suspended there", prepare: suspendOther, undo: destroyOther},
	{name: "another VM's QEMU hangs", alone: true, prepare: func(ctx context.Context, p *play) error {
		return errors.Join(createOther(0, lab.VMOptions{})(ctx, p), p.signalVM(p.id+"-other", syscall.SIGSTOP))
	}, undo: func(ctx context.Context, p *play) error {
		return errors.Join(p.signalVM(p.id+"-other", syscall.SIGCONT), destroyOther(ctx, p))
	}},
	{name: "both libvirtd were restarted a moment ago", alone: true, prepare: func(ctx context.Context, p *play) error {
		return errors.Join(restartLibvirtd(0)(ctx, p), restartLibvirtd(1)(ctx, p))
	}},
	{name: "the other agent was restarted a moment ago", alone: true, prepare: func(ctx context.Context, p *play) error {
		return errors.Join(p.cluster.Nodes[1].Kill(), p.cluster.Nodes[1].Start(ctx))
	}},
	{name: "the cluster is paused, and an operator migrates the VM", alone: true, prepare: pauseCluster(true), undo: pauseCluster(false)},
	{name: "libvirt has a daemon for each driver", alone: true, source: splitSockets,
		destination: splitSockets, undoSource: joinSockets, undoDestination: joinSockets},
}

// Parts of shell commands.
const (
	insertCD     = "virsh attach-disk $vm /run/$vm.iso vdb --targetbus virtio --mode readonly --live --config" // the bus must allow that while the VM runs
	attachQcow2  = "virsh attach-disk $vm $images/$vm.qcow2 vdb --driver qemu --subdriver qcow2 --targetbus virtio --live --config"
	createPool   = "virsh pool-create-as $vm dir --target $images/$vm-pool"
	attachVolume = `echo "<disk type='volume'><source pool='$vm' volume='disk'/><target dev='vdb' bus='virtio'/></disk>" > /run/$vm.xml; virsh attach-device $vm /run/$vm.xml --live --config`
	// As on RHEL 9. virtqemud and libvirtd answer the same calls.
	splitSockets = "cd /run/libvirt; mv libvirt-sock virtqemud-sock; mv libvirt-sock-ro virtqemud-sock-ro"
	joinSockets  = "cd /run/libvirt; mv virtqemud-sock libvirt-sock; mv virtqemud-sock-ro libvirt-sock-ro"
)

// createOther returns a function that creates a second VM on a host.
func createOther(host int, vm lab.VMOptions) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error {
		vm.Name, vm.Demand = p.id+"-other", "constant:0.02"
		_, err := p.lab.CreateVM(ctx, p.lab.Host(host), vm)
		return err
	}
}

func destroyOther(ctx context.Context, p *play) error { return p.lab.DestroyVM(ctx, p.id+"-other") }

// suspendOther creates a second VM on h1, and suspends it when the agent knows that it is idle.
func suspendOther(ctx context.Context, p *play) error {
	if err := createOther(1, lab.VMOptions{})(ctx, p); err != nil {
		return err
	}
	if !faults.PollUntil(ctx, pollInterval, migrationLimit, func() bool {
		vms, err := p.cluster.Nodes[1].Client.VMs(ctx)
		for _, vm := range vms {
			if vm.Name == p.id+"-other" && vm.PeakP90Cores != nil && *vm.PeakP90Cores < 0.3 {
				return err == nil
			}
		}
		return false
	}) {
		return errors.New("the other VM does not become idle")
	}
	return p.exec(ctx, 1, "virsh suspend $vm-other")
}

func pauseCluster(on bool) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error {
		_, err := p.cluster.Nodes[0].Client.SetPause(ctx, on, "maintenance", time.Hour)
		return err
	}
}
