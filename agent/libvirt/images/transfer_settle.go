package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/internal/fileio"
	"headroom/internal/shell"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// maxDefineTries is how often libvirt may reject a bundle before an operator gets it.
const maxDefineTries = 60

// SettleAll defines or drops the bundles whose migrations have been decided. What fails is left for the next call.
// It reports whether it has settled any.
func (s *Transfers) SettleAll(ctx context.Context) (hasSettled bool) {
	s.forgetArrivals(ctx)
	for _, vm := range s.bundles.listVMs() {
		err := s.settle(ctx, vm)
		hasSettled = hasSettled || err == nil
		if err != nil && !errors.Is(err, migration.ErrUnderWay) && ctx.Err() == nil {
			s.opts.Logger.Warn("the definition or the snapshots of a VM are still in the journal; it is tried again", "vm", vm, "err", err)
		}
	}
	return hasSettled
}

// IsPending reports whether definitions of a VM are in the journal.
func (s *Transfers) IsPending(vm planner.VMID) bool {
	_, ok := s.bundles.find(vm)
	return ok
}

// settle does not wait for a transfer of the VM.
func (s *Transfers) settle(ctx context.Context, vm planner.VMID) error {
	patience, cancel := context.WithTimeoutCause(ctx, 10*time.Millisecond, migration.ErrUnderWay)
	defer cancel()
	unlock, err := s.vmLocks.Lock(patience, string(vm))
	if err != nil {
		return err
	}
	defer unlock()
	return s.settleLocked(ctx, vm)
}

func (s *Transfers) settleLocked(ctx context.Context, vm planner.VMID) error {
	b, ok := s.bundles.find(vm)
	if !ok {
		return nil
	}
	settle := s.settleOutgoing
	if b.isIncoming() {
		settle = s.settleIncoming
	}
	if err := settle(ctx, &b); err != nil {
		return err
	}
	return s.bundles.remove(vm)
}

func (s *Transfers) settleOutgoing(ctx context.Context, b *bundle) error {
	record, err := s.opts.Migrations.FindDeparture(ctx, b.VM)
	switch {
	case err != nil:
		return err
	case record.Attempt != b.Attempt:
		return s.rescue(b, errors.New("the record of its migration is gone"))
	case record.State == negotiate.SourceAborted:
		return s.install(ctx, b)
	case !record.Closed:
		return migration.ErrUnderWay
	case record.Unconfirmed:
		return s.rescue(b, errors.New("the destination has not confirmed that it has the VM"))
	}
	return nil
}

func (s *Transfers) settleIncoming(ctx context.Context, b *bundle) error {
	record, err := s.opts.Migrations.FindLease(ctx, b.VM)
	if err != nil {
		return err
	}
	isCurrent := record.Lease == b.Lease
	switch {
	case isCurrent && record.State == negotiate.DestOwned:
		return s.install(ctx, b)
	case isCurrent && record.State != negotiate.DestReleased:
		return migration.ErrUnderWay
	}
	// A copy that has died after the commit leaves its definition, from which an operator starts it.
	dom, isDefined, err := s.opts.Host.LookupState(ctx, string(b.VM))
	if err != nil {
		return err
	}
	if isDefined && dom.Metadata.Attempt == uint64(b.Attempt) && !(isCurrent && record.Aborted) {
		return s.install(ctx, b)
	}
	return s.deleteStateFiles(ctx, b)
}

// deleteStateFiles removes what was written for a VM that does not come.
func (s *Transfers) deleteStateFiles(ctx context.Context, b *bundle) error {
	_, isDefined, err := s.opts.Host.LookupState(ctx, string(b.VM))
	if err != nil || isDefined {
		return err
	}
	for _, path := range b.Written {
		if err := s.opts.Host.DeleteStateFile(ctx, path); err != nil && !errors.Is(err, hypervisor.ErrForeignState) {
			return err
		}
	}
	return nil
}

