package proxmox

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"headroom/agent/platform"
	"headroom/internal/guestcmd"
	"headroom/internal/guestspec"
	"headroom/internal/shell"
)

// The name of a drive comes from another host, and ends up in a root shell.
var plainDrive = regexp.MustCompile(`^(ide|sata|scsi)\d{1,2}$`)

// DescribeRestarts implements driver.RestartAdvisor.
func (m *Manager) DescribeRestarts(r platform.Restarts) (*guestcmd.Restarts, error) {
	c, err := m.cluster.Last()
	if err != nil {
		return nil, err
	}

	out := &guestcmd.Restarts{Cluster: c.name, FailedNode: r.FailedNode, StatedAt: r.StatedAt, ValidUntil: r.ValidUntil}

	for _, g := range r.Guests {
		if !c.online[g.Node] {
			return nil, fmt.Errorf(
				"guest %.20q cannot be sent to %.70q, which is no online node",
				vmidOf(g.Reference),
				g.Node,
			)
		}

		restart := guestcmd.Restart{
			Guest:   findControl(g.Reference),
			Name:    g.Name,
			Node:    g.Node,
			Volumes: g.Volumes.Checked,
		}
		out.Guests = append(out.Guests, restart)
	}

	return out, nil
}

func findControl(reference string) guestcmd.Guest {
	if isContainer(reference) {
		return guestcmd.Guest{Tool: guestcmd.PCT, Reference: vmidOf(reference)}
	}

	return guestcmd.Guest{Tool: guestcmd.QM, Reference: reference}
}

// whyStopLosesData names a disk whose changes QEMU discards when the guest stops; empty: it has none.
func (d details) whyStopLosesData() string {
	for _, key := range slices.Sorted(maps.Keys(d.config)) {
		isTemporary := slices.Contains(
			[]string{"1", "on", "yes", "true"},
			findProperty(string(d.config[key]), "snapshot"),
		)
		if isTemporary && attachedVolumeKey.MatchString(key) {
			return "its disk " + key + " has snapshot=1, so a stop discards what was written"
		}
	}

	return ""
}

// describeVolumes covers the same settings as the script of guestcmd.Restarts.
func (d details) describeVolumes() (volumes guestspec.Volumes) {
	for _, key := range slices.Sorted(maps.Keys(d.config)) {
		volume := findVolume(d.config[key])
		isLocalMedium := func(disk localDisk) bool { return disk.Volume == volume && disk.isMedium() }

		switch {
		case !attachedVolumeKey.MatchString(key) && !volumeKey.MatchString(key), volume == "none":
		case slices.ContainsFunc(d.check.LocalDisks, isLocalMedium), slices.Contains(d.drivesWithDeletedCD, key):
			volumes.LocalDrives = append(volumes.LocalDrives, key)
		default:
			volumes.Checked = append(volumes.Checked, volume)
		}
	}

	return volumes
}

// formatEdit returns a command that changes the configuration of a guest; empty: its names are not safe in one.
// qm and pct refuse a guest of another node, and the API passes the request on to that node.
func formatEdit(failedNode, reference string, scripts ...string) string {
	dir, vmid := "qemu-server", vmidOf(reference)
	if isContainer(reference) {
		dir = "lxc"
	}

	if !guestcmd.IsPlainName(failedNode) || !guestcmd.IsPlainVMID(vmid) || len(scripts) == 0 {
		return ""
	}

	return shell.Join("sed", "-i", strings.Join(scripts, "; "), "/etc/pve/nodes/"+failedNode+"/"+dir+"/"+vmid+".conf")
}

// AdviseOnLock tells a backup, which has ended with its node, from the tasks that may have left something behind.
func (m *Manager) AdviseOnLock(failedNode string, g platform.Restart, lock string) string {
	command := formatEdit(failedNode, g.Reference, "/^lock:/d")
	if command == "" {
		return ""
	}

	step := "run `" + command + "` on any surviving node, and repeat this statement."

	switch lock {
	case "backup":
		return "The backup of " + g.Name + " has ended with its node. To remove the lock, " + step
	case migrationLock:
		return g.Name + " was migrating, and may run on its destination. Only if no node has a process of it, " + step
	}

	return "A task has left " + g.Name + " locked. Check its disks and snapshots, then " + step
}

// AdviseOnMedia leaves the snapshots as they are.
func (m *Manager) AdviseOnMedia(failedNode string, g platform.Restart) string {
	var scripts []string

	for _, drive := range g.Volumes.LocalDrives {
		if plainDrive.MatchString(drive) {
			scripts = append(scripts, `1,/^\[/s/^`+drive+`:.*/`+drive+`: none,media=cdrom/`)
		}
	}

	command := formatEdit(failedNode, g.Reference, scripts...)
	if command == "" {
		return ""
	}

	return g.Name + " had a CD that no other node has. Unless it is ejected, first run `" + command +
		"` on any surviving node."
}
