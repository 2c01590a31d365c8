package hypervisor

import (
	"fmt"
	"os"
	"strings"
	"sync"

	"libvirt.org/go/libvirtxml"
)

// hugePageSize returns the size in KiB of the huge pages that a VM consists of; 0 for none.
func hugePageSize(x *libvirtxml.DomainMemoryBacking) int {
	if x == nil || x.MemoryHugePages == nil {
		return 0
	}
	pages := x.MemoryHugePages.Hugepages
	if len(pages) == 0 || pages[0].Size == 0 {
		return defaultHugePage()
	}
	for _, page := range pages {
		// libvirt takes the system's page size to mean ordinary memory.
		if size := int(inMiB(page.Size, page.Unit) * 1024); size > os.Getpagesize()/1024 {
			return size
		}
	}
	return 0
}

// defaultHugePage is the size of the huge pages that VMs get which ask for no size.
var defaultHugePage = sync.OnceValue(func() int {
	const usual = 2048
	b, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return usual
	}
	_, rest, _ := strings.Cut(string(b), "\nHugepagesize:")
	var size int
	if _, err := fmt.Sscan(rest, &size); err != nil || size <= 0 {
		return usual
	}
	return size
})
