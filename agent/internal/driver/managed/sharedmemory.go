package managed

import (
	"fmt"
	"os"
	"strings"
)

// hasSharedMemory asks the kernel, because a manager chooses the memory's backend by its version and the VM's devices.
func hasSharedMemory(pid int) bool {
	const leastKiB = 16 << 10 // a guest occupies more, and QEMU's own shared buffers less

	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return false // the process has ended
	}

	_, value, _ := strings.Cut(string(status), "\nRssShmem:")
	var sharedKiB int
	_, err = fmt.Sscan(value, &sharedKiB)
	return err == nil && sharedKiB >= leastKiB
}
