package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
	"headroom/tests/machines"
)

// step is a time in a migration, and the suffix of the figures of that time.
type step string

const (
	stepBefore step = "_before"
	stepPeak   step = "_peak"
	stepAfter  step = "_after"
)

// fallsUnderPressure has the figures whose peak is their lowest value.
var fallsUnderPressure = map[string]bool{"available": true, "merged": true, "swap": true, "agent_usable": true}

// readKernelMemory prints figures in MiB as JSON. Those of a guest that does not run on the host are absent.
const readKernelMemory = `cd /run/libvirt/qemu; read guest < ` + guestName + `.pid; read other < ` + neighbourName + `.pid
	awk -v guest=/proc/$guest/status -v other=/proc/$other/status '
	function show(name, file, key) { while ((getline < file) > 0) if ($1 == key) printf "\"%s\": %d, ", name, $2 / 1024; close(file) }
	BEGIN { printf "{"
		show("rss", guest, "VmRSS:"); show("swap", guest, "VmSwap:"); show("neighbour_swap", other, "VmSwap:")
		show("available", "/proc/meminfo", "MemAvailable:")
		getline < "/sys/kernel/mm/ksm/pages_sharing"; printf "\"merged\": %d}", $1 / 256 }'`

// memoryRecord collects what the kernel and the agent of one host say about its memory.
type memoryRecord struct {
	host    *machines.Machine
	mu      sync.Mutex
	figures map[string]float64
}

func newMemoryRecord(host *machines.Machine) *memoryRecord {
	return &memoryRecord{host: host, figures: map[string]float64{}}
}

// addReading keeps the worst reading of a step.
func (r *memoryRecord) addReading(at step, figure string, value float64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	name := figure + string(at)
	worst, isKnown := r.figures[name]
	if !isKnown || (value < worst) == fallsUnderPressure[figure] {
		r.figures[name] = value
	}
}

func (r *memoryRecord) readKernel(ctx context.Context, at step) error {
	out, err := r.host.Run(ctx, readKernelMemory)
	if err != nil {
		return err
	}

	var readings map[string]float64
	if err := json.Unmarshal([]byte(out), &readings); err != nil {
		return fmt.Errorf("memory of %s: %w", r.host.Name(), err)
	}
	for figure, value := range readings {
		r.addReading(at, figure, value)
	}
	return nil
}

func (r *memoryRecord) readAgent(ctx context.Context, at step) error {
	vms, err := r.host.VMs(ctx)
	if err != nil {
		return err
	}
	for _, vm := range vms {
		r.addVM(at, vm)
	}

	status, err := r.host.Status(ctx)
	if err == nil && status.Host.MemoryUse != nil {
		r.addReading(at, "agent_usable", status.Host.MemoryUse.UsableMiB)
		r.addReading(at, "agent_allocated", status.Host.MemoryUse.AllocatedMiB)
	}
	return err
}

func (r *memoryRecord) addVM(at step, vm api.VM) {
	if vm.Name == guestName && vm.RSSMiB != nil {
		r.addReading(at, "agent_rss", *vm.RSSMiB)
	}
}

func readSettledMemory(ctx context.Context, at step, records ...*memoryRecord) error {
	select {
	case <-time.After(memorySettles):
	case <-ctx.Done():
		return ctx.Err()
	}

	var readers errgroup.Group
	for _, r := range records {
		readers.Go(func() error { return errors.Join(r.readKernel(ctx, at), r.readAgent(ctx, at)) })
	}
	return readers.Wait()
}

// watchMemory records the peaks while migrate runs.
func watchMemory(ctx context.Context, migrate func() error, records ...*memoryRecord) error {
	done := make(chan struct{})
	repeat := func(read func(context.Context, step) error, pause time.Duration) error {
		for {
			if err := read(ctx, stepPeak); err != nil {
				return err
			}
			select {
			case <-done:
				return read(ctx, stepPeak)
			case <-time.After(pause):
			}
		}
	}

	var readers errgroup.Group
	for _, r := range records {
		readers.Go(func() error { return repeat(r.readKernel, 2*time.Second) })
		readers.Go(func() error { return repeat(r.readAgent, 30*time.Second) })
	}

	err := migrate()
	close(done)
	return errors.Join(err, readers.Wait())
}
