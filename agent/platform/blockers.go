package platform

import "headroom/internal/blocker"

// ListBlockers returns what keeps the guest on its host, as far as its driver knows. It includes what a program
// has only written to fields such as Job.
func (d *Domain) ListBlockers() blocker.List {
	fields := blocker.Released{LocalDisks: d.LocalDisks, Busy: d.Job, AdviseOnly: d.AdviseOnly, Held: d.Held, FailoverBlocker: d.FailoverBlocker}
	if !d.Migratable {
		fields.Unmovable, fields.CanFailOver = d.MigrationBlocker, d.CanFailOver
	}
	return d.Blockers.Reconcile(fields)
}

// SetBlockers replaces the list, and the fields that are derived from it.
func (d *Domain) SetBlockers(list blocker.List) {
	fields := list.ToReleased()

	d.Blockers = list
	if fields.Unmovable != "" || d.MigrationBlocker != "" { // a domain that was never inspected is not migratable
		d.Migratable, d.MigrationBlocker, d.CanFailOver = fields.Unmovable == "", fields.Unmovable, fields.CanFailOver
	}
	d.LocalDisks, d.FailoverBlocker = fields.LocalDisks, fields.FailoverBlocker
	d.Job, d.Held, d.AdviseOnly = fields.Busy, fields.Held, fields.AdviseOnly
}

// AddBlocker adds a reason why the guest stays, unless its text is empty.
func (d *Domain) AddBlocker(b blocker.Blocker) {
	if b.Text != "" {
		d.SetBlockers(d.ListBlockers().Add(b))
	}
}

// ReplaceBlockers is AddBlocker, but removes those with the same code.
func (d *Domain) ReplaceBlockers(b blocker.Blocker) {
	d.SetBlockers(d.ListBlockers().Without(b.Code).Add(b))
}

// Block keeps the VM from being moved, and from being restarted on another host. The first reason is shown.
func (d *Domain) Block(why string) { d.AddBlocker(blocker.New(blocker.TiedToHost, why)) }

// BlockMigration is Block for a VM that could still be restarted on another host. A reason of Block is shown instead.
func (d *Domain) BlockMigration(why string) { d.AddBlocker(blocker.New(blocker.CannotMigrate, why)) }
