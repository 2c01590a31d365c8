package safety

import (
	"fmt"
	"strings"
	"testing"

	"headroom/internal/version"
)

func TestOnlyTestedStatesMigrate(t *testing.T) {
	for _, c := range []struct {
		table                  StateTable
		state                  GuestState
		libvirt, machine, want string
	}{
		{QEMUStates, Running, "", "", "<nil>"},
		{QEMUStates, Paused, "11.3.0", "10.0", "<nil>"},
		{QEMUStates, Paused, "12.0.0", "10.2", "<nil>"},
		{QEMUStates, Paused, "11.3.0", "9.2", "`virsh resume web`"},
		{QEMUStates, Paused, "11.3.0", "rhel10.0.0", "`virsh resume web`"},
		{QEMUStates, Paused, "9.10.0", "10.0", "`virsh resume web`"},
		{QEMUStates, Sleeping, "11.3.0", "10.0", "`virsh dompmwakeup web`"},
		{XenStates, Paused, "11.3.0", "10.0", "`virsh resume web`"},
		{NewManagerStates(nil), "in the state colo", "", "", "try again"},
		{NewManagerStates(map[GuestState]string{Paused: "thaw GUEST"}), Paused, "", "", "thaw web"},
	} {
		err := c.table.Check(c.state, Versions{Libvirt: version.Parse(c.libvirt), Machine: version.Parse(c.machine)}, "web")
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with libvirt %q and machine %q: got %v, want %s", c.state, c.libvirt, c.machine, err, c.want)
		}
	}
}
