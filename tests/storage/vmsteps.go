package storage

import (
	"context"
	"fmt"
	"slices"
)

func (p *play) create(ctx context.Context, step Step) error {
	h := p.hosts[step.hops]
	value := step.stamp()
	if step.layout == overlay {
		isCommonBase := func(c lastCopy) bool { return c.host == h && c.path == poolDir+"/base.qcow2" }
		if slices.ContainsFunc(p.lastCopies, isCommonBase) { // it has been replaced
			return errInapplicable
		}
		value = baseStamp
	}
	p.vms = append(p.vms, &vm{name: step.vm, content: filledWith(value), isRunning: true, disk: file{host: h}})
	return h.run(ctx, "create_%s %s %d", step.layout, step.vm, value)
}

// clone turns a VM into a template, and starts a linked clone of it.
func (p *play) clone(ctx context.Context, step Step) error {
	template := p.findVM(step.template)
	if template == nil {
		return errInapplicable
	}
	if err := template.setPower(ctx, false); err != nil {
		return err
	}
	layers, err := template.disk.listLayers(ctx)
	if err != nil {
		return err
	}
	template.isTemplate = true
	p.vms = append(p.vms, &vm{name: step.vm, content: template.content, isRunning: true, disk: file{host: template.host()}})
	return template.host().run(ctx, "create_clone %s %s %s", step.vm, layers[0].Path, layers[0].Format)
}

func (v *vm) guest() guest { return v.host().guest(v.name) }

// write starts the VM if necessary.
func (v *vm) write(ctx context.Context, step Step) error {
	if err := v.setPower(ctx, true); err != nil {
		return err
	}
	v.content[step.block] = step.stamp()
	return v.guest().write(step.block, step.stamp())
}

func (v *vm) canTogglePower() bool { return !v.isTemplate && !v.isLost && v.replaced == nil }

func (v *vm) setPower(ctx context.Context, isOn bool) error {
	if v.isRunning == isOn {
		return nil
	}
	if !v.canTogglePower() {
		return errInapplicable
	}
	v.isRunning = isOn
	if isOn {
		return wrongContent.wrap(v.host().run(ctx, "virsh start %s", v.name))
	}
	v.guest().powerOff()
	return retry(ctx, queryInterval, func() error { return v.host().run(ctx, "virsh domstate %s | grep 'shut off'", v.name) })
}

// takeSnapshot shuts the VM down for an internal snapshot.
func (v *vm) takeSnapshot(ctx context.Context, step Step) error {
	if !v.canTogglePower() {
		return errInapplicable
	}
	taken := snapshot{name: fmt.Sprint("snap", step.Number), isInternal: step.action == snapshotInternal, content: v.content}
	options := "--disk-only"
	if taken.isInternal {
		layers, err := v.disk.listLayers(ctx)
		if err != nil {
			return err
		}
		if layers[0].Format == "raw" {
			return errInapplicable
		}
		if err := v.setPower(ctx, false); err != nil {
			return err
		}
		options = ""
	}
	v.snapshots = append(v.snapshots, taken)
	return v.host().run(ctx, "virsh snapshot-create-as %s %s %s", v.name, taken.name, options)
}
