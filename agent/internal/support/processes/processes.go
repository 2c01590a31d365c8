// Package processes lists the processes of this host and their open files. It reads only /proc, so hung storage does not block it.
package processes

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Process is a process or a kernel thread.
type Process struct {
	PID int
	// Name is cut to 15 bytes by the kernel.
	Name string

	dir string
}

// List takes the directory that contains /proc.
func List(root string) (all []Process, _ error) {
	proc := filepath.Join(root, "proc")
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, fmt.Errorf("list the processes: %w", err)
	}

	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		dir := filepath.Join(proc, entry.Name())
		name, _ := os.ReadFile(filepath.Join(dir, "comm")) // the process may have ended
		all = append(all, Process{PID: pid, Name: strings.TrimSpace(string(name)), dir: dir})
	}
	return all, nil
}

// SharesNetwork is false for a process of a container, and for one that has ended. It compares a file of which each
// network namespace has its own, because the link ns/net would need CAP_SYS_PTRACE.
func (p Process) SharesNetwork() bool {
	own, err := os.Stat(filepath.Join(p.dir, "../self/net/dev"))
	if err != nil {
		return true
	}
	other, err := os.Stat(filepath.Join(p.dir, "net/dev"))
	if err != nil {
		return os.IsPermission(err)
	}
	return os.SameFile(own, other)
}

// ListOpenFiles returns paths, and names such as "socket:[4711]". For another user's process, it needs CAP_SYS_PTRACE.
func (p Process) ListOpenFiles() (files []string) {
	descriptors, _ := os.ReadDir(filepath.Join(p.dir, "fd")) // the process may have ended
	for _, descriptor := range descriptors {
		file, err := os.Readlink(filepath.Join(p.dir, "fd", descriptor.Name()))
		if err == nil {
			files = append(files, file)
		}
	}
	return files
}
