package drain

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// listPaths prints the disks of all VMs of a host, and the files of the case.
const listPaths = "{ for v in $(virsh list --all --name | sort); do virsh domblklist $v --inactive; done; ls $dir/$vm*; }"

// newMaintenance returns one round of it. Afterwards the source has the same files as before, and the destination no stale copy.
func newMaintenance(leave step, comeBack ...step) []step {
	return slices.Concat([]step{
		awaitMeasured(source), awaitResumed(source), runOn(source, listPaths+" >$work/paths"),
		leave, expectOn(destination), checkStates, awaitResumed(destination),
	}, comeBack, []step{
		expectOn(source), checkStates,
		runOn(source, listPaths+" | diff $work/paths -"),
		runOn(destination, `fails grep -v '\.iso$' <(find $dir -name "$vm*")`),
		note("all at their original paths"),
	})
}

var (
	withSourceDeletion = newMaintenance(runOn(source, drainAll+" --delete-source"),
		issueCredentials, runOn(source, "as_operator undrain --return --delete-source"))
	withPrunes = newMaintenance(runOn(source, drainAll),
		runOn(source, "headroom images prune; headroom undrain --return"), expectOn(source), runOn(destination, "headroom images prune"))
)

func issueCredentials(ctx context.Context, p *play) error {
	return p.site.cluster.IssueCredentials(ctx)
}

// migrateWithVirsh returns a command that migrates all running VMs of a host, unencrypted.
func migrateWithVirsh(to host, atOnce int) string {
	const migrateOne = "virsh migrate --live --p2p --persistent --undefinesource"
	return fmt.Sprintf("virsh list --name | xargs -P %d -I VM %s VM qemu+tcp://%s/system", atOnce, migrateOne, to)
}

// anyRisk is a planner.move_price at which VMs return even if the machine is busy.
const anyRisk = "1e6"

var maintenanceCases = []scenario{
	{name: "monthly", description: "five VMs, three times: `drain` and `undrain --return`, both with `--delete-source`",
		pool: localPool, shapes: []shape{plain, terraform, external, shutOff, windowsOff},
		isAlone: true, settings: settings{"planner.move_price": anyRisk}, steps: slices.Repeat(withSourceDeletion, 3)},
	{name: "prune", description: "two VMs: `drain` and `undrain --return`, each followed by `images prune`",
		pool: localPool, shapes: []shape{terraform, shutOff}, steps: withPrunes,
		settings: settings{"agent.mode": `"auto"`, "planner.strategy": `"relieve"`, "planner.move_price": anyRisk}},
	{name: "compressed", description: "a compressed image of 80 MiB with 240 MiB of data, and a pool of 220 MiB", pool: newPool("tight"),
		shapes: []shape{{create: `create_pool; cp $work/cloud.raw $work/$vm.raw; qemu-io -f raw -c 'write -P 1 96M 160M' $work/$vm.raw
			qemu-img convert -c -O qcow2 -o compression_type=zstd $work/$vm.raw $dir/$vm.qcow2; create_on_file`}},
		steps: []step{runOn(destination, "create_pool; limit_pool 220"), expectRefusal(startMigration), quote("its disks need.*usable")}},
	{name: "sum", description: "three disks of 80 MiB, and a pool of 200 MiB", pool: newPool("narrow"), isAlone: true,
		shapes: []shape{{create: "create_pool; " + plain.create}, afterPool, afterPool},
		steps: []step{runOn(destination, "create_pool; limit_pool 200"),
			expectRefusal("headroom drain --with-disks --dry-run"), quote("1 of 3 VMs would leave")}},
	{name: "device", description: "each host has its own block device under a path in `libvirt.shared_paths`",
		pool: localPool, shapes: []shape{device},
		settings: settings{"libvirt.shared_paths": `["/var/cache/headroom-lab", "/run/vg0"]`},
		steps: []step{runOn(destination, "truncate -s 256M $work/empty.raw; create_device $work/empty.raw"),
			expectRefusal(migrateAll), quote("another disk has the name /run/vg0/$vm here")}},
	{name: "directory", description: "the local pool is in `libvirt.shared_paths` because of an ISO",
		pool: localPool, shapes: []shape{installer}, steps: expectStay("not proven to be the file that the VM has open"),
		settings: settings{"libvirt.shared_paths": `["/var/cache/headroom-lab", "` + localPool.dir + `"]`}},
	{name: "sparse", description: "a disk of 100 GiB with 80 MiB of data, on a link of 24 MiB/s", pool: localPool,
		shapes: []shape{{create: plain.create + "; virsh blockresize $vm vda 100G"}},
		steps:  []step{runOn(source, "limit_link 200mbit"), migrate, expectSpeedBelow(30)}},
}

var afterPool = shape{create: "await test -d $dir; " + plain.create}

// busy dirties its memory faster than a link of 100 Mbit/s copies it.
var busy = shape{create: "copy_image busy; create_on_file"}

var cancelCopy = []step{
	reachCopy, runOn(source, "headroom migrate $vm --cancel; "+restoreLink), expectOn(source),
	runOn(destination, `has_no_copy() { fails ls $dir/$vm*; }; await has_no_copy`), checkStates, finishMigration,
}

// newBusyCase returns a case in which a busy VM is refused, and moves with the flag that the refusal names. It then
// returns, and leaves in a drain with that flag.
func newBusyCase(name, flag, value string) scenario {
	const slowLink = "limit_link 100mbit; "
	useFlag := func(ctx context.Context, p *play) error {
		advised, err := p.findPrinted(flag)
		if err != nil {
			return err
		}
		advised = strings.TrimSpace(advised + " " + value)
		return runAll(ctx, p,
			note("`"+advised+"`"), runOn(source, "headroom migrate $vm h1 --wait "+advised), quote("copied in.*"), expectOn(destination),
			runOn(source, restoreLink), runOn(destination, migrateWithVirsh(source, 1)),
			runOn(source, "virsh autostart $vm"), awaitMeasured(source),
			runOn(source, slowLink+drainAndWait+" "+advised), expectOn(destination), note("drained"))
	}
	return scenario{name: name, description: "a VM that dirties memory faster than the link copies it: `migrate`, then `drain`",
		pool: sharedPool, shapes: []shape{busy}, isAlone: true, settings: settings{"migration.no_progress": `"10s"`},
		steps: []step{runOn(source, slowLink+"fails headroom migrate $vm h1 --wait"), expectOn(source), useFlag}}
}

var controlCases = []scenario{
	{name: "cancel-live", description: "`migrate --cancel` while QEMU mirrors a disk", pool: localPool, shapes: []shape{plain}, steps: cancelCopy},
	{name: "cancel-offline", description: "`migrate --cancel` while files are sent", pool: localPool, shapes: []shape{shutOff}, steps: cancelCopy},
	newBusyCase("downtime", "--max-downtime", "8s"), // all of the guest's memory takes almost 6 s on this link
	newBusyCase("throttling", "--allow-throttling", ""),
}

// expectSpeedBelow checks the speed that a migration has printed, in MiB/s.
func expectSpeedBelow(limit float64) step {
	return func(_ context.Context, p *play) error {
		text, err := p.findPrinted(`copied in .* at ([\d.]+) MiB/s`)
		if err != nil {
			return err
		}
		p.addNote("reported %s MiB/s", text)
		speed, err := strconv.ParseFloat(text, 64)
		if err == nil && speed > limit {
			return fmt.Errorf("%.0f MiB/s is faster than the link", speed)
		}
		return err
	}
}
