package managed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/planner"
	"headroom/planner/negotiate"
)

const (
	journalPrefix = "managed/"
	recordVersion = 1
	// maxMigrations is how many moves of a day are kept of a VM.
	maxMigrations = 64
	day           = 24 * time.Hour
)

// record is the journal's entry for a VM. A manager has no place for it in the VM, so it stays on
// this host, and Moves travel in the requests. What it points to is never changed, only replaced.
type record struct {
	Version int       `json:"version"`
	Changed time.Time `json:"changed"`
	// Attempt is the number of the last migration in this host's lists. It only grows.
	Attempt planner.Attempt `json:"attempt"`
	// Migrations are the times of the VM's last moves, whoever made them, oldest first. The last one was From.
	Migrations []time.Time    `json:"moves,omitempty"`
	From       planner.HostID `json:"from,omitempty"`
	// SentAway is when this host has moved the VM away; zero once it is back.
	SentAway  time.Time `json:"sent_away,omitzero"`
	HeldUntil time.Time `json:"held_until,omitzero"`

	// PeakMiB is the memory with which a container has last arrived.
	PeakMiB float64 `json:"peak_mib,omitempty"`
	// ManagerID is the manager's ID of the container that has adopted this record's: see adoptFormerID.
	ManagerID string `json:"manager_id,omitempty"`

	// HasTerraformUser keeps platform.Terraform.HasUser, which the manager shows only on one host and for a time.
	HasTerraformUser bool `json:"terraform_user,omitempty"`
	// InheritedSigns keeps that field of platform.Terraform, for the same reason.
	InheritedSigns platform.SignsDigest `json:"inherited_signs,omitempty"`

	// CancelledBy is the operator who has cancelled the open Departure.
	CancelledBy string `json:"cancelled_by,omitempty"`
	// IsCancelDeferred says that its task is still to be stopped, as soon as that is safe.
	IsCancelDeferred bool `json:"cancel_deferred,omitempty"`

	Departure *departure `json:"departure,omitempty"` // nil: none is open
	Arrival   *arrival   `json:"arrival,omitempty"`
}

// addMigration notes that the VM has come from a host. earlier are its moves as that host knew them.
func (r *record) addMigration(from planner.HostID, earlier []time.Time, now time.Time) {
	migrations := slices.DeleteFunc(slices.Clone(earlier), func(at time.Time) bool { return at.After(now) || now.Sub(at) > day })
	slices.SortFunc(migrations, time.Time.Compare)
	r.Migrations, r.From = append(migrations[max(0, len(migrations)-maxMigrations+1):], now), from
}

// loadRecords fails if a record cannot be read, because it may be that of an order.
func loadRecords(j migration.Journal) (map[planner.VMID]record, error) {
	all := map[planner.VMID]record{}
	err := j.Each(func(key string, value []byte) error {
		vm, ok := strings.CutPrefix(key, journalPrefix)
		if !ok {
			return nil
		}
		var r record
		if err := json.Unmarshal(value, &r); err != nil {
			return fmt.Errorf("journal entry %s: %w: %w", key, negotiate.ErrRecord, err)
		}
		if r.Version != recordVersion {
			return fmt.Errorf("journal entry %s: %w: %d; run the version that wrote it", key, negotiate.ErrRecordVersion, r.Version)
		}
		all[planner.VMID(vm)] = r
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the migration journal: %w", err)
	}
	return all, nil
}

// saveRecord writes a record to the journal. It counts only if that works. The caller holds d.mu.
func (d *Driver) saveRecord(vm planner.VMID, r record) error {
	r.Version, r.Changed = recordVersion, time.Now()
	b, err := json.Marshal(r)
	if err == nil {
		err = d.agent.Journal.Put(journalPrefix+string(vm), b)
	}
	if err != nil {
		return fmt.Errorf("write the journal: %w; check the disk of the agent's data directory", err)
	}
	d.records[vm] = r
	d.publishSnapshot()
	return nil
}

// noteRecord is saveRecord for what has happened anyway. If the journal lacks it, the next agent
// finds it out again. The caller holds d.mu.
func (d *Driver) noteRecord(vm planner.VMID, r record) {
	if err := d.saveRecord(vm, r); err != nil {
		d.log.Warn("a step of a migration is not in the journal", "vm", vm, "err", err)
		d.records[vm] = r
		d.publishSnapshot()
	}
}

// rememberTerraform stores what the manager's log shows of a guest, or else adds what is stored. The caller holds d.mu.
func (d *Driver) rememberTerraform(dom *platform.Domain) {
	vm, found := planner.VMID(dom.ID), &dom.Terraform
	r := d.records[vm]

	found.HasUser = found.HasUser || r.HasTerraformUser
	found.InheritedSigns = cmp.Or(found.InheritedSigns, r.InheritedSigns)
	found.IsDenied = d.agent.Accepted.DeniesTerraform(dom)

	if found.HasUser != r.HasTerraformUser || found.InheritedSigns != r.InheritedSigns {
		r.HasTerraformUser, r.InheritedSigns = found.HasUser, found.InheritedSigns
		d.noteRecord(vm, r)
	}
}
