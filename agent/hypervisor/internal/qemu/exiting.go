package qemu

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// exitingFlag is PF_EXITING in the flags of a thread (include/linux/sched.h). A thread with it
// never returns from the kernel.
const exitingFlag = 0x4

// IsExiting reports whether all threads of a process are ending, or have ended.
func (t *Processes) IsExiting(pid int) bool {
	dir := filepath.Join(t.ProcDir, strconv.Itoa(pid))
	if !isThreadExiting(dir) { // that of QEMU's main loop, which ends the others
		return false
	}
	threads, err := os.ReadDir(filepath.Join(dir, "task"))
	if err != nil {
		return isGone(err)
	}
	for _, thread := range threads {
		if !isThreadExiting(filepath.Join(dir, "task", thread.Name())) {
			return false
		}
	}
	return true
}

// isGone reports whether a file of /proc could not be read because its process has ended.
func isGone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) }

// isThreadExiting reads the stat file in the folder of a thread.
func isThreadExiting(dir string) bool {
	b, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return isGone(err)
	}
	const flags = 6 // place after the name, which may have spaces
	fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
	if len(fields) <= flags {
		return false
	}
	n, err := strconv.ParseUint(string(fields[flags]), 10, 32)
	return err == nil && n&exitingFlag != 0
}
