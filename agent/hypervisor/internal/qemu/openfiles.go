package qemu

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

var (
	// ErrNotOpen means that a path does not lead to a file that the process has open.
	ErrNotOpen = errors.New("the file that the VM has open is no longer at this path")
	// ErrFilesUnknown means that the process was not found, or that the agent may not inspect it.
	ErrFilesUnknown = errors.New("the agent cannot see which files QEMU has open: it needs CAP_SYS_PTRACE and CAP_DAC_READ_SEARCH")
)

// OpenFile is a file descriptor of a process.
type OpenFile struct {
	// Link is its path below /proc.
	Link string
	// IsDeleted means that the file has been deleted or overwritten by a rename. It can still be read through Link.
	IsDeleted bool
}

// FindOpenFile returns the descriptor with which a process has opened a path. QEMU has one for each layer of a disk,
// so those of other layers are passed as taken. It may hang with the storage.
func (t *Processes) FindOpenFile(pid int, path string, taken []string) (OpenFile, error) {
	dir := filepath.Join(t.ProcDir, strconv.Itoa(pid), "fd")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return OpenFile{}, fmt.Errorf("%w (%v)", ErrFilesUnknown, err)
	}
	var wanted unix.Stat_t
	isVisible := unix.Stat(path, &wanted) == nil // the unit hides /home and /tmp from the agent
	resolved := resolveLinks(path)
	var otherNames []string
	for _, entry := range entries {
		link := filepath.Join(dir, entry.Name())
		target, err := os.Readlink(link)
		switch {
		case errors.Is(err, os.ErrPermission):
			return OpenFile{}, ErrFilesUnknown
		case !filepath.IsAbs(target), slices.Contains(taken, link):
		case target == resolved+" (deleted)":
			return OpenFile{Link: link, IsDeleted: !isSameFile(link, &wanted)}, nil
		case target == resolved && (!isVisible || isSameFile(link, &wanted)):
			return OpenFile{Link: link}, nil
		default:
			otherNames = append(otherNames, link)
		}
	}
	// Hard links and bind mounts come last, because other descriptors may be on storage that hangs.
	for _, link := range otherNames {
		if isSameFile(link, &wanted) {
			return OpenFile{Link: link}, nil
		}
	}
	return OpenFile{}, ErrNotOpen
}

// resolveLinks follows the symbolic links in the part of a path that exists.
func resolveLinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if dir := filepath.Dir(path); dir != path {
		return filepath.Join(resolveLinks(dir), filepath.Base(path))
	}
	return path
}

func isSameFile(link string, wanted *unix.Stat_t) bool {
	var open unix.Stat_t
	if unix.Stat(link, &open) != nil || open.Mode&unix.S_IFMT != wanted.Mode&unix.S_IFMT {
		return false
	}
	if open.Mode&unix.S_IFMT == unix.S_IFBLK { // libvirt gives QEMU its own device nodes
		return open.Rdev == wanted.Rdev
	}
	return open.Dev == wanted.Dev && open.Ino == wanted.Ino
}
