package drain

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"headroom/tests/lab/faults"
)

// moment starts a migration, and returns at a certain point of it.
type moment struct {
	name, description string
	shape             shape
	reach             step
}

var moments = []moment{
	{"base", "while a base image is sent", shape{
		create: "cp $work/cloud.qcow2 $dir/$vm-base.qcow2; echo $vm >>$dir/$vm-base.qcow2; " +
			"create_overlay $vm-base; create_seed; create_on_volume" + withSeed}, reachCopy},
	{"overlay", "while QEMU mirrors an overlay", shape{
		create: "qemu-img create -f qcow2 $dir/$vm-base.qcow2 256M; copy_image; " +
			"qemu-img rebase -u -F qcow2 -b $dir/$vm-base.qcow2 $dir/$vm.qcow2; create_on_file"}, reachCopy},
	{"snapshot", "while the lower layer of a snapshot is sent", external, reachCopy},
	{"offline", "while the files of a shut-off VM are sent", shutOff, reachCopy},
	{"switchover", "when the source has undefined a running VM with a snapshot", external, reachHandover},
	{"off", "when the source has undefined a shut-off VM with a snapshot", shape{create: external.create + "; virsh destroy $vm"}, reachHandover},
	{"tpm", "when the source has undefined a shut-off VM with a TPM", windowsOff, reachHandover},
}

// listKills returns a case for each moment and each agent.
func listKills() []scenario {
	var list []scenario
	for _, m := range moments {
		for _, victim := range bothHosts {
			list = append(list, scenario{
				name: fmt.Sprintf("kill-%s-%s", m.name, victim), description: m.description,
				pool: localPool, shapes: []shape{m.shape},
				steps: []step{m.reach, killAgent(victim), checkStates, finishMigration},
			})
		}
	}
	return list
}

const startMigration = "headroom migrate $vm h1 --with-disks --offline"

// reachCopy returns when 8 MiB have crossed a link on which the whole disk takes seven seconds.
var reachCopy = runOn(source, `limit_link 100mbit
	sent=/sys/class/net/eth0/statistics/tx_bytes; before=$(<$sent)
	`+startMigration+`
	until (($(<$sent) > before + (8 << 20))); do sleep 0.05; done`)

// reachHandover returns as soon as the source has lost the VM's definition.
func reachHandover(ctx context.Context, p *play) error {
	if err := p.run(ctx, source, startMigration); err != nil {
		return err
	}
	definition := p.site.lab.Host(int(source)).OutsidePath("/etc/libvirt/qemu/" + p.name + ".xml")
	isUndefined := func() bool {
		_, err := os.Stat(definition)
		return err != nil
	}
	if !faults.PollUntil(ctx, time.Millisecond, stepLimit, isUndefined) {
		return errors.New("the source keeps the VM")
	}
	return nil
}

// killAgent sends SIGKILL to an agent, starts it again, and waits for the end of the migration.
func killAgent(victim host) step {
	return func(ctx context.Context, p *play) error {
		node := p.site.cluster.Nodes[victim]
		if err := errors.Join(node.Kill(), p.run(ctx, source, restoreLink), node.Start(ctx)); err != nil {
			return err
		}
		return p.site.awaitIdle(ctx)
	}
}

// finishMigration repeats a migration that was aborted. What that one has left must not be in the way.
func finishMigration(ctx context.Context, p *play) error {
	if p.moved > 0 {
		p.addNote("the migration completed")
		return nil
	}
	p.addNote("intact on the source")
	if err := p.awaitMeasured(ctx, source); err != nil {
		return err
	}
	return migrate(ctx, p)
}
