package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"headroom/agent/history"
	"headroom/agent/vms"
	"headroom/mesh"
	"headroom/planner"
	"headroom/predict/longterm"
)

const maxModelBytes = 160 << 10

// SendKnowledge sends what is known of a VM to the host that it moves to, in the
// background: its models, and the history from which its next day is foreseen.
func (c *Cluster) SendKnowledge(to planner.HostID, vm planner.VMID, models []vms.Model) {
	c.background.Go(func() {
		var errs []error
		speed := c.describeSelf().CoreSpeed
		for _, m := range models {
			m.CoreSpeed = speed
			errs = append(errs, c.sendJSON(to, methodModel, m))
		}
		history, err := vms.ReadPast(c.opts.History, string(vm), time.Now())
		errs = append(errs, err)
		if len(history) > 0 && c.opts.OlderLoads != nil {
			history[0].OlderLoad = c.opts.OlderLoads.FindLoad(string(vm))
			history[0].Unmeasured, err = c.opts.OlderLoads.ListUnmeasured(context.Background(), string(vm))
			errs = append(errs, err)
		}
		for _, p := range history {
			p.CoreSpeed = speed
			errs = append(errs, c.sendJSON(to, methodHistory, p))
		}
		if err := errors.Join(errs...); err != nil {
			c.log.Info("a VM's forecast models were not sent completely; the destination will train new ones", "vm", vm, "err", err)
		}
	})
}

// OlderLoads keeps the CPU demand of VMs from before the history that is sent in full, and the gaps
// of that history in which nothing was measured.
type OlderLoads interface {
	// FindLoad returns nil if none is known.
	FindLoad(vm string) *longterm.Load
	ReceiveLoad(vm string, load *longterm.Load)
	ListUnmeasured(ctx context.Context, vm string) (longterm.Periods, error)
	ReceiveUnmeasured(vm string, periods []longterm.Period)
}

// ExpectKnowledge lets a host send what it knows of a VM that has come without a lease.
func (c *Cluster) ExpectKnowledge(from planner.HostID, vm planner.VMID) {
	c.needs.addLease(planner.Need{VM: vm, From: from}, time.Now())
}

func (c *Cluster) sendJSON(to planner.HostID, method string, message any) error {
	body, err := json.Marshal(message)
	if err == nil {
		_, err = c.call(context.Background(), to, method, body)
	}
	return err
}

// answerModel takes a model from the host that a VM comes from. The host must have a
// lease for the VM here.
func (c *Cluster) answerModel(_ context.Context, from mesh.HostID, body []byte) ([]byte, error) {
	var m vms.Model
	if err := json.Unmarshal(body, &m); err != nil {
		return nil, fmt.Errorf("decode model: %w", err)
	}
	if len(m.State) > maxModelBytes {
		return nil, fmt.Errorf("the model has %d bytes, and at most %d are accepted", len(m.State), maxModelBytes)
	}
	if !c.needs.hasLease(planner.VMID(m.VM), planner.HostID(from), time.Now()) {
		return nil, fmt.Errorf("this host has no lease of VM %s", m.VM)
	}
	sender := planner.Host{CoreSpeed: m.CoreSpeed}
	m.CoreRatio = sender.CoresPerCore(c.describeSelf().CoreSpeed)
	select {
	case c.opts.Models <- m:
		return nil, nil
	default:
		return nil, errors.New("too many models are waiting")
	}
}

// answerHistory takes what the host that a VM comes from kept of it. The host must have a
// lease for the VM here.
func (c *Cluster) answerHistory(_ context.Context, from mesh.HostID, body []byte) ([]byte, error) {
	var p vms.Past
	if err := json.Unmarshal(body, &p); err != nil {
		return nil, fmt.Errorf("decode history: %w", err)
	}
	if !c.needs.hasLease(planner.VMID(p.VM), planner.HostID(from), time.Now()) {
		return nil, fmt.Errorf("this host has no lease of VM %s", p.VM)
	}
	host, sender := c.describeSelf(), planner.Host{CoreSpeed: p.CoreSpeed}
	signal, points, err := p.PointsOnCores(sender.CoresPerCore(host.CoreSpeed), c.findVCPUs(&host, planner.VMID(p.VM), planner.HostID(from)))
	if err != nil {
		return nil, err
	}
	// The other host's clock may be ahead.
	now := time.Now()
	points = slices.DeleteFunc(points, func(point history.Point) bool { return point.At.After(now) })
	if err := c.opts.History.Import(history.Key{VM: p.VM, Signal: signal}, points); err != nil {
		return nil, err
	}
	if p.OlderLoad != nil && c.opts.OlderLoads != nil {
		c.opts.OlderLoads.ReceiveLoad(p.VM, p.OlderLoad.Scale(sender.CoresPerCore(host.CoreSpeed)))
	}
	if c.opts.OlderLoads != nil {
		c.opts.OlderLoads.ReceiveUnmeasured(p.VM, p.Unmeasured)
	}
	if c.opts.Relearn != nil { // the VM may be here already
		c.opts.Relearn(p.VM)
	}
	return nil, nil
}

// describeSelf does without Options.Host, which a Cluster that only exchanges history need not have.
func (c *Cluster) describeSelf() planner.Host {
	if c.opts.Host == nil {
		return planner.Host{}
	}
	return c.opts.Host()
}

// findVCPUs returns those of a VM that has arrived or is about to; 0: they are not known.
func (c *Cluster) findVCPUs(host *planner.Host, vm planner.VMID, from planner.HostID) int {
	if i := slices.IndexFunc(host.VMs, func(own planner.VM) bool { return own.ID == vm }); i >= 0 {
		return host.VMs[i].VCPUs
	}
	need, _ := c.needs.findProbe(vm, from, time.Now()) // an old one will do
	return need.VCPUs
}
