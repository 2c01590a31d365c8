package simulated

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
)

// DefineVM adds a VM that is shut off.
func (w *World) DefineVM(host string, d platform.Domain) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.advanceTime()
	h, ok := w.hosts[host]
	if !ok {
		return fmt.Errorf("define VM %s: %w: %s", d.Name, errNoHost, host)
	}
	d.State, d.PID, d.Persistent = platform.ShutOff, 0, true
	return h.defineVM(&vm{dom: d, demand: func(time.Duration) float64 { return 0 }, start: w.at})
}

func (h *host) defineVM(v *vm) error {
	if h.findVM(v.dom.ID) != nil {
		return fmt.Errorf("%s has a VM %s already", h.name, v.dom.ID)
	}
	h.addVM(v)
	h.emitEvent(platform.EventDefined, v.dom)
	return nil
}

// Definers are the hosts on which a VM that is shut off could be started.
func (w *World) Definers(id string) (hosts []string) {
	w.forEachVM(id, func(h *host, _ *vm) { hosts = append(hosts, h.name) })
	return hosts
}

// MigrateOffline stages a VM that is shut off at the host of r.DestURI, and then undefines it here.
func (d *Driver) MigrateOffline(ctx context.Context, r hypervisor.MigrateRequest) (hypervisor.MigrateResult, error) {
	var m *migration
	err := d.updateVM(r.ID, func(src *host, v *vm) error {
		dst := d.w.hosts[strings.TrimPrefix(r.DestURI, uriScheme)]
		switch {
		case dst == nil || dst.down:
			return fmt.Errorf("%s does not answer (simulated)", r.DestURI)
		case v.migration != nil || dst.findStaged(r.ID) != nil:
			return hypervisor.ErrJobActive
		case v.dom.State != platform.ShutOff:
			return fmt.Errorf("the VM is %s", v.dom.State)
		}
		m = d.w.startMigration(src, dst, v, r)
		m.copy.dom.Incoming = true
		dst.staged = append(dst.staged, m.copy)
		dst.emitEvent(platform.EventOther, v.dom)
		return nil
	})
	if err != nil {
		return hypervisor.MigrateResult{}, err
	}
	return d.awaitMigration(ctx, m)
}

func (m *migration) isOffline() bool { return m.vm.dom.State == platform.ShutOff }

// finishOffline ends an offline migration whose disks are across; w.mu is held.
func (w *World) finishOffline(m *migration) {
	m.copy.dom.Incoming = m.fail == FailCopy
	if m.fail == FailCopy || m.fail == FailFinish {
		w.failMigration(m, errors.New(string(m.fail)+" (simulated)"))
		return
	}
	m.dst.emitEvent(platform.EventOther, m.vm.dom)
	m.src.removeVM(m.vm.dom.ID)
	m.src.emitEvent(platform.EventUndefined, m.vm.dom)
	m.result = hypervisor.MigrateResult{CopyTime: w.at.Sub(m.begun), Bytes: uint64(m.sent)}
	w.endMigration(m, nil)
}

func (h *host) findStaged(id string) *vm {
	if i := slices.IndexFunc(h.staged, func(v *vm) bool { return v.dom.ID == id }); i >= 0 {
		return h.staged[i]
	}
	return nil
}

func (h *host) removeStaged(id string) {
	h.staged = slices.DeleteFunc(h.staged, func(v *vm) bool { return v.dom.ID == id })
}

// FindStaged is that of mover.Staging.
func (d *Driver) FindStaged(id string) (platform.Domain, bool) {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	d.w.advanceTime()
	if v := d.w.hosts[d.host].findStaged(id); v != nil {
		return v.copyDomain(), true
	}
	return platform.Domain{}, false
}

// DefineStaged is that of mover.Staging.
func (d *Driver) DefineStaged(_ context.Context, id string) error {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	h, err := d.currentHost()
	if err != nil {
		return err
	}
	v := h.findStaged(id)
	if v == nil || v.dom.Incoming {
		return fmt.Errorf("%w: %s is not staged on %s", platform.ErrNoSuchDomain, id, d.host)
	}
	if err := h.defineVM(v); err != nil {
		return err
	}
	h.removeStaged(id)
	return nil
}

// DiscardStaged is that of mover.Staging.
func (d *Driver) DiscardStaged(_ context.Context, id string) error {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	h, err := d.currentHost()
	if err != nil {
		return err
	}
	for _, m := range slices.Clone(d.w.migrations) {
		if m.copy == h.findStaged(id) {
			d.w.failMigration(m, errors.New("the destination has discarded the VM (simulated)"))
		}
	}
	h.removeStaged(id)
	return nil
}
