package main

import (
	"strings"
	"testing"
)

func TestAcceptancesAreListedAndAudited(t *testing.T) {
	const id = "device:mfrggzdfmztwq2lknnwg23tp"
	run := startTwoHosts(t)

	for _, step := range []struct {
		command, want string
		fails         bool
	}{
		{"accept", "No findings are accepted.", false},
		{"accept plex", "give a guest and a finding", true},
		{"accept plex device", "is not the ID", true},
		{"accept plex " + id + " --reason equal", "Accepted for plex on hv1", false},
		{"accept", "plex " + id + " lapsed hv1 no host has that guest", false},
		{"accept --json", `"reason": "equal"`, false},
		{"accept --json --cluster", `"lapse": "no_guest"`, false},
		{"accept db2 " + id, "is accepted for plex", true},
		{"audit", id, false},
		{"accept --terraform", "No guest is held for Terraform.", false},
		{"accept --terraform --remove", "No guest of Terraform was accepted.", false},
		{"accept --terraform plex", "takes neither a guest", true},
		{"accept web1 --not-terraform", "hv1 does not take web1 for a guest of Terraform.", false},
		{"accept web1 --not-terraform --remove", "Removed the acceptance", false},
		{"accept plex --not-terraform", "give its UUID", true},
		{"accept --not-terraform", "takes one guest", true},
		{"accept --unmarked plex", "takes no guest", true},
		{"accept plex disk-copy:aaaaaaaaaaaaaaaaaaaaaaaa", "Accepted for all VMs with that QEMU", false},
		{"accept --remove plex disk-copy:aaaaaaaaaaaaaaaaaaaaaaaa", "for all VMs with that QEMU", false},
		{"accept --remove plex " + id, "Removed the acceptance", false},
		{"accept --remove plex " + id, "not found", true},
	} {
		out, code := run(step.command)
		if !strings.Contains(out, step.want) || (code != 0) != step.fails {
			t.Errorf("headroom %s: exit code %d, %q; want %q", step.command, code, out, step.want)
		}
	}
}
