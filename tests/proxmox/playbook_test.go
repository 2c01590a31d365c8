package proxmox

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"headroom/tests/require"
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
case "$*" in
*--dry-run*) ;;
*drain*) echo $1 $2 >>"$(dirname "$0")/calls" ;;
esac
echo '{"host_name":"pve1.example.org","sleepers":[],"drain":{"draining":false},"vms":[],"fits":'$FITS',"now":{"contention_core_seconds":0}}'
`
)

// TestPlaybookUsesMaintenanceMode checks the order of the upgrade playbook's commands on a node with HA guests.
func TestPlaybookUsesMaintenanceMode(t *testing.T) {
	require.Asked(t, require.Ansible)
	for fits, want := range map[string]string{
		"true":  "enable pve1, drain --wait, undrain, disable pve1, undrain --return",
		"false": "enable pve1, disable pve1",
	} {
		dir := t.TempDir()
		inventory, calls := filepath.Join(dir, "inventory"), filepath.Join(dir, "calls")
		err := errors.Join(
			writeFile(filepath.Join(dir, "ha-manager"), mockHAManager),
			writeFile(filepath.Join(dir, "headroom"), mockHeadroom),
			writeFile(calls, ""),
			os.WriteFile(inventory, []byte("[hypervisors]\npve1 ansible_connection=local\n"), 0o600),
		)
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), "ansible-playbook", "-i", inventory, "../../packaging/ansible/upgrade.yml",
			"-e", "ansible_become=false headroom_upgrade=false headroom_reboot=false")
		cmd.Env = append(cmd.Environ(), "LC_ALL=C.UTF-8", "ANSIBLE_HOME="+dir, "FITS="+fits, "PATH="+dir+":"+os.Getenv("PATH"))
		out, err := cmd.CombinedOutput()
		log, errLog := os.ReadFile(calls)
		got := strings.ReplaceAll(strings.TrimSpace(string(log)), "\n", ", ")
		if got != want || (err == nil) != (fits == "true") {
			t.Errorf("ran %q, want %q: %v\n%s", got, want, errors.Join(err, errLog), out)
		}
	}
}
