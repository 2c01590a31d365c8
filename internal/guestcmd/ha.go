package guestcmd

import (
	"fmt"

	"headroom/internal/shell"
)

// The HA manager of Proxmox VE forces a guest off that has not shut down after a minute, and moves a stopped one in its
// maintenance mode. So it has to ignore the guest, which then behaves as if it were not under HA.

const managerStatus = "/etc/pve/ha/manager_status"

func (g Guest) nameResource() string {
	if g.Tool == PCT {
		return "ct:" + g.Reference
	}

	return "vm:" + g.Reference
}

// FormatIgnore returns a command that makes HA leave a guest of Proxmox VE alone.
func (g Guest) FormatIgnore() string {
	return "ha-manager set " + g.nameResource() + " --state ignored"
}

// FormatManage returns a command that undoes FormatIgnore. HA then starts the guest if it is off.
func (g Guest) FormatManage() string {
	return "ha-manager set " + g.nameResource() + " --state started"
}

// FormatIsIgnored returns a command that fails while HA still acts on the guest.
func (g Guest) FormatIsIgnored() string {
	return fmt.Sprintf(`[ -r %[1]s ] && ! grep -qF '"%[2]s"' %[1]s`, managerStatus, g.nameResource())
}

// FormatIsOpen returns a command that fails while HA would move the guests of the node on which it runs.
func FormatIsOpen() string {
	return `! grep -qF "\"$(uname -n | cut -d. -f1)\":\"maintenance\"" ` + managerStatus
}

// GuardByBoot returns a command that does nothing on another machine than the one with a boot ID.
func GuardByBoot(bootID, command string) string {
	const refusal = "echo 'ssh has reached another machine than the one with the agent' >&2; exit 1"

	return `[ "$(cat /proc/sys/kernel/random/boot_id)" = ` + shell.Quote(
		bootID,
	) + " ] || { " + refusal + "; }\n" + command
}
