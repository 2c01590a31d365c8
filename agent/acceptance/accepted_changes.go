package acceptance

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/safety"
	"headroom/internal/finding"
	"headroom/internal/shell"
	"headroom/planner"
)

// changeReport is what the hosts of the cluster know about an operator's request.
type changeReport struct {
	// Findings are those of all guests.
	Findings []guestFinding
	// GuestID belongs to the guest that the request names. It is empty unless exactly one guest has that name.
	GuestID planner.VMID
	// Guests are those that the hosts have, with or without findings.
	Guests []presentGuest
}

// presentGuest is a guest as its host reports it.
type presentGuest struct {
	ID         planner.VMID
	Name, Host string
}

// findNamesake returns another guest with the name of a finding's guest. Any host can send a probe under any name.
func (r changeReport) findNamesake(found guestFinding) (presentGuest, bool) {
	i := slices.IndexFunc(r.Guests, func(g presentGuest) bool { return g.Name == found.Guest && g.ID != found.GuestID })
	if i < 0 {
		return presentGuest{}, false
	}
	return r.Guests[i], true
}

// checkName refuses a request by a name that also stands for a guest without this finding.
func (r changeReport) checkName(request api.AcceptRequest, found guestFinding) error {
	namesake, exists := r.findNamesake(found)
	if !exists || request.Guest == string(found.GuestID) {
		return nil
	}

	owner := "a guest that no host reports"
	if i := slices.IndexFunc(r.Guests, func(g presentGuest) bool { return g.ID == found.GuestID }); i >= 0 {
		owner = r.Guests[i].Name + " on " + r.Guests[i].Host
	}
	return fmt.Errorf("%w: %s is not a finding of %s on %s, but of %s; if you mean that one, run `headroom accept %s %[2]s`",
		api.ErrInvalid, request.Finding, namesake.Name, namesake.Host, owner, shell.Quote(cleanText(string(found.GuestID))))
}

// Accept stores an acceptance, bound to the UUID of the guest that the request names.
// If neither the report nor this host's own checks know that guest, the acceptance is bound to the name.
func (f *Findings) Accept(request api.AcceptRequest, report changeReport) (api.Acceptance, error) {
	if err := checkRequest(request); err != nil {
		return api.Acceptance{}, err
	}

	f.changing.Lock()
	defer f.changing.Unlock()

	records, err := f.newRecords(request, report)
	if err != nil {
		return api.Acceptance{}, err
	}

	records[0].NotTerraform = request.NotTerraform
	err = f.storeRecords(records, request.Reason)
	return records[0].Acceptance, err
}

// acceptAll stores an acceptance of each finding that lacks one, and returns the acceptances of all those findings.
func (f *Findings) acceptAll(found []guestFinding, reason string) ([]api.Acceptance, error) {
	if cleanText(reason) != reason {
		return nil, fmt.Errorf("%w: give a reason of one line and at most %d bytes", api.ErrInvalid, maxText)
	}

	f.changing.Lock()
	defer f.changing.Unlock()

	var missing []Record
	for _, one := range found {
		if _, isAccepted := f.Records().Find(one); !isAccepted {
			missing = append(missing, newRecord(one))
		}
	}
	if err := f.storeRecords(missing, reason); err != nil {
		return nil, err
	}

	all := []api.Acceptance{}
	for _, one := range found {
		record, _ := f.Records().Find(one)
		all = append(all, record.Acceptance)
	}
	return all, nil
}

// storeRecords completes new records, and stores all or none. The caller holds f.changing.
func (f *Findings) storeRecords(records []Record, reason string) error {
	count := len(f.Records())
	for i := range records {
		records[i].Host, records[i].Reason, records[i].At = f.host, reason, time.Now().UTC()
		if _, exists := f.Records()[finding.ID(records[i].Finding)]; !exists {
			count++
		}
	}
	if count > maxRecords {
		return fmt.Errorf("%w: a host stores at most %d acceptances: remove some with `headroom accept --remove`", api.ErrConflict, maxRecords)
	}

	return f.stored.Commit(func(all map[finding.ID]Record) {
		for _, record := range records {
			delete(all, record.BaseID) // that acceptance would still cover every element
			all[finding.ID(record.Finding)] = record
		}
	})
}

