package proxmox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"headroom/tests/testutil/require"
)

// These mocks log the commands that change something to the file "calls" beside them.
const (
	mockHAManager = `#!/bin/sh
cd "$(dirname "$0")"
if [ "$1" != status ]; then
	echo "$3 $4" >>calls
elif grep -q enable calls; then
	printf 'lrm pve1 (maintenance mode, watchdog active, now)\nservice vm:100 (pve2, started)\nservice vm:101 (pve1, stopped)\n'
else
	printf 'lrm pve1 (active, watchdog active, now)\nservice vm:100 (pve1, started)\n'
fi
`
	mockHeadroom = `#!/bin/sh
grep -q return "$(dirname "$0")/calls" || unset LATER_PROBLEM LATER_MEMBER LATER_STATUS LATER_NO_VERDICT
[ -n "$IS_OLD" ] || parts='"health":{"state":"ok"},'
parts=$parts'"version":"'${VERSION:-0.10.0}'",'
[ -n "$LATER_NO_VERDICT" ] || parts=$parts'"shutdown":{},'
[ "$*" != status ] || touch "$(dirname "$0")/rebooted"
[ ! -e "$(dirname "$0")/rebooted" ] || VERDICT=${AFTER_REBOOT:-$VERDICT}
case "$*" in
members*)
	echo '['$LATER_MEMBER'{"name":"this","self":true,"state":{"presence":"alive"},"draining":true},
		{"name":"spare","self":false,"state":{"presence":"asleep"},"draining":true},
		{"name":"broken","self":false,"state":{"presence":"unreachable"},"draining":false}]'
	exit ;;
health*)
	echo '{"checked_at":"now","problems":['$LATER_PROBLEM'{"code":"clock_skew","severity":"warning"}]}'
	exit 1 ;;
*--dry-run*) ;;
*drain*) echo $1 $2 >>"$(dirname "$0")/calls" ;;
esac
echo '{'$parts$VERDICT$LATER_STATUS'"host_name":"pve1.example.org","ready":true,
	"sleepers":[],"drain":{"draining":false},"vms":[],"fits":'$FITS',"now":{"contention_core_seconds":0}}'
`
)

// TestPlaybookUsesMaintenanceMode checks the order of the upgrade playbook's commands on a node with HA guests.
func TestPlaybookUsesMaintenanceMode(t *testing.T) {
	require.Asked(t, require.Ansible)
	const whole = "drain --wait, enable pve1, drain --wait, undrain, disable pve1, undrain --return"
	for fits, want := range map[string]string{
		"true":                      whole,
		"false":                     "",
		`false,"ha":{"fits":false}`: "",
		`false,"moves":[],"ha":{"fits":true,"guests":[{"name":"web"}]}`: whole,
	} {
		got, err := runPlaybook(t, "pve1", "headroom_ha_minutes=0", "FITS="+fits)
		if got != want || (err == nil) != (want == whole) {
			t.Errorf("with fits:%s it ran %q, want %q: %v", fits, got, want, err)
		}
	}
}

// TestPlaybookStopsAtAnUnhealthySite lets a gate fail once the first of two hosts is back.
func TestPlaybookStopsAtAnUnhealthySite(t *testing.T) {
	require.Asked(t, require.Ansible)
	for name, c := range map[string]struct{ check, change string }{
		"a critical problem": {"true", `LATER_PROBLEM={"code":"connection_failed","severity":"critical"},`},
		"a new warning":      {"true", `LATER_PROBLEM={"code":"clock_skew","host_id":"2","severity":"warning"},`},
		"the site check":     {"test $HEADROOM_HOST = pve1", "LATER_PROBLEM="},
		"another drain":      {"true", `LATER_MEMBER={"name":"pve3","self":false,"state":{"presence":"alive"},"draining":true},`},
		"the quorum":         {"true", `LATER_STATUS="shutdown":{"obstacles":[{"id":"quorum","cause":"quorum","risk":"harmful"}]},`},
		"no verdict":         {"true", "LATER_NO_VERDICT=yes"},
		"degraded Ceph":      {"true", `LATER_STATUS="shutdown":{"obstacles":[{"cause":"storage","risk":"degraded"}]},`},
		"unknown storage":    {"", `LATER_STATUS="shutdown":{"obstacles":[{"cause":"storage","risk":"unknown"}]},`},
		"another run":        {"true", `LATER_STATUS="rolling":{"state":"running"},`},
	} {
		got, err := runPlaybook(t, "pve[1:2]", "headroom_ha_maintenance=false headroom_check='"+c.check+"'", "FITS=true", c.change)
		if got != "drain --wait, undrain --return" || err == nil {
			t.Errorf("%s: ran %q: %v", name, got, err)
		}
	}
}

