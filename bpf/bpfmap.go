package bpf

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// sharedMemory is memory that is shared with BPF programs.
type sharedMemory [][]byte

// mapArray maps the values of a BPF array map into memory. The kernel aligns them to 8
// bytes. So does Go, because the size of every T used here is a multiple of 8.
func mapArray[T any](to *sharedMemory, m *ebpf.Map) ([]T, error) {
	n := int(m.MaxEntries())
	size := n * int(m.ValueSize())
	page := os.Getpagesize()
	mem, err := unix.Mmap(m.FD(), 0, (size+page-1)/page*page, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map BPF array: %w", err)
	}
	*to = append(*to, mem)
	return unsafe.Slice((*T)(unsafe.Pointer(&mem[0])), n), nil
}

func (m *sharedMemory) close() error {
	var errs []error
	for _, mem := range *m {
		errs = append(errs, unix.Munmap(mem))
	}
	*m = nil
	return errors.Join(errs...)
}

// indexMap is a BPF hash map from a kernel ID, like a PID, to an index. Programs use it
// to find out which VM or process something belongs to.
type indexMap[K comparable] struct {
	bpfMap  *ebpf.Map
	current map[K]uint32
}

// replaceAll replaces the content of the map.
func (m *indexMap[K]) replaceAll(indexes map[K]uint32) error {
	for key := range m.current {
		if _, stays := indexes[key]; stays {
			continue
		}
		if err := m.bpfMap.Delete(key); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("delete from BPF map: %w", err)
		}
	}
	for key, index := range indexes {
		if err := m.bpfMap.Put(key, index); err != nil {
			return fmt.Errorf("write to BPF map: %w", err)
		}
	}
	m.current = indexes
	return nil
}

// vmArray is a BPF array map with one element for each VM, at vm.index.
type vmArray[T any] struct {
	values []T
	owners []*vm
}

// setVMs clears the elements of new VMs. The program must have stopped counting for
// their previous owners.
func (a *vmArray[T]) setVMs(vms []*vm) {
	owners := make([]*vm, len(a.values))
	for _, v := range vms {
		owners[v.index] = v
		if v.index >= len(a.owners) || a.owners[v.index] != v {
			clear(a.values[v.index : v.index+1])
		}
	}
	a.owners = owners
}

// explainLoadError wraps an error of loading a program in ErrNotPermitted or
// ErrNotSupported, and says what is needed.
func explainLoadError(needs string, err error) error {
	var refusal *ebpf.VerifierError
	switch {
	// The verifier answers EACCES to a program that does not fit the kernel.
	case errors.Is(err, unix.EACCES) && errors.As(err, &refusal) && len(refusal.Log) > 0 && hasLoadCapabilities():
		return fmt.Errorf("the kernel's verifier refuses the program; upgrade headroom, or report this with the kernel's version: %w", err)
	// If one of the two capabilities is missing, the error may also be EINVAL.
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES), !hasLoadCapabilities():
		return fmt.Errorf("%w: give the agent CAP_BPF and CAP_PERFMON: %w", ErrNotPermitted, err)
	case errors.Is(err, ebpf.ErrNotSupported):
		return fmt.Errorf("%w: needs %s: %w", ErrNotSupported, needs, err)
	}
	return err
}

// hasLoadCapabilities reports whether this thread has the capabilities to load
// programs.
func hasLoadCapabilities() bool {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&header, &sets[0]); err != nil {
		return true // assume it has, and report the kernel's error
	}
	has := func(right int) bool { return sets[right/32].Effective&(1<<(right%32)) != 0 }
	return has(unix.CAP_SYS_ADMIN) || has(unix.CAP_BPF) && has(unix.CAP_PERFMON)
}
