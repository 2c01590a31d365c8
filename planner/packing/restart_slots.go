package packing

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"slices"

	"headroom/planner"
)

// A guest of a failed host has a slot on the host on which an operator is to start it. A host keeps few reservations,
// so hundreds of guests share one slot.

// SlotShares has the memory of each guest in a shared slot, by a hash of its ID. A value is never modified.
type SlotShares map[string]planner.MiB

const (
	// MaxShares is how many guests the shared slots of a host have in all.
	MaxShares = 2048
	// MaxShareBytes is how much each adds to MaxHoldBytes.
	MaxShareBytes = 20
)

func hashGuest(id planner.VMID) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(id))) }

// IsValid checks the shares that another host asks for.
func (s SlotShares) IsValid() bool {
	for key, memory := range s {
		if len(key) != len(hashGuest("")) || !isAmount(memory) {
			return false
		}
	}

	return len(s) <= MaxShares
}

// NewRestartSlot returns the slot of a guest of a failed host, without its times. It holds the memory and the rules.
// It holds no cores, because a host that is busy at the moment would refuse those.
func (vm *VM) NewRestartSlot() Reservation {
	need := WithoutForecasts(&vm.Need)
	need.Occupied = 0

	return Reservation{Name: need.Name, Kind: ForNewVM, Need: need}
}

// NewSharedSlot returns one slot for some guests of a failed host, without its times. It holds their ordinary memory.
func NewSharedSlot(name string, failed planner.HostID, guests []*VM) Reservation {
	need := planner.Need{VM: "guests of " + planner.VMID(failed), Name: name}
	shares := SlotShares{}

	for _, vm := range guests {
		need.Hardware.Platform = vm.Need.Hardware.Platform
		shares[hashGuest(vm.Need.VM)] += planner.MiB(math.Ceil(float64(vm.Need.Memory)))
	}

	return Reservation{Name: name, Kind: ForNewVM, Need: need}.WithShares(shares)
}

// WithShares returns a shared slot with other guests.
func (o Reservation) WithShares(shares SlotShares) Reservation {
	o.Shares, o.Need.Memory = shares, 0
	for _, key := range slices.Sorted(maps.Keys(shares)) {
		o.Need.Memory += shares[key]
	}

	return o
}

// WithoutShares returns a shared slot without some guests.
func (o Reservation) WithoutShares(guests ...planner.VMID) Reservation {
	shares := maps.Clone(o.Shares)
	for _, id := range guests {
		delete(shares, hashGuest(id))
	}

	return o.WithShares(shares)
}

// FindRestartSlot returns nil if the host holds none for a guest, shared or not.
func (s *HostReport) FindRestartSlot(vm *VM) *Reservation {
	key := hashGuest(vm.Need.VM)

	for i := range s.Holds {
		o := &s.Holds[i]
		_, hasShare := o.Shares[key]

		if o.Kind == ForNewVM && (hasShare || isSameVM(&vm.Need, &o.Need)) {
			return o
		}
	}

	return nil
}

func (s *HostReport) withoutRestartSlot(vm *VM) *HostReport {
	slot := s.FindRestartSlot(vm)
	if slot == nil {
		return s
	}

	report := *s
	report.Holds = slices.DeleteFunc(slices.Clone(s.Holds), func(o Reservation) bool { return o.Name == slot.Name })
	report.releaseMemory(&slot.Need)

	if len(slot.Shares) > 1 {
		rest := slot.WithoutShares(vm.Need.VM)
		report.Holds = append(report.Holds, rest)
		report.allocateMemory(&rest.Need)
	}

	return &report
}