func TestPlaybookRefusesAnAgentBefore0100(t *testing.T) {
	require.Asked(t, require.Ansible)
	for _, release := range []string{"IS_OLD=yes", "VERSION=0.9.0"} {
		got, err := runPlaybook(t, "pve1", "", "FITS=true", release)
		if got != "" || !strings.Contains(fmt.Sprint(err), "older than 0.10.0") {
			t.Errorf("with %s it ran %q: %v", release, got, err)
		}
	}
}

func TestPlaybookFollowsTheVerdict(t *testing.T) {
	require.Asked(t, require.Ansible)
	const whole = "drain --wait, undrain --return"
	for _, c := range []struct{ variables, cause, risk, want string }{
		{"headroom_check=true", "storage", "unknown", ""},
		{"headroom_ignore_storage=true", "storage", "harmful", whole},
		{"headroom_ignore_storage=true", "guests", "harmful", "drain --wait"},
	} {
		verdict := fmt.Sprintf(`VERDICT="shutdown":{"ceph_daemons":["osd.1"],"obstacles":[{"cause":%q,"risk":%q}]},`, c.cause, c.risk)
		got, err := runPlaybook(t, "pve1", "headroom_ha_maintenance=false "+c.variables, "FITS=true", verdict)
		if got != c.want || (err == nil) != (c.want == whole) {
			t.Errorf("%+v: ran %q: %v", c, got, err)
		}
	}
}

func TestPlaybookStopsForUnlistedVMsAndDRBD(t *testing.T) {
	require.Asked(t, require.Ansible)
	const (
		whole    = "drain --wait, undrain --return"
		unlisted = `VERDICT="shutdown":{"obstacles":[{"id":"unlisted-vm:app","cause":"guests","risk":"harmful"}]},`
		inSync   = `VERDICT="shutdown":{"drbd_resources":["r0"]},`
	)
	for _, c := range []struct{ variables, verdict, afterReboot, want string }{
		{"", unlisted, "", ""},
		{`headroom_accept="{{['unlisted-vm:app']}}"`, unlisted, "", whole},
		{"", inSync, "", whole},
		{"", inSync, `"shutdown":{},`, "drain --wait"},
		{`headroom_accept="{{['drbd-resync:r0']}}"`, inSync, `"shutdown":{},`, whole},
	} {
		got, err := runPlaybook(t, "pve1", "headroom_ha_maintenance=false "+c.variables, "FITS=true", c.verdict, "AFTER_REBOOT="+c.afterReboot)
		if got != c.want || (err == nil) != (c.want == whole) {
			t.Errorf("%+v: ran %q: %v", c, got, err)
		}
	}
}

// runPlaybook returns the calls of the mocks.
func runPlaybook(t *testing.T, hosts, variables string, environment ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	inventory, calls := filepath.Join(dir, "inventory"), filepath.Join(dir, "calls")
	err := errors.Join(
		writeFile(filepath.Join(dir, "ha-manager"), mockHAManager),
		writeFile(filepath.Join(dir, "headroom"), mockHeadroom),
		writeFile(calls, ""),
		os.WriteFile(inventory, []byte("[hypervisors]\n"+hosts+" ansible_connection=local\n"), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "ansible-playbook", "-i", inventory, "../../packaging/ansible/upgrade.yml",
		"-e", `{"headroom_skip":["broken"]}`,
		"-e", "ansible_become=false headroom_upgrade=false headroom_reboot=false headroom_gate_minutes=0 "+variables)
	cmd.Env = append(cmd.Environ(), "LC_ALL=C.UTF-8", "ANSIBLE_HOME="+dir, "PATH="+dir+":"+os.Getenv("PATH"))
	cmd.Env = append(cmd.Env, environment...)
	out, runErr := cmd.CombinedOutput()
	if runErr != nil {
		runErr = fmt.Errorf("%w\n%s", runErr, out)
	}
	log, err := os.ReadFile(calls)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(strings.TrimSpace(string(log)), "\n", ", "), runErr
}

// An obstacle appears once the first of two hosts is back.
func TestPlaybookOverridesAreNarrow(t *testing.T) {
	require.Asked(t, require.Ansible)
	const later = `LATER_STATUS="shutdown":{"obstacles":[{"id":"ceph-pool:a","cause":"storage","risk":"harmful"}]},`
	for variables, passes := range map[string]bool{
		"headroom_ignore_storage=true":          false,
		`headroom_accept="{{['ceph-pool:b']}}"`: false,
		`headroom_accept="{{['ceph-pool:a']}}"`: true,
	} {
		got, err := runPlaybook(t, "pve[1:2]", "headroom_ha_maintenance=false "+variables, "FITS=true", later)
		if !strings.HasPrefix(got, "drain --wait, undrain --return") || (err == nil) != passes {
			t.Errorf("%s: ran %q: %v", variables, got, err)
		}
	}
}
