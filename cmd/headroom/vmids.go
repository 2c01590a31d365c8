package main

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
	"headroom/internal/rulekind"
)

// vmidsTimeout bounds the wait for the hosts' lists, without which a table only lacks its vmids.
const vmidsTimeout = 5 * time.Second

// listNumberedGuests asks once for each command.
func (e *env) listNumberedGuests() []api.NumberedGuest {
	if !e.hasNumberedGuests {
		ctx, cancel := context.WithTimeout(context.Background(), vmidsTimeout)
		defer cancel()

		e.numberedGuests, _ = e.useClient().ListVMIDs(ctx)
		e.hasNumberedGuests = true
	}

	return e.numberedGuests
}

// findVMIDs returns those with which a table labels its guests.
func (e *env) findVMIDs() display.VMIDs { return display.IndexVMIDs(e.listNumberedGuests()) }

// findNumberedGuest returns the guest with a vmid, unless a guest has that word as its name.
func (e *env) findNumberedGuest(word string) (api.NumberedGuest, bool) {
	vmid := names.FindVMID(word)
	if vmid == "" {
		return api.NumberedGuest{}, false
	}

	guests := e.listNumberedGuests()
	isName := slices.ContainsFunc(guests, func(g api.NumberedGuest) bool { return g.Name == word })

	i := slices.IndexFunc(guests, func(g api.NumberedGuest) bool { return g.VMID == vmid })
	if isName || i < 0 {
		return api.NumberedGuest{}, false
	}

	return guests[i], true
}

// respellVMID returns the UUID for the vmid of a guest that runs, or else its name, and any other word as it is.
func (e *env) respellVMID(word string) string {
	guest, _ := e.findNumberedGuest(word)

	return cmp.Or(guest.ID, guest.Name, word)
}

// nameVMID returns for a vmid a name that no other guest has, such as "db" or "db-101", and any other word as it is.
func (e *env) nameVMID(word string) string {
	guest, _ := e.findNumberedGuest(word)

	return cmp.Or(guest.Alias, guest.Name, word)
}

// respellRules replaces vmids with names, by which rules refer to guests.
func (e *env) respellRules(rules []api.Rule) []api.Rule {
	for i, r := range rules {
		if rulekind.Find(r.Kind).Subject == rulekind.VMs {
			rules[i].Value = e.nameVMID(r.Value)
		}
	}

	return rules
}

// writeGuestTables is writeTables with the guests' vmids.
func (e *env) writeGuestTables(w io.Writer, tables ...display.Table) {
	for _, t := range tables {
		if t.ListsGuests() {
			t = e.findVMIDs().LabelTable(t)
		}

		writeTables(w, t)
	}
}
