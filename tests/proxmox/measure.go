package proxmox

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"headroom/agent/api"
)

// Calls is how an agent with many guests asks its node.
type Calls struct {
	// Ready is the time from the start of the agents until each guest may move.
	Ready time.Duration
	// AtStart, InCalm and WithMigration are the most calls in any minute.
	AtStart, InCalm, WithMigration int
}

// CountCalls starts an agent with many guests. After its first minute it lets it run in calm for some time, and then move a guest.
func (c *Cluster) CountCalls(ctx context.Context, guests int, calm time.Duration) (out Calls, err error) {
	err = errors.Join(c.Reset(), c.Agents.Configure("advise", settings), c.addGuest(web, "web", underHA))
	for i := 1; i < guests && err == nil; i++ {
		err = c.addGuest(web+i, fmt.Sprint("vm", i), func(g *guest) { g.isFrozen, g.meanCPU = true, 0.001 })
	}
	begun := time.Now()
	if err = cmp.Or(err, c.Agents.Start(ctx)); err != nil {
		return out, err
	}
	err = retryCheck(ctx, 5*time.Minute, func() error {
		time.Sleep(time.Second)
		vms, err := c.Agents.Nodes[0].Client.VMs(ctx)
		if err != nil || len(vms) < guests || slices.ContainsFunc(vms, func(vm api.VM) bool { return vm.Busy != "" }) {
			return errors.Join(errors.New("not all guests may move"), err)
		}
		return expectOutput("h0", fmt.Sprint("doctor vm", guests-1), "may move; 2 of 2")(ctx, c)
	})
	if out.Ready = time.Since(begun); err != nil {
		return out, err
	}
	time.Sleep(time.Minute) // the pasts are imported
	out.AtStart = c.takeBusiestMinute("h0")
	time.Sleep(calm)
	out.InCalm = c.takeBusiestMinute("h0")
	err = migrations(ctx, c)
	out.WithMigration = c.takeBusiestMinute("h0")
	return out, err
}

// takeBusiestMinute returns the most calls to a node in any minute, and forgets all calls.
func (c *Cluster) takeBusiestMinute(node string) (most int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	calls := slices.DeleteFunc(c.calls, func(x call) bool { return x.node != node })
	for first, last := 0, 0; last < len(calls); last++ {
		for calls[last].at.Sub(calls[first].at) >= time.Minute {
			first++
		}
		most = max(most, last-first+1)
	}
	c.calls = nil
	return most
}

// Copy is one move's copy of memory: as the agent predicted it, and as QEMU timed it.
type Copy struct {
	MemoryMiB       int
	Predicted, Took time.Duration
}

// TimeCopies moves idle guests of some sizes, one after the other. The agents are told the speed of the VMs' network, in
// bytes/s. That for migrations is slower by a factor, and nothing but the moves tells them so.
func (c *Cluster) TimeCopies(ctx context.Context, sizesMiB []int, told, slower float64) (out []Copy, err error) {
	own := maps.Clone(settings)
	own["planner.bandwidth_bytes_per_s"] = fmt.Sprintf("%.0f", told)
	err = errors.Join(c.Reset(), c.Agents.Configure("advise", own), os.WriteFile(c.fillingOf(), bytes.Repeat([]byte{0xa5}, slices.Max(sizesMiB)<<20), 0o600))
	c.change(func() { c.linkSpeed = told / slower })
	for i := 0; i < len(sizesMiB) && err == nil; i++ {
		err = c.addGuest(web+i, fmt.Sprint("vm", i), func(g *guest) { g.isFrozen, g.memoryMiB = true, sizesMiB[i] })
	}
	if err = cmp.Or(err, c.Agents.Start(ctx), c.awaitReady(ctx)); err != nil {
		return nil, err
	}
	for i, size := range sizesMiB {
		name := fmt.Sprint("vm", i)
		time.Sleep(5 * time.Second) // the agent has sampled the guests, and learned from the last move
		if err := expectOutput("h0", "migrate "+name+" --wait", name+" runs on")(ctx, c); err != nil {
			return out, err
		}
		list, err := c.Agents.Nodes[0].Client.Migrations(ctx, api.Query{VM: name})
		if err != nil || len(list) != 1 || list[0].PredictedCopyS == nil {
			return out, errors.Join(fmt.Errorf("no prediction for %s: %+v", name, list), err)
		}
		c.change(func() {
			out = append(out, Copy{size, time.Duration(*list[0].PredictedCopyS * float64(time.Second)), c.tasks[len(c.tasks)-1].copied})
		})
	}
	return out, nil
}
