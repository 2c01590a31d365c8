package drain

import (
	"context"
	"strings"
)

const withSeed = " --disk $dir/$vm.iso,device=cdrom"

// The shapes that other parts use too.
var (
	plain   = shape{name: "plain", description: "qcow2 image", create: "copy_image; create_on_file"}
	windows = shape{name: "windows", description: "Windows 11 defaults: UEFI, TPM, SPICE",
		create: "create_windows; virsh start $vm", isWindows: true}
	overlay = shape{name: "overlay", description: "overlay on a cloud image that both hosts have",
		create: "create_overlay; create_on_file"}
	kcli = shape{name: "kcli", description: "overlay and seed ISO",
		create: "create_overlay; create_seed; create_on_file" + withSeed}
	volume    = shape{name: "volume", description: "`type='volume'`", create: "copy_image; create_on_volume"}
	terraform = shape{name: "terraform", description: "volume, overlay and seed ISO",
		create: "create_overlay; create_seed; create_on_volume" + withSeed}
	installer = shape{name: "installer", description: "local installer ISO that both hosts have",
		create: plain.create + " --disk $local/install.iso,device=cdrom"}
	internal = shape{name: "internal", description: "internal snapshot",
		create: plain.create + "; virsh snapshot-create-as $vm before",
		check:  "virsh snapshot-revert $vm before; await_records"}
	external = shape{name: "external", description: "external snapshot",
		create: plain.create + "; virsh snapshot-create-as $vm before --disk-only"}
	shutOff = shape{name: "off", description: "shut off", create: plain.create + "; virsh destroy $vm"}
	saved   = shape{name: "saved", description: "managed save", create: plain.create + "; virsh managedsave $vm"}
	device  = shape{name: "device", description: "block device outside a pool (a loop device)",
		create: "create_device $work/cloud.raw; create_on_device"}

	windowsOff = shape{name: "tpm", description: "shut off, with UEFI and a TPM", create: "create_windows", isWindows: true}
)

// commonShapes exist on local and on shared storage.
var commonShapes = []shape{
	plain, windows,
	{name: "macvtap", description: "macvtap interface", create: "network=type=direct,source=eth0,source.mode=bridge; " + plain.create},
	overlay,
	{name: "seed", description: "seed ISO beside the disk", create: "create_seed; " + plain.create + withSeed},
	kcli, volume, terraform,
	{name: "cloudinit", description: "first boot after `virt-install --cloud-init`", create: plain.create + " --cloud-init disable=on"},
	installer, internal, external, shutOff, saved,
	{name: "virtiofs", description: "virtiofs share", create: "mkdir $work/$vm; " + plain.create +
		" --memorybacking source.type=memfd,access.mode=shared --filesystem $work/$vm,data,driver.type=virtiofs"},
}

var networkDisk = shape{name: "network", description: "network disk (NBD, in place of RBD)", create: `
	cp $work/cloud.raw $work/$vm.raw
	qemu-nbd --fork --persistent --shared 4 --format raw --bind h0 --export-name $vm $work/$vm.raw &>/dev/null
	create_vm --disk source.protocol=nbd,source.name=$vm,source.host.name=h0,source.host.port=10809,cache=none`}

// listShapes returns the 32 ordinary cases.
func listShapes() []scenario {
	var list []scenario
	add := func(storage string, p pool, s shape) {
		name := storage + "-" + s.name
		list = append(list, scenario{name: name, description: s.description, pool: p, shapes: []shape{s}, steps: chooseSteps(name)})
	}
	for _, s := range commonShapes {
		add("local", localPool, s)
		add("shared", sharedPool, s)
	}
	add("local", localPool, device)
	add("shared", sharedPool, networkDisk)
	return list
}

// chooseSteps expects a refusal only for the shapes that have a documented obstacle.
func chooseSteps(name string) []step {
	switch name {
	case "local-saved", "shared-saved":
		return []step{expectRefusal(migrateAll), note("refused"), checkStates, followStartAdvice}
	case "local-internal":
		return expectStay("it has internal snapshots")
	case "local-device":
		return expectStay("it is a block device")
	case "local-virtiofs", "shared-virtiofs":
		return expectStay("it mounts a host directory")
	}
	return []step{migrate}
}

// expectStay runs one command, once. It must be refused with a reason that matches the pattern.
func expectStay(pattern string) []step {
	checkReason := func(_ context.Context, p *play) error {
		p.addNote("stayed: %s", strings.TrimPrefix(lastLines(p.printed, 3), "headroom: "))
		_, err := p.findPrinted(pattern)
		return err
	}
	return []step{expectRefusal(migrateAll), checkReason, expectOn(source)}
}
