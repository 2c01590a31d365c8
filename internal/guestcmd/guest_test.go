package guestcmd

import "testing"

func TestOnlyPlainValuesGetIntoCommands(t *testing.T) {
	for guest, isPlain := range map[Guest]bool{
		{QM, "100"}:                true,
		{Incus, "default/web-1"}:   true,
		{QM, "100; reboot"}:        false,
		{QM, "--all"}:              false,
		{QM, "100\n"}:              false,
		{Virsh, "web"}:             false,
		{Incus, "default/--force"}: false,
		{"rm", "100"}:              false,
	} {
		if err := guest.Validate(); (err == nil) != isPlain {
			t.Errorf("%q: %v", guest, err)
		}
	}

	for _, restart := range []Restart{
		{Guest: Guest{QM, "100"}, Node: "pve1 $(reboot)"},
		{Guest: Guest{Incus, "default/web"}, Node: "pve1"},
	} {
		if _, err := (Restarts{Cluster: "c", FailedNode: "pve2", Guests: []Restart{restart}}).FormatScript(); err == nil {
			t.Errorf("there is a script for %+v", restart)
		}
	}
}