func checkRequest(request api.AcceptRequest) error {
	switch {
	case !isFindingID(request.Finding):
		return fmt.Errorf("%w: %.80q is not the ID of a guest's finding: copy it from `headroom doctor GUEST`", api.ErrInvalid, request.Finding)
	case request.Guest == "" || cleanText(request.Guest) != request.Guest || cleanText(request.Reason) != request.Reason:
		return fmt.Errorf("%w: give a guest and a reason of one line and at most %d bytes each", api.ErrInvalid, maxText)
	}
	return nil
}

// listKnown returns the reported and the checked findings that have an ID, with or without their element.
func (f *Findings) listKnown(id finding.ID, report changeReport) []guestFinding {
	all := slices.Concat(report.Findings, f.listSightings())
	return slices.DeleteFunc(all, func(k guestFinding) bool { return k.ID != id && k.BaseID != id })
}

// newRecords returns what a request accepts. That is one record, unless it has an ID of release 0.8.0 for a finding
// that the guest has in several elements.
func (f *Findings) newRecords(request api.AcceptRequest, report changeReport) ([]Record, error) {
	id := finding.ID(request.Finding)
	existing, exists := f.Records()[id]

	known := f.listKnown(id, report)
	named := slices.DeleteFunc(slices.Clone(known), func(k guestFinding) bool { return !k.isOf(request.Guest) })
	for i, found := range named {
		if err := report.checkName(request, found); err != nil {
			return nil, err
		}
		if _, isAmbiguous := report.findNamesake(found); isAmbiguous {
			named[i].Guest = request.Guest // the UUID, so that no list shows the acceptance as the namesake's
		}
	}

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
func newElementRecords(found []guestFinding) (records []Record, err error) {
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

func newRecord(found guestFinding) Record {
	record := Record{Acceptance: api.Acceptance{
		Guest: found.Guest, GuestID: string(found.GuestID), Finding: string(found.ID), Description: found.Description,
	}}
	record.IsForAllGuests = found.IsForAllGuests && found.BaseID != found.ID
	if found.BaseID != found.ID {
		record.BaseID = found.BaseID
	}
	return record
}

// Remove ends the acceptance of a finding, whichever of its two IDs it is stored with.
func (f *Findings) Remove(request api.AcceptRequest, report changeReport) (api.Acceptance, error) {
	f.changing.Lock()
	defer f.changing.Unlock()

	id := finding.ID(request.Finding)
	known := f.listKnown(id, report)

	var removed []Record
	err := fmt.Errorf("accepted finding %.80q: %w; `headroom accept` lists them", id, api.ErrNotFound)
	for storedID, record := range f.Records() {
		hasID := id != "" && (storedID == id || record.BaseID == id)
		coversGuest := slices.ContainsFunc(known, func(k guestFinding) bool { return k.isOf(request.Guest) && record.Covers(k) })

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

// removeConsents ends the acceptances of the guests of Terraform, and returns them.
func (f *Findings) removeConsents() ([]api.Acceptance, error) {
	f.changing.Lock()
	defer f.changing.Unlock()

	removed := []api.Acceptance{}
	for _, acceptance := range f.List() {
		if finding.ID(acceptance.Finding).Kind() == safety.Terraform && !acceptance.NotTerraform {
			removed = append(removed, acceptance)
		}
	}

	return removed, f.stored.Commit(func(all map[finding.ID]Record) {
		for _, acceptance := range removed {
			delete(all, finding.ID(acceptance.Finding))
		}
	})
}

func newOtherGuestError(id finding.ID, guest string) error {
	return fmt.Errorf("%w: %s is a finding of %s: name that guest", api.ErrInvalid, id, guest)
}
