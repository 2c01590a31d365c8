package scheduler

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"headroom/agent/maintenance"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/internal/guestspec"
	"headroom/planner"
)

// lookupGuest returns the current state of a guest. It reports false if the guest cannot migrate by its method any more.
func (m *Migrator) lookupGuest(ctx context.Context, vm *planner.VM) (platform.Domain, bool, error) {
	if vm.Method != planner.MethodOffline {
		dom, ok, err := m.opts.Driver.Lookup(ctx, string(vm.ID))
		return dom, ok && dom.IsContainer() == vm.IsContainer(), err
	}

	guests, err := m.opts.Driver.ListOffline(ctx, string(vm.ID))
	for _, guest := range guests {
		if guest.ID == string(vm.ID) {
			return guest, true, err
		}
	}

	return platform.Domain{}, false, err
}

// recheckGuest returns an error if a guest that has just been read again must not migrate as it was decided.
func (m *Migrator) recheckGuest(
	asked *planner.VM,
	dom *platform.Domain,
	to []planner.HostID,
	cause planner.Cause,
	operator string,
) error {
	if operator != "" {
		cause = planner.CauseManual
	}

	current := m.opts.Describer.DescribeCurrent(dom)
	current.Home = asked.Home
	current.AllowReturn(to)
	if err := checkStart(asked, &current, cause); err != nil {
		return err
	}

	return checkSameNeeds(asked, current)
}

// checkStart asks the gate a last time. current is the guest as it has just been read, and asked has the operator's consent.
// What would stop an operator stops every start, so that no advice is carried out that the platform forbids.
func checkStart(asked, current *planner.VM, cause planner.Cause) error {
	request := blocker.Request{Cause: cause.ForBlockers() | blocker.Manual, WithDisks: asked.MovesDisks}
	blockers := current.Blockers.Filter(request).WithoutBrief()
	if !asked.Blockers.Has(blocker.Container) {
		blockers = blockers.Without(blocker.Container)
	}

	if len(blockers) > 0 && len(blockers.KeepLasting()) == 0 {
		return fmt.Errorf("%s %w: %s", asked.Name, maintenance.ErrBusy, blockers.FormatFirst())
	}

	return blockers.ToError(asked.Name)
}

// checkSameNeeds returns an error if the VM needs something else of a destination than the hosts were asked about.
// Somebody may have attached a disk a moment ago.
func checkSameNeeds(asked *planner.VM, now planner.VM) error {
	if asked.IsContainer() {
		now.Memory = asked.Memory // it is measured, not configured
	}

	before := *asked
	before.Disks = withoutGrowth(before.Disks)
	now.Disks = withoutGrowth(now.Disks)

	hasSameDevices := before.Memory == now.Memory && reflect.DeepEqual(before.Requirements, now.Requirements)
	hasSameRules := reflect.DeepEqual(before.Policy, now.Policy) && reflect.DeepEqual(before.Backup, now.Backup)
	if !hasSameDevices || !hasSameRules {
		return fmt.Errorf("the devices or rules of %s %w", asked.Name, maintenance.ErrChanged)
	}

	return nil
}

// withoutGrowth returns the disks without what changes while the VM runs, or when the kernel writes a new file out.
func withoutGrowth(disks []planner.Disk) []planner.Disk {
	out := slices.Clone(disks)
	for i := range out {
		if image := out[i].Image; image != nil {
			out[i].Image = &guestspec.Image{Format: image.Format, Size: image.Size}
		}

		if file := out[i].File; file != nil {
			out[i].File = new(*file)
			out[i].File.Data = 0
		}
	}

	return out
}
