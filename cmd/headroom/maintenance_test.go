package main

import (
	"testing"

	"headroom/tests/require"
)

// In mode advise, no host sends a VM back at the request of another host. An operator's certificate is enough.
func TestOperatorCordonsDrainsAndReturns(t *testing.T) {
	require.Time(t)
	sitDown(t)
	c := startRoomCluster(t, "advise")
	playSteps(t, []seatStep{
		{"cert operator ann --dir " + c.AuthorityDir() + " --host " + c.Hosts[0].Address(), exitOK, "ann"},
		{"cordon --on hv2 --reason ECC", exitOK, "hv2 is cordoned"},
		{"status --on hv2", exitOK, "ECC"},
	})
	waitFor(t, "the cordoned host refuses the drain", func() bool {
		_, _, code := runFromSeat(t, "drain --on hv1 --dry-run")
		return code == exitConflict
	})
	playSteps(t, []seatStep{
		{"uncordon --on hv2", exitOK, "hv2 is not cordoned"},
		{"drain --on hv1 --dry-run", exitOK, "web1 hv2"},
		{"drain --on hv1 --wait", exitOK, "drained and empty"},
		{"undrain --on hv1 --return", exitOK, "web1 hv2 returned"},
	})
}
