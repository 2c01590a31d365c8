package accepted

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/finding"
	"headroom/planner"
)

// Report is what the hosts of the cluster know about an operator's request.
type Report struct {
	// Findings are those of all guests.
	Findings []Finding
	// GuestID belongs to the guest that the request names. It is empty unless exactly one guest has that name.
	GuestID planner.VMID
}

// HasSeen reports whether this host has lately checked exactly the finding and the guest of a request.
func (f *Findings) HasSeen(request api.AcceptRequest) bool {
	seen := f.findSighting(finding.ID(request.Finding))
	return seen.ID != "" && seen.isOf(request.Guest)
}

// Accept stores an acceptance, bound to the UUID of the guest that the request names.
// If neither the report nor this host's own checks know that guest, the acceptance is bound to the name.
func (f *Findings) Accept(request api.AcceptRequest, report Report) (api.Acceptance, error) {
	if err := checkRequest(request); err != nil {
		return api.Acceptance{}, err
	}

	f.changing.Lock()
	defer f.changing.Unlock()

	records, err := f.newRecords(request, report)
	if err != nil {
		return api.Acceptance{}, err
	}

	count := len(f.Records())
	for i := range records {
		records[i].Host, records[i].Reason, records[i].At = f.host, request.Reason, time.Now().UTC()
		if _, exists := f.Records()[finding.ID(records[i].Finding)]; !exists {
			count++
		}
	}
	if count > MaxRecords {
		return api.Acceptance{}, fmt.Errorf("%w: %d findings are accepted: remove some with `headroom accept --remove`", api.ErrConflict, MaxRecords)
	}

	return records[0].Acceptance, f.stored.Commit(func(all map[finding.ID]Record) {
		for _, record := range records {
			delete(all, record.BaseID) // that acceptance would still cover every element
			all[finding.ID(record.Finding)] = record
		}
	})
}

func checkRequest(request api.AcceptRequest) error {
	switch {
	case !IsID(request.Finding):
		return fmt.Errorf("%w: %.80q is not the ID of a guest's finding: copy it from `headroom doctor GUEST`", api.ErrInvalid, request.Finding)
	case request.Guest == "" || cleanText(request.Guest) != request.Guest || cleanText(request.Reason) != request.Reason:
		return fmt.Errorf("%w: give a guest and a reason of one line and at most %d bytes each", api.ErrInvalid, maxText)
	}
	return nil
}

// listKnown returns the reported and the checked findings that have an ID, with or without their element.
func (f *Findings) listKnown(id finding.ID, report Report) []Finding {
	all := slices.Concat(report.Findings, f.listSightings())
	return slices.DeleteFunc(all, func(k Finding) bool { return k.ID != id && k.BaseID != id })
}

// newRecords returns what a request accepts. That is one record, unless it has an ID of release 0.8.0 for a finding
// that the guest has in several elements.
func (f *Findings) newRecords(request api.AcceptRequest, report Report) ([]Record, error) {
	id := finding.ID(request.Finding)
	existing, exists := f.Records()[id]

	known := f.listKnown(id, report)
	named := slices.DeleteFunc(slices.Clone(known), func(k Finding) bool { return !k.isOf(request.Guest) })

	switch {
	case len(named) > 0 && exists: // a repeated command does not change which elements are accepted
		found := named[0]
		found.ID = id
		return []Record{newRecord(found)}, nil
	case len(named) > 0:
		return newElementRecords(named)
	case len(known) > 0:
		return nil, newOtherGuestError(id, known[0].Guest)
	case exists && existing.namesGuest(request.Guest):
		return []Record{existing}, nil
	case exists:
		return nil, fmt.Errorf("%w: %s is accepted for %s: name that guest, or remove its acceptance first", api.ErrInvalid, id, existing.Guest)
	}

	unconfirmed := api.Acceptance{Guest: request.Guest, GuestID: string(report.GuestID), Finding: request.Finding}
	return []Record{{Acceptance: unconfirmed, NeedsName: report.GuestID == ""}}, nil
}

// newElementRecords returns a record for each element of a finding. Only if none is known does it cover them all.
func newElementRecords(found []Finding) (records []Record, err error) {
	for _, one := range found {
		record := newRecord(one)
		isRepeated := slices.ContainsFunc(records, func(r Record) bool { return r.Finding == record.Finding })

		switch {
		case record.BaseID == "" || isRepeated:
		case len(records) == maxReported:
			return nil, fmt.Errorf("%w: %s stands for more than %d findings: `headroom accept` lists the ID of each", api.ErrInvalid, one.BaseID, maxReported)
		default:
			records = append(records, record)
		}
	}

	if len(records) == 0 {
		return []Record{newRecord(found[0])}, nil
	}
	return records, nil
}

func newRecord(found Finding) Record {
	record := Record{Acceptance: api.Acceptance{
		Guest: found.Guest, GuestID: string(found.GuestID), Finding: string(found.ID), Description: found.Description,
	}}
	if found.BaseID != found.ID {
		record.BaseID = found.BaseID
	}
	return record
}

// Remove ends the acceptance of a finding, whichever of its two IDs it is stored with.
func (f *Findings) Remove(request api.AcceptRequest, report Report) (api.Acceptance, error) {
	f.changing.Lock()
	defer f.changing.Unlock()

	id := finding.ID(request.Finding)
	known := f.listKnown(id, report)

	var removed []Record
	err := fmt.Errorf("accepted finding %.80q: %w; `headroom accept` lists them", id, api.ErrNotFound)
	for storedID, record := range f.Records() {
		hasID := id != "" && (storedID == id || record.BaseID == id)
		coversGuest := slices.ContainsFunc(known, func(k Finding) bool { return k.isOf(request.Guest) && record.Covers(k) })

		switch {
		case hasID && record.namesGuest(request.Guest), coversGuest && (hasID || record.BaseID == ""):
			removed = append(removed, record)
		case hasID:
			err = newOtherGuestError(id, record.Guest)
		}
	}
	if len(removed) == 0 {
		return api.Acceptance{}, err
	}

	return removed[0].Acceptance, f.stored.Commit(func(all map[finding.ID]Record) {
		for _, record := range removed {
			delete(all, finding.ID(record.Finding))
		}
	})
}

func newOtherGuestError(id finding.ID, guest string) error {
	return fmt.Errorf("%w: %s is a finding of %s: name that guest", api.ErrInvalid, id, guest)
}
