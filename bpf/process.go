package bpf

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// process is a process that the sampler reads.
type process struct {
	pid int
	// pidfd refers to the process, so that another one with the same PID is not taken
	// for it. It is -1 if there is none.
	pidfd int
	// startTime is the start time of the process in the tier's own unit, or 0 before
	// the first sample. Together with pid it identifies the process.
	startTime uint64
	// goneReason tells why the process will not be read again. readProblem tells why
	// the latest sample could not read it. If both are empty, the counters are valid.
	goneReason, readProblem string
	// overLimit is set if the latest sample had too few records for its threads.
	overLimit bool
	// ioDenied is set if the tier is not allowed to read the I/O counters.
	ioDenied bool
	// unchanged is set if the latest sample found no change, except perhaps of the
	// memory.
	unchanged bool
	counters  processCounters
}

// openProcess returns the process with the given PID. If there is none, goneReason is
// set.
func openProcess(pid int) *process {
	p := &process{pid: pid, pidfd: -1, readProblem: "not sampled yet"}
	fd, err := unix.PidfdOpen(pid, 0)
	switch {
	case err == nil:
		p.pidfd = fd
	case errors.Is(err, unix.ENOSYS): // before Linux 5.3: startTime alone must do
	case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE): // likewise without a free descriptor
	case errors.Is(err, unix.ESRCH):
		p.markGone("is gone")
	default:
		p.markGone("cannot be opened: " + err.Error())
	}
	return p
}

func (p *process) isReadable() bool { return p.goneReason == "" && p.readProblem == "" }

func (p *process) problem() string {
	if p.goneReason != "" {
		return p.goneReason
	}
	return p.readProblem
}

// markGone sets goneReason. The process is not read again.
func (p *process) markGone(why string) {
	p.goneReason = fmt.Sprintf("process %d %s", p.pid, why)
	p.close()
}

// checkStartTime reports whether a process with this start time is still the same one.
// The first start time is accepted if the process is alive afterwards, because its PID
// cannot have been reused before that.
func (p *process) checkStartTime(start uint64) bool {
	switch {
	case p.startTime == start:
		return true
	case p.startTime != 0:
		p.markGone("is gone, and its PID belongs to another process")
		return false
	case p.pidfd >= 0 && hasExited(p.pidfd):
		p.markGone("is gone")
		return false
	}
	p.startTime = start
	return true
}

func (p *process) close() {
	if p.pidfd >= 0 {
		_ = unix.Close(p.pidfd)
		p.pidfd = -1
	}
}

// hasExited reports whether the process behind a pidfd has exited.
func hasExited(pidfd int) bool {
	fds := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}
	n, err := unix.Poll(fds, 0)
	return err == nil && n > 0
}
