package drain

import (
	"context"
	"errors"
	"strings"
	"time"
)

// followAdvice runs the command that the last step has printed. arguments completes one that is printed without any.
func followAdvice(h host, pattern string, arguments ...string) step {
	return func(ctx context.Context, p *play) error {
		command, err := p.findPrinted(pattern)
		if err != nil {
			return err
		}
		p.addNote("`%s`", command)
		return runOn(h, command+" "+strings.Join(arguments, " "))(ctx, p)
	}
}

// inBackticks matches a quoted command by its first words.
func inBackticks(start string) string { return "`(" + start + "[^`]*)`" }

// awaitOutput repeats a command that changes nothing until it prints a text. Agents notice changes within seconds.
func awaitOutput(command, pattern string) step {
	return func(ctx context.Context, p *play) error {
		return outlastCaches(ctx, func() error {
			p.printed, _ = p.output(ctx, source, command) // its exit code reports obstacles
			_, err := p.findPrinted(pattern)
			return err
		})
	}
}

// repeatUntilAccepted migrates the VM after a remedy, and notes if the agents did not see the remedy at once.
func repeatUntilAccepted(command string) step {
	return func(ctx context.Context, p *play) error {
		tries := 0
		err := outlastCaches(ctx, func() error {
			tries++
			return runOn(source, command)(ctx, p)
		})
		if err != nil {
			return err
		}
		if tries > 1 {
			p.addNote("still refused at first")
		}
		p.addNote("migrated")
		return expectOn(destination)(ctx, p)
	}
}

// outlastCaches calls try until it succeeds or the agents' caches have expired.
func outlastCaches(ctx context.Context, try func() error) error {
	const cacheLimit = 90 * time.Second
	for begun := time.Now(); ; {
		err := try()
		if err == nil || ctx.Err() != nil || time.Since(begun) > cacheLimit {
			return err
		}
		time.Sleep(time.Second)
	}
}

// withoutAgent runs steps while a host's agent is stopped.
func withoutAgent(h host, steps ...step) step {
	return func(ctx context.Context, p *play) error {
		node := p.site.cluster.Nodes[h]
		if _, err := node.Stop(); err != nil {
			return err
		}
		return errors.Join(runAll(ctx, p, steps...), node.Start(ctx))
	}
}

const (
	offlineAdvice = `headroom migrate --offline $vm\b.*`
	virshMigrate  = "virsh migrate --live --p2p --persistent --undefinesource $vm qemu+tcp://h1/system"
)

var followDrainAdvice = []step{
	awaitOutput("headroom drain --dry-run", offlineAdvice), followAdvice(source, offlineAdvice), expectOn(destination),
}

var followEjectAdvice = []step{
	expectRefusal("headroom migrate $vm h1 --offline --wait"),
	followAdvice(source, inBackticks("virsh change-media")), acceptChange,
	repeatUntilAccepted("headroom migrate $vm h1 --offline --wait"),
}

// followStartAdvice restores a managed save and migrates the VM live. The guest's records must continue.
func followStartAdvice(ctx context.Context, p *play) error {
	return runAll(ctx, p,
		followAdvice(source, inBackticks("virsh start")), acceptChange,
		awaitOutput("headroom vms", "$vm"), awaitMeasured(source), repeatUntilAccepted(migrateAll))
}

// followSnapshotAdvice first deletes a file that only a snapshot needs.
func followSnapshotAdvice(file string) []step {
	return []step{
		runOn(source, "rm "+file), awaitOutput(migrateAll, "virsh snapshot-delete"),
		followAdvice(source, inBackticks("virsh snapshot-delete $vm before --metadata")), acceptChange, repeatUntilAccepted(migrateAll),
	}
}

// defineTwin defines the VM on the destination too, changed by a sed script, and lets the agent list it.
func defineTwin(edit string) step {
	return runOn(destination, "virsh -c qemu+tcp://h0/system dumpxml --inactive $vm | sed '"+edit+"' | virsh define /dev/stdin; sleep 6")
}

