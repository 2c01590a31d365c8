package main

import (
	"os"
	"path/filepath"
	"testing"

	"headroom/cmd/headroom/cli"
	"headroom/tests/testutil/require"
)

// aptMocks let ssh run each script on this machine, where a dry run only reads.
var aptMocks = map[string]string{
	"ssh": `case "$*" in
		*" -G "* | *-Oexit*) exit 0 ;;
		*ann@hv2*) echo "Permission denied (publickey)." >&2; exit 255 ;;
		*-oBatchMode=yes*) for command; do :; done; exec sh -c "$command" ;;
	esac; exit 9`,
	"id":      "echo 0",
	"cat":     `case $1 in */boot_id) ;; *) exec /bin/cat "$@" ;; esac`, // a simulated host has none
	"dpkg":    "echo incus install",
	"ceph":    `echo '{"osds":[]}'`,
	"apt-get": `printf '1 upgraded, 0 newly installed, 0 to remove\nInst libvirt-daemon [9.0.0-4] (99.1.0-1 Debian)\n'`,
}

func TestMaintainShowsItsCommandsAndBothWays(t *testing.T) {
	require.Time(t)
	useOperatorHome(t)
	t.Setenv("XDG_STATE_HOME", t.TempDir())

	mocks := t.TempDir()
	t.Setenv("PATH", mocks+":"+os.Getenv("PATH"))
	for name, script := range aptMocks {
		if err := os.WriteFile(filepath.Join(mocks, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	c := startCapacityCluster(t, "advise")
	playSteps(t, []operatorStep{
		{"cert operator ann --dir " + c.AuthorityDir() + " --host " + c.Hosts[0].Address(), cli.ExitOK, "created"},
		{"maintain --apt --ssh-user=-oProxyCommand", cli.ExitUsage, "--ssh-user"},
		{"maintain --apt --dry-run", cli.ExitOK, "apt-mark unhold incus systemd-run"},
		{"maintain --apt --dry-run", cli.ExitOK, "Note: after this update, libvirt 99.1 is newer than"},
		{"maintain --apt --ssh-user ann", cli.ExitConflict, "check that `ssh ann@hv2` logs in"},
		{"maintain --dry-run --no-return", cli.ExitOK, "With all returns: about"},
		{"maintain --dry-run --no-return", cli.ExitOK, "Terraform or Ansible manages without a sign"},
	})
}