// install gives a bundle to libvirt on the host that has the VM.
func (s *Transfers) install(ctx context.Context, b *bundle) error {
	dom, isDefined, err := s.opts.Host.LookupState(ctx, string(b.VM))
	if err != nil {
		return err
	}
	switch {
	case b.Definition != "" && !b.isIncoming() && (!dom.Persistent || dom.Metadata.Lease == string(b.Lease)):
		err = s.restoreDefinition(ctx, b)
	case !isDefined && len(b.Snapshots) > 0:
		return s.rescue(b, platform.ErrNoSuchDomain)
	}
	if err == nil && len(b.Snapshots) > 0 {
		err = s.opts.Host.DefineSnapshots(ctx, string(b.VM), b.Snapshots)
	}
	if err != nil && s.bundles.countFailure(b.VM) >= maxDefineTries {
		return s.rescue(b, err)
	}
	return err
}

// restoreDefinition defines a VM that stays on its source after all, without the token of the migration.
func (s *Transfers) restoreDefinition(ctx context.Context, b *bundle) error {
	dom, err := hypervisor.ParseIncoming(b.Definition)
	if err != nil {
		return err
	}
	if err := s.opts.Host.DefineDomain(ctx, b.Definition); err != nil {
		return err
	}
	dom.Metadata.Lease, dom.Metadata.To = "", ""
	return s.opts.Host.SetMetadata(ctx, dom.ID, dom.Metadata)
}

// rescue writes the definitions of a bundle to files, and tells the operator.
func (s *Transfers) rescue(b *bundle, cause error) error {
	dir := filepath.Join(s.opts.RescueDir, fmt.Sprintf("%s-%d", url.PathEscape(b.Name), b.Attempt))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	files := map[string]string{}
	if b.Definition != "" {
		files["domain.xml"] = b.Definition
	}
	for i, snapshot := range b.Snapshots {
		files[fmt.Sprintf("snapshot-%03d.xml", i+1)] = snapshot.Definition
	}
	for name, text := range files {
		if err := fileio.WriteFile(filepath.Join(dir, name), []byte(text), fileio.WriteOptions{Mode: 0o600}); err != nil {
			return err
		}
	}
	text := fmt.Sprintf("the definition or the snapshots of %s were not restored after its migration: %v. They are in %s. "+
		"If no other host has the VM, restore them in order with `virsh define` and `virsh snapshot-create --redefine`", b.Name, cause, dir)
	s.opts.Logger.Error("a migration needs an operator", "vm", b.Name, "alarm", text)
	s.opts.Alarm(string(b.VM), text)
	return nil
}

// FindStaged is that of mover.Staging.
func (s *Transfers) FindStaged(id string) (platform.Domain, bool) {
	b, ok := s.bundles.find(planner.VMID(id))
	token := platform.Metadata{Attempt: uint64(b.Attempt), Lease: string(b.Lease), From: string(b.From)}
	return platform.Domain{ID: id, Name: b.Name, Metadata: token}, ok && b.IsComplete && b.Definition != ""
}

// DefineStaged is that of mover.Staging. The bundle stays until it is settled.
func (s *Transfers) DefineStaged(ctx context.Context, id string) error {
	return s.useStaged(ctx, id, func(b *bundle) error {
		if _, isDefined, err := s.opts.Host.LookupState(ctx, id); err != nil || isDefined {
			return cmp.Or(err, fmt.Errorf("a VM with its UUID was defined here in the meantime: run `%s`", shell.FormatUndefine(id)))
		}
		return s.opts.Host.DefineDomain(ctx, b.Definition)
	})
}

// DiscardStaged is that of mover.Staging.
func (s *Transfers) DiscardStaged(ctx context.Context, id string) error {
	return s.useStaged(ctx, id, func(b *bundle) error {
		if err := s.deleteStateFiles(ctx, b); err != nil {
			return err
		}
		return s.bundles.remove(b.VM)
	})
}

func (s *Transfers) useStaged(ctx context.Context, id string, use func(*bundle) error) error {
	unlock, err := s.vmLocks.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	b, ok := s.bundles.find(planner.VMID(id))
	if !ok || !b.IsComplete {
		return nil // the caller looks again
	}
	return use(&b)
}
