package machines

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/demand"
	"headroom/tests/lab/image"
	"headroom/tests/lab/wire"
)

// Guest is a VM that plays a demand script, as the guests of tests/lab do.
type Guest struct {
	Name      string
	Demand    string        // script, see tests/lab/demand
	MemoryMiB int           // default 128
	Interval  time.Duration // between two reports; default a second
	// Preallocated lets a guest of KVM occupy all its memory from the start.
	Preallocated bool
	// HasSharedMemory backs a guest of KVM with a shared memfd, as virtiofs requires. It excludes Preallocated.
	HasSharedMemory bool
	// HasTwoDisks is as in [wire.Params]. The caller attaches the disks.
	HasTwoDisks bool
	// LoadAddress, in the network "default" (192.168.122.0/24), makes the guest wait there for StartLoad instead of playing its script.
	LoadAddress string
}

// guestRate is the number of iterations of work per core-second. A guest is emulated twice
// here, so it does much less than one of tests/lab.
const guestRate = 5e6

// images is where the kernel of guests is on every machine.
const images = "/var/lib/libvirt/images"

// StartGuest starts a guest on the machine and returns when its script has started. All
// machines of the group get the guest's files, so that it can move.
func (m *Machine) StartGuest(ctx context.Context, g Guest) error {
	if err := m.DefineGuest(ctx, g); err != nil {
		return err
	}
	return m.BootGuest(ctx, g.Name)
}

// DefineGuest gives the machine a guest that is shut off.
func (m *Machine) DefineGuest(ctx context.Context, g Guest) error {
	if g.MemoryMiB == 0 {
		g.MemoryMiB = 128
	}
	if _, err := demand.Parse(g.Demand); err != nil {
		return err
	}
	guest, err := lab.GuestImage(ctx)
	if err != nil {
		return err
	}
	err = m.group.forEach(ctx, func(ctx context.Context, peer *Machine) error { return peer.prepareForGuests(ctx, guest) })
	if err != nil {
		return err
	}
	_, err = m.RunInput(ctx, strings.NewReader(m.Release.describeGuest(g)), "virsh define /dev/stdin")
	return err
}

// prepareForGuests copies the files of guests to the machine, and starts their network.
func (m *Machine) prepareForGuests(ctx context.Context, guest image.Image) error {
	if _, err := m.Run(ctx, "test -e "+images+"/initrd"); err == nil {
		return nil
	}
	if err := errors.Join(m.CopyTo(ctx, guest.Kernel, filepath.Join(images, "vmlinuz")),
		m.CopyTo(ctx, guest.Initrd, filepath.Join(images, "initrd"))); err != nil {
		return err
	}
	return m.RunQuietly(ctx, "virsh net-autostart default && { virsh net-list --name | grep -qx default || virsh net-start default; }")
}

// BootGuest starts a guest that the machine has, and returns when its script has started.
func (m *Machine) BootGuest(ctx context.Context, guest string) error {
	last, err := m.GuestReport(ctx, guest)
	if err != nil || last.Seq == 0 {
		last.Seq = math.MaxUint64 // it has not run here yet
	}
	hangsAt := time.Now().Add(readyLimit / 2)
	return m.retry(ctx, func() error {
		// On emulated processors a guest sometimes dies before its kernel has said a word. Under KVM it may also hang.
		if !m.Release.hasXen() && time.Now().After(hangsAt) {
			hangsAt = hangsAt.Add(readyLimit)
			_, _ = m.Run(ctx, "virsh destroy "+guest) // it may have died as well
		}
		if _, err := m.Run(ctx, fmt.Sprintf("virsh list --name | grep -qx %[1]s || virsh start %[1]s", guest)); err != nil {
			return err
		}
		r, err := m.GuestReport(ctx, guest)
		if err == nil && (r.Seq == 0 || r.Seq >= last.Seq) { // each boot numbers its reports anew
			err = fmt.Errorf("guest %s has not begun to work", guest)
		}
		return err
	})
}

// WaitGuestReport waits until a guest has sent a report on this machine after report
// number after. Reports are numbered on when the guest moves.
func (m *Machine) WaitGuestReport(ctx context.Context, guest string, after uint64) error {
	return m.retry(ctx, func() error {
		r, err := m.GuestReport(ctx, guest)
		if err != nil || r.Seq > after {
			return err
		}
		out, err := m.Run(ctx, "tail -c 600 "+m.Release.consolePath(guest))
		return errors.Join(fmt.Errorf("guest %s has not worked on: its console says: %s", guest, out), err)
	})
}

// NextGuestReport waits until a guest has sent another report, and returns that.
func (m *Machine) NextGuestReport(ctx context.Context, guest string) (wire.Report, error) {
	r, err := m.GuestReport(ctx, guest)
	if err == nil {
		err = m.WaitGuestReport(ctx, guest, r.Seq+1) // number r.Seq+1 may have begun before the call
	}
	if err != nil {
		return wire.Report{}, err
	}
	return m.GuestReport(ctx, guest)
}

// GuestReport returns the last progress that a guest has reported on this machine.
func (m *Machine) GuestReport(ctx context.Context, guest string) (wire.Report, error) {
	all, err := m.GuestReports(ctx, guest)
	if err != nil || len(all) == 0 {
		return wire.Report{}, err
	}
	return all[len(all)-1], nil
}

// GuestReports returns the last reports of a guest on this machine, at least ten if there
// are as many.
func (m *Machine) GuestReports(ctx context.Context, guest string) ([]wire.Report, error) {
	out, err := m.Run(ctx, "tail -c 1000 "+m.Release.consolePath(guest))
	if err != nil {
		return nil, err
	}
	var all []wire.Report
	for line := range strings.Lines(out) {
		if r, err := wire.ParseReport(line); err == nil {
			all = append(all, r)
		}
	}
	return all, nil
}
