package host

import (
	"bytes"
	"debug/elf"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
)

// versionBanner begins the text that QEMU prints for --version.
const versionBanner = "QEMU emulator version "

// QEMUVersions reads the versions of running QEMU processes from their executables. The kernel keeps such a file after
// an update has replaced it. The zero value is ready for concurrent use.
type QEMUVersions struct {
	mu     sync.Mutex
	byFile map[executable]string // guarded by mu
}

// executable identifies one build of a program.
type executable struct {
	device, inode uint64
	modifiedAt    syscall.Timespec
}

// Find returns a text such as "10.0.2 (Debian 1:10.0.2+ds-2)", or "" if the version of a process cannot be read.
func (v *QEMUVersions) Find(procDir string, pid int) string {
	file, err := os.Open(filepath.Join(procDir, strconv.Itoa(pid), "exe"))
	if err != nil {
		return ""
	}
	defer file.Close()

	var stat syscall.Stat_t
	if err := syscall.Fstat(int(file.Fd()), &stat); err != nil {
		return ""
	}

	key := executable{device: stat.Dev, inode: stat.Ino, modifiedAt: stat.Mtim}

	v.mu.Lock()
	defer v.mu.Unlock()

	if version, isKnown := v.byFile[key]; isKnown {
		return version
	}

	constants, err := readConstants(file)
	if err != nil {
		return ""
	}

	_, banner, _ := bytes.Cut(constants, []byte(versionBanner))
	version, _, _ := bytes.Cut(banner, []byte("\n"))

	if v.byFile == nil {
		v.byFile = map[executable]string{}
	}

	v.byFile[key] = string(version)

	return v.byFile[key]
}

// readConstants returns the read-only data of a program.
func readConstants(file *os.File) ([]byte, error) {
	program, err := elf.NewFile(file)
	if err != nil {
		return nil, err
	}

	section := program.Section(".rodata")
	if section == nil {
		return nil, nil
	}

	return section.Data()
}
