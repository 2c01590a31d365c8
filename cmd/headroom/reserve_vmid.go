package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
)

// releaseByVMID frees the place of the guest with a vmid, and never that of its namesake. It returns notFound if the
// word is no vmid.
func (c *reserveCmd) releaseByVMID(ctx context.Context, word string, notFound error) (api.Reservation, error) {
	guest, isVMID := c.findNumberedGuest(word)
	if !isVMID || guest.Name == "" {
		return api.Reservation{}, notFound
	}

	all, err := c.useClient().Reservations(ctx)
	if err != nil {
		return api.Reservation{}, err
	}

	// A place has the name under which its guest last ran. That lacks the vmid, unless a namesake ran on its host too.
	isNamed := func(name string) func(api.Reservation) bool {
		return func(r api.Reservation) bool { return strings.EqualFold(r.Name, name) }
	}

	if guest.Alias == "" || slices.ContainsFunc(all.Items, isNamed(guest.Alias)) {
		return c.releaseHold(ctx, c.nameVMID(word))
	}

	hasPlace := slices.ContainsFunc(all.Items, func(r api.Reservation) bool {
		return isNamed(guest.Name)(r) && r.Kind == api.ReservationForOffGuest && r.Host == guest.Host
	})
	if !hasPlace {
		return api.Reservation{}, notFound
	}

	if err := c.goToOnlyNamesake(ctx, guest); err != nil {
		return api.Reservation{}, err
	}

	return c.useClient().Release(ctx, guest.Name)
}

// goToOnlyNamesake makes sure that the next request goes to a host on which a guest's name means only that guest.
func (c *reserveCmd) goToOnlyNamesake(ctx context.Context, guest api.NumberedGuest) error {
	for _, other := range c.listNumberedGuests() {
		if other.VMID != guest.VMID && other.Host == guest.Host && strings.EqualFold(other.Name, guest.Name) {
			const text = "%w: the place of %s on %s may be that of %s or %s: give that name to release it anyway"

			return fmt.Errorf(text, api.ErrConflict, guest.Name, guest.Host, guest.VMID, other.VMID)
		}
	}

	if c.isRoaming() {
		c.goToHost(guest.Host, guest.Host)
		return nil
	}

	status, err := c.useClient().Status(ctx)
	if err == nil && status.HostName != guest.Host {
		return fmt.Errorf("%w: guest %s is on %s: run the command there", cli.ErrUsage, guest.VMID, guest.Host)
	}

	return err
}
