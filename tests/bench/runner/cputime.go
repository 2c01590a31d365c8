package runner

import (
	"syscall"
	"time"
)

// CPUTime returns what this process has used, with all threads and garbage collection. Unlike the
// time on the clock it hardly depends on what else the machine does.
func CPUTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
