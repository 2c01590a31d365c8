package libvirt

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/agent/host"
	"headroom/agent/platform"
	"headroom/internal/shell"
)

// listOtherGuests returns the guests of this host beside the VMs that ran at the last list.
func (d *Driver) listOtherGuests() (out []platform.OtherGuest, err error) {
	known := d.definitions.Load()
	if known == nil {
		return nil, nil
	}
	if !d.isSimulated() {
		out, err = host.FindGuests("/proc")
	}
	out = known.addOtherGuests(out)
	if err != nil {
		return out, err
	}
	native, err := d.hv.ListNativeDomains()
	if err != nil {
		return nil, fmt.Errorf("list the domains of Xen: %w", err)
	}
	return append(out, known.findUnlisted(native)...), nil
}

// findUnlisted returns the Xen domains that libvirt does not list as running.
func (known *definitions) findUnlisted(native map[string]int) (out []platform.OtherGuest) {
	for _, id := range slices.Sorted(maps.Keys(native)) {
		if !slices.ContainsFunc(known.running, func(name string) bool { return known.ids[name] == id }) {
			out = append(out, platform.OtherGuest{
				Name:   fmt.Sprint("Xen domain ", native[id]),
				Kind:   platform.GuestUnseen,
				Advice: "libvirt has not started it: stop it or migrate it with xl",
			})
		}
	}
	return out
}

// addOtherGuests takes the listed VMs out of the guests that run, and adds those that are shut off.
func (known *definitions) addOtherGuests(running []platform.OtherGuest) (out []platform.OtherGuest) {
	listed := slices.Concat(known.running, known.unreadable)
	for _, g := range running {
		isListed := slices.ContainsFunc(listed, func(name string) bool { return strings.HasPrefix(name, g.Name) })
		switch {
		case g.Kind == platform.GuestContainer:
			g.Advice = "stop it or move it with the tool that has started it"
		case isListed:
			continue
		default:
			g.Advice = "libvirt does not show it to the agent: stop it or move it with the tool that has started it"
		}
		out = append(out, g)
	}
	for _, name := range known.unreadable {
		advice := "libvirt cannot describe it: check its storage, and `" + shell.FormatCommand("virsh domstate", "", name) + "`"
		out = append(out, platform.OtherGuest{Name: name, Kind: platform.GuestUnseen, Advice: advice})
	}
	for _, name := range known.shutOff {
		flags := ""
		if known.hasLocalDisks[name] {
			flags = "--with-disks"
		}
		advice := shell.FormatCommand("headroom migrate --offline", flags, name)
		out = append(out, platform.OtherGuest{Name: name, Kind: platform.GuestShutOff, Reason: known.reasons[name], Advice: advice})
	}
	for _, name := range known.withToken {
		advice := "wait for its migration to end. If it stays, look for it with `headroom vms --all`: if another host has it, run `" +
			shell.FormatUndefine(name) + "`, and otherwise delete <migration> with `" +
			shell.FormatCommand("virsh metadata --edit --key headroom", "", name, platform.MetadataURI) + "`"
		out = append(out, platform.OtherGuest{Name: name, Kind: platform.GuestShutOff, Advice: advice})
	}
	return out
}
