package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"headroom/agent/platform"
	"headroom/agent/work"
	"headroom/internal/blocker"
)

// QEMU keeps a deleted ISO open, and Proxmox VE's check of a migration does not miss it. But no new process of the VM
// starts, neither for a migration nor after a stop or a failure.

// findVolume returns that of a setting such as ide2.
func findVolume(setting word) string {
	first, _, _ := strings.Cut(string(setting), ",")
	return cmp.Or(findProperty(string(setting), "file"), findProperty(string(setting), "volume"), first)
}

// listDrivesWithDeletedCD returns settings such as "ide2".
func (m *Manager) listDrivesWithDeletedCD(ctx context.Context, config map[string]word) (drives []string) {
	if m.isRemote() {
		return nil
	}

	for _, key := range slices.Sorted(maps.Keys(config)) {
		if plainDrive.MatchString(key) && m.isDeletedISO(ctx, findVolume(config[key])) {
			drives = append(drives, key)
		}
	}

	return drives
}

// isDeletedISO is true only if the directory is there without the file, and so not while a storage is away or hangs.
// It does not ask the API, where a storage that hangs would occupy a worker of pvedaemon.
func (m *Manager) isDeletedISO(ctx context.Context, volume string) bool {
	storageName, file, isISO := strings.Cut(volume, ":iso/")
	if !isISO || !filepath.IsLocal(file) {
		return false
	}

	s, _ := m.findStorage(ctx, storageName)
	if s.Path == "" {
		return false
	}

	dir := filepath.Join(m.root, s.Path, cmp.Or(findOption(s.Directories, "iso"), "template/iso"))

	ctx, cancel := context.WithTimeout(ctx, statfsTimeout)
	defer cancel()

	isDeleted, err := work.RunLocked(ctx, &m.statfsCalls, s.Path, func() (bool, error) {
		_, errFile := os.Stat(filepath.Join(dir, file))
		_, errDir := os.Stat(dir)

		return errors.Is(errFile, fs.ErrNotExist), errDir
	})

	return err == nil && isDeleted
}

// addDeletedCDs leaves alone a VM that is shut off, because an offline migration starts nothing.
func (d details) addDeletedCDs(dom *platform.Domain) {
	if dom.State == platform.ShutOff {
		return
	}

	for _, drive := range d.drivesWithDeletedCD {
		remedy := fmt.Sprintf("eject it with `qm set %s --%s none,media=cdrom`", dom.Reference, drive)
		deleted := blocker.Newf(blocker.TiedToHost, "its CD %s was deleted", findVolume(d.config[drive]))

		dom.AddBlocker(deleted.WithRemedy(remedy).AsEditable())
		dom.StopHazard = cmp.Or(dom.StopHazard, "it would not start again, because its CD was deleted")
	}
}