var adviceCases = []scenario{
	{name: "advice-tpm", description: "a drain leaves a shut-off VM with UEFI and a TPM",
		pool: sharedPool, shapes: []shape{windowsOff}, steps: followDrainAdvice},
	{name: "advice-saved", description: "a drain leaves a VM with a managed save",
		pool: sharedPool, shapes: []shape{saved},
		steps: []step{awaitOutput("headroom drain --offline --dry-run", "virsh start"), followStartAdvice}},
	{name: "advice-off", description: "a drain leaves a shut-off VM with a local disk",
		pool: localPool, shapes: []shape{shutOff}, steps: followDrainAdvice},
	{name: "advice-internal", description: "internal snapshot on a local disk", pool: localPool, shapes: []shape{internal},
		steps: []step{expectRefusal(migrateAll), shutDown, acceptChange,
			followAdvice(source, inBackticks("headroom migrate")), expectOn(destination)}},
	{name: "advice-cd", description: "large local ISO, without `--with-disks`",
		pool: sharedPool, shapes: []shape{installer}, steps: followEjectAdvice},
	{name: "advice-live-cd", description: "the same, only in the running VM", pool: sharedPool, steps: followEjectAdvice,
		shapes: []shape{{create: installer.create + "; virsh change-media $vm sda --eject --config"}}},
	{name: "advice-cold-cd", description: "the same, in a shut-off VM", pool: sharedPool, steps: followEjectAdvice,
		shapes: []shape{{create: installer.create + "; virsh destroy $vm"}}},
	{name: "advice-memory", description: "the memory file of an external snapshot is gone", pool: localPool,
		shapes: []shape{{create: overlay.create + "; virsh snapshot-create-as $vm before --memspec $dir/$vm.memory"}},
		steps:  followSnapshotAdvice("$dir/$vm.memory")},
	{name: "advice-snapshot", description: "an ISO that only an internal snapshot has is gone", pool: sharedPool,
		shapes: []shape{{create: kcli.create + "; virsh snapshot-create-as $vm before; virsh change-media $vm sda --eject --live --config"}},
		steps:  followSnapshotAdvice("$dir/$vm.iso")},
	{name: "advice-pool", description: "the destination lacks the pool", pool: newPool("extra"),
		shapes: []shape{{create: "create_pool; " + volume.create}},
		steps: []step{expectRefusal(migrateAll), followAdvice(destination, inBackticks("virsh pool-define-as")),
			repeatUntilAccepted(migrateAll)}},
	{name: "advice-device", description: "block device outside a pool", pool: localPool, shapes: []shape{device},
		steps: []step{expectRefusal(migrateAll), followAdvice(source, inBackticks("virsh blockcopy")),
			repeatUntilAccepted(migrateAll)}},
	{name: "advice-renamed", description: "the base image of a running VM was renamed and replaced", pool: localPool,
		shapes: []shape{{create: "cp $work/cloud.qcow2 $dir/$vm-base.qcow2; create_overlay $vm-base; create_on_file"}},
		steps: []step{runOn(source, "mv $dir/$vm-{base,old}.qcow2; qemu-img create -f qcow2 $dir/$vm-base.qcow2 256M"),
			awaitOutput(migrateAll, "virsh blockcopy"), followAdvice(source, inBackticks("virsh blockcopy")), repeatUntilAccepted(migrateAll)}},
	{name: "advice-force", description: "`images prune` while the destination's agent is down", pool: localPool, shapes: []shape{overlay},
		steps: []step{migrate, withoutAgent(destination,
			expectRefusal("headroom images prune"), followAdvice(source, inBackticks("headroom images delete --force")),
			runOn(source, "fails ls $dir/$vm.qcow2"))}},
	{name: "advice-transient", description: "transient VM", pool: localPool,
		shapes: []shape{{create: overlay.create + "; virsh undefine $vm"}},
		steps: []step{expectRefusal(migrateAll),
			followAdvice(source, inBackticks("virsh dumpxml")), acceptChange,
			repeatUntilAccepted(migrateAll)}},
	{name: "advice-name", description: "another VM has its name on the destination", pool: sharedPool, shapes: []shape{overlay},
		steps: []step{defineTwin("/<uuid>/d; /<disk /,/<.disk>/d"), expectRefusal(migrateAll),
			followAdvice(destination, "virsh domrename", "$vm renamed"), repeatUntilAccepted(migrateAll), runOn(destination, "virsh undefine renamed")}},
	{name: "advice-twice", description: "a VM with UEFI, a TPM and a local disk is defined on both hosts",
		pool: localPool, shapes: []shape{windows},
		steps: []step{defineTwin(""), expectRefusal(migrateAll), followAdvice(destination, inBackticks("virsh undefine")),
			repeatUntilAccepted(migrateAll)}},
	{name: "advice-stamp", description: "`virsh migrate` after a cancelled migration, while the destination's agent is down",
		pool: sharedPool, shapes: []shape{{create: overlay.create + "; virsh autostart $vm --disable"}},
		steps: []step{
			runOn(source, "limit_link 2mbit; "+startMigration+"; await virsh -c qemu+tcp://h1/system domid $vm"),
			runOn(source, "headroom migrate $vm --cancel; "+restoreLink), expectOn(source),
			withoutAgent(destination,
				expectRefusal(virshMigrate), followAdvice(source, inBackticks("virsh metadata")), runOn(source, virshMigrate)),
			expectOn(destination)}},
	{name: "advice-balloon", description: "the guest has no period for memory statistics: the agent sets one itself",
		pool: sharedPool, shapes: []shape{overlay},
		steps: []step{awaitOutput("virsh dumpxml $vm", "<stats period="), repeatUntilAccepted(migrateAll)}},
	{name: "advice-return", description: "`undrain --return` in mode `advise`, for a shut-off VM with a local disk",
		pool: localPool, shapes: []shape{shutOff},
		steps: []step{runOn(source, drainAll), runOn(source, "headroom undrain --return || true"),
			followAdvice(destination, "headroom migrate [^`\n]*$vm[^`\n]*"), expectOn(source)}},
	{name: "advice-start", description: "managed save while `libvirt.migrate_uri` is set", pool: sharedPool, shapes: []shape{saved},
		settings: settings{"libvirt.migrate_uri": `"qemu+tcp://{host}/system"`},
		steps:    []step{expectRefusal(migrateAll), followStartAdvice}},
}

// shutDown keeps the output of the step before it.
func shutDown(ctx context.Context, p *play) error { return p.run(ctx, source, "virsh destroy $vm") }
