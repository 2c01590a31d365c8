package libvirt

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"headroom/internal/fileio"
	"headroom/internal/shell"
)

// DefaultHookDir is libvirt's folder of hooks.
const DefaultHookDir = "/etc/libvirt/hooks"

// hookDirVersion is libvirt 6.5.0, the first one that runs all programs in the folder
// qemu.d. Older ones run only the program qemu.
const hookDirVersion = 6*1_000_000 + 5*1_000

// marker is a line in every file that Install writes.
const marker = "# written by headroom: headroom-hook"

// errForeignHook means that the path of the hook belongs to another program's hook.
var errForeignHook = errors.New("another hook is there")

// HookInstaller installs, updates and removes the hook.
type HookInstaller struct {
	Dir     string // libvirt's folder of hooks; "" is DefaultDir
	Version uint32 // of libvirt, as major*1,000,000 + minor*1,000 + release
	Program string // absolute path of headroom
	Socket  string // of the agent
	Manual  ManualPolicy
}

// HookState describes what is installed.
type HookState struct {
	Path      string `json:"path"`
	Installed bool   `json:"installed"`
	// Current is false if Install would write a different file.
	Current bool `json:"current"`
	// Others are hooks of other programs.
	Others []string `json:"others"`
	// Foreign means that Path is the hook of another program.
	Foreign bool `json:"foreign"`
}

// Path returns the path of the hook.
func (p HookInstaller) Path() string {
	if p.Version >= hookDirVersion {
		return filepath.Join(p.hooksDir(), "qemu.d", "headroom")
	}
	return filepath.Join(p.hooksDir(), "qemu")
}

func (p HookInstaller) hooksDir() string {
	if p.Dir == "" {
		return DefaultHookDir
	}
	return p.Dir
}

// Install writes the hook or updates it. It returns ErrForeign if the path belongs to
// another program's hook. first means that the host had no QEMU hook before: libvirtd looks
// for hooks only when it starts, and has to be restarted.
func (p HookInstaller) Install() (changed, first bool, err error) {
	s, err := p.Status()
	if err != nil {
		return false, false, err
	}
	switch {
	case s.Foreign:
		return false, false, fmt.Errorf("%w: %s. This libvirt (before 6.5) runs only one hook. Put this at the beginning of it:\n"+
			"[ \"$2 $3\" != \"migrate begin\" ] || %s --socket %s hook run --manual-migrations=%s -- \"$@\" || exit 1",
			errForeignHook, s.Path, p.Program, p.Socket, p.Manual)
	case s.Installed && s.Current:
		return false, false, nil
	}
	if err := os.MkdirAll(filepath.Dir(s.Path), 0o755); err != nil {
		return false, false, fmt.Errorf("directory of the hook: %w", err)
	}
	if err := replaceFile(s.Path, p.hookScript()); err != nil {
		return false, false, fmt.Errorf("write the hook: %w", err)
	}
	return true, !s.Installed && len(s.Others) == 0, nil
}

// Remove deletes the hook, also at the path for other versions of libvirt. It returns the
// paths of the deleted files.
func (p HookInstaller) Remove() ([]string, error) {
	var gone []string
	for _, path := range []string{filepath.Join(p.hooksDir(), "qemu.d", "headroom"), filepath.Join(p.hooksDir(), "qemu")} {
		text, err := readHook(path)
		if err != nil {
			return gone, err
		}
		if !strings.Contains(text, marker) {
			continue
		}
		if err := os.Remove(path); err != nil {
			return gone, fmt.Errorf("remove the hook: %w", err)
		}
		gone = append(gone, path)
	}
	return gone, nil
}

// Status returns what is installed.
func (p HookInstaller) Status() (HookState, error) {
	s := HookState{Path: p.Path(), Others: []string{}}
	files, err := filepath.Glob(filepath.Join(p.hooksDir(), "qemu.d", "*"))
	if err != nil {
		return s, fmt.Errorf("list the hooks: %w", err)
	}
	for _, path := range append(files, filepath.Join(p.hooksDir(), "qemu")) {
		text, err := readHook(path)
		if err != nil {
			return s, err
		}
		ours := strings.Contains(text, marker)
		info, err := os.Stat(path)
		exists := err == nil
		switch {
		case path == s.Path && ours:
			s.Installed = exists && info.Mode().IsRegular() && info.Mode()&0o100 != 0
			s.Current = s.Installed && text == p.hookScript()
		case path == s.Path:
			s.Foreign = exists
		}
		if exists && !ours && info.Mode().IsRegular() && info.Mode()&0o100 != 0 {
			s.Others = append(s.Others, path)
		}
	}
	return s, nil
}

// readHook returns the text of a file, "" if there is none.
func readHook(path string) (string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read the hook: %w", err)
	}
	return string(text), nil
}

// replaceFile replaces a program atomically, because libvirt may run it at any time.
func replaceFile(path, text string) error {
	// Write it outside the folder whose programs libvirt runs.
	return fileio.WriteFile(path, []byte(text), fileio.WriteOptions{Mode: 0o755, TempFolder: filepath.Dir(filepath.Dir(path))})
}

// hookScript returns the text of the hook. VMs must start even if headroom's program is missing, broken or hangs, so
// only its explicit refusal fails a start. If it is missing, only incoming VMs with a lease are refused.
func (p HookInstaller) hookScript() string {
	return fmt.Sprintf(`#!/bin/sh
%s
# It asks headroom's agent whether a VM may start on this host or migrate to it, and allows
# everything else. Remove it with: headroom hook remove
headroom=%[2]s
if [ "$2 $3" = "prepare begin" ]; then
	answer=$(timeout -s KILL %[5]g "$headroom" --socket %[3]s hook run -- "$@" 2>/dev/null)
	case $answer in "%[6]s "*)
		printf '%%s\n' "$answer" >&2
		exit 1
	esac
fi
[ "$2 $3" = "migrate begin" ] || exit 0
if [ ! -x "$headroom" ]; then
	if grep -q ' lease="[^"]'; then
		echo "headroom migrates $1, but $headroom is missing: install it, or remove $0" >&2
		exit 1
	fi
	exit 0
fi
exec "$headroom" --socket %[3]s hook run --manual-migrations=%[4]s -- "$@"
`, marker, shell.Enclose(p.Program), shell.Enclose(p.Socket), p.Manual, hookTimeout.Seconds(), startRefusal)
}
