package bpf

import (
	"errors"
	"fmt"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/btf"
	"github.com/cilium/ebpf/link"

	"headroom/bpf/internal/kern"
)

// Exits contains KVM's counters of a VM's virtual CPUs, as of the latest sample. They
// count since each virtual CPU was created and never fall. If VCPUs is 0, the VM does
// not use KVM, and the counters mean nothing.
type Exits struct {
	VCPUs               int
	All, Halt, IO, MMIO uint64
	PageFaults          uint64 // guest memory accesses for which KVM had to map a page
	HaltWait            time.Duration
	// HaltPoll is the part of the vCPUs' CPU time in which KVM spun while the guest was idle.
	HaltPoll time.Duration
}

// Exits returns what FeatureExits has read for one VM. It fails with ErrFeatureOff or
// ErrUnknownTarget.
func (s *Sampler) Exits(id string) (Exits, error) {
	r, v, err := findFeatureAndVM[*exitsReader](s, FeatureExits, id)
	if err != nil {
		return Exits{}, err
	}
	return r.totals[v.index], nil
}

// exitsReader implements FeatureExits.
type exitsReader struct {
	objects    kern.ExitsObjects
	iter       *link.Iter
	memory     sharedMemory
	indexByPID indexMap[uint32]
	counts     vmArray[kern.ExitsExitCounts]
	totals     []Exits // by vm.index; the highest values so far
	buf        [64]byte
}

func openExits(opts Options) (featureReader, error) {
	kvm, err := kvmTypes()
	if err != nil {
		return nil, err
	}
	spec, err := kern.LoadExits()
	if err != nil {
		return nil, err
	}
	spec.Maps[kern.ExitsMapVmByTgid].MaxEntries = uint32(opts.MaxTargets)
	spec.Maps[kern.ExitsMapCounts].MaxEntries = uint32(opts.MaxTargets)
	r := &exitsReader{totals: make([]Exits, opts.MaxTargets)}
	if err := r.loadProgram(spec, kvm); err != nil {
		return nil, errors.Join(explainLoadError("BTF and the file iterator (mainline 5.8 or a backport)", err), r.close())
	}
	return r, nil
}

// kvmTypes returns the type information of KVM's module, or nothing if KVM is built
// into the kernel.
func kvmTypes() ([]*btf.Spec, error) {
	kernel, err := btf.LoadKernelSpec()
	if err != nil {
		return nil, fmt.Errorf("%w: needs BTF: %w", ErrNotSupported, err)
	}
	var vcpu *btf.Struct
	if kernel.TypeByName("kvm_vcpu", &vcpu) == nil && len(vcpu.Members) > 0 {
		return nil, nil
	}
	module, err := btf.LoadKernelModuleSpec("kvm")
	if err != nil {
		return nil, fmt.Errorf("%w: needs KVM, built in or as a loaded module with BTF: %w", ErrNotSupported, err)
	}
	return []*btf.Spec{module}, nil
}

func (r *exitsReader) loadProgram(spec *ebpf.CollectionSpec, kvm []*btf.Spec) (err error) {
	opts := &ebpf.CollectionOptions{Programs: ebpf.ProgramOptions{ExtraRelocationTargets: kvm}}
	if err = spec.LoadAndAssign(&r.objects, opts); err != nil {
		return err
	}
	r.indexByPID.bpfMap = r.objects.VmByTgid
	if r.counts.values, err = mapArray[kern.ExitsExitCounts](&r.memory, r.objects.Counts); err != nil {
		return err
	}
	r.iter, err = link.AttachIter(link.IterOptions{Program: r.objects.ReadVcpuStats})
	return err
}

func (r *exitsReader) setVMs(vms []*vm) error {
	before := r.counts.owners
	r.counts.setVMs(vms)
	for i, v := range r.counts.owners {
		if i >= len(before) || before[i] != v {
			r.totals[i] = Exits{}
		}
	}
	return r.indexByPID.replaceAll(indexByPID(vms))
}

func (r *exitsReader) onSample() error {
	clear(r.counts.values)
	if err := readIter(r.iter.FD(), r.buf[:]); err != nil {
		return err
	}
	for i := range r.counts.owners {
		c, to := &r.counts.values[i], &r.totals[i]
		if r.counts.owners[i] == nil {
			continue
		}
		to.VCPUs = int(c.Vcpus)
		raiseTo(&to.All, c.All)
		raiseTo(&to.Halt, c.Halt)
		raiseTo(&to.IO, c.Io)
		raiseTo(&to.MMIO, c.Mmio)
		raiseTo(&to.PageFaults, c.PageFaults)
		to.HaltWait = max(to.HaltWait, time.Duration(c.HaltWait))
		to.HaltPoll = max(to.HaltPoll, time.Duration(c.HaltPoll))
	}
	return nil
}

func (r *exitsReader) close() error {
	errs := []error{r.memory.close()}
	if r.iter != nil {
		errs = append(errs, r.iter.Close())
	}
	return errors.Join(append(errs, r.objects.Close())...)
}
