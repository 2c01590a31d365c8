package hypervisor

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"headroom/agent/hypervisor/internal/definition"
	"headroom/agent/hypervisor/internal/storage"
)

// Arrival is what a host has agreed to take in: a VM of another host, with at most this
// memory and as many vCPUs, and with these disks and networks.
type Arrival struct {
	ID, Name  string
	MemoryMiB float64
	VCPUs     int
	Disks     []Disk
	Networks  []string
	// SharedPaths are folders whose files any VM may use, as in Options.
	SharedPaths []string
	// Claims are those that CompareHardware has accepted for the VM.
	Claims []Claim
}

// CopiedDisks returns the disks that are copied to this host.
func (a *Arrival) CopiedDisks() []Disk { return (&Domain{Disks: a.Disks}).CopiedDisks() }

// CheckDescription checks what another host sends to libvirtd about the VM: its description,
// or a migration cookie, which can have a second one. That host may be hostile, and libvirtd
// is root. So everything that looks like a path must be known, and everything that is not
// known to be harmless is an error. An honest host has learned all that before it began: from
// its own look at the definition, or from CompareHardware.
func (a *Arrival) CheckDescription(text string) error {
	all, err := definition.Inspect(text)
	if err != nil {
		return err
	}
	for _, found := range all {
		if why := findBlocker(&found, true); why != "" {
			return errors.New(why)
		}
		d, err := parseDomain(found.Text)
		if err != nil {
			return err
		}
		if err := a.checkDomain(&d); err != nil {
			return fmt.Errorf("it %w, which was not checked for the lease; the lease is for %s as it ran", err, a.Name)
		}
		for _, c := range found.Claims {
			if err := a.checkClaim(newClaim(c)); err != nil {
				return err
			}
		}
	}
	return nil
}

// findBlocker returns why a definition keeps its VM at its host, or "".
func findBlocker(found *definition.Findings, throughTunnel bool) string {
	if found.Blocker == "" && found.NeedsTrust != "" && throughTunnel {
		return found.NeedsTrust + ", and no host lets another one ask for that: " +
			"remove it (virsh edit) and restart the VM, or set libvirt.migrate_uri"
	}
	return found.Blocker
}

// checkClaim returns an error unless the VM may have what its definition names.
func (a *Arrival) checkClaim(c Claim) error {
	switch kindOf(c) {
	case definition.Disk:
		isLeased := func(d Disk) bool {
			_, name, network := strings.Cut(d.Source, ":")
			return c.Value == d.Source || network && c.Value == name
		}
		if !slices.ContainsFunc(a.Disks, isLeased) {
			return fmt.Errorf("its disk %q (%s) was not checked for its lease", c.Value, c.Place)
		}
	case definition.Variables:
		if !hasClaim(a.Claims, c) {
			return fmt.Errorf("its UEFI variables %q are named after another VM, and were not checked for its lease", c.Value)
		}
	case definition.Log:
		if !hasClaim(a.Claims, c) {
			return fmt.Errorf("its log %q could be that of another VM, and was not checked for its lease", c.Value)
		}
	}
	return checkPermitted(c, a.SharedPaths)
}

// checkPermitted returns an error if a claim is for a file that a VM of another host may not use,
// whether it exists or not.
func checkPermitted(c Claim, sharedPaths []string) error {
	isPlain := path.IsAbs(c.Value) && path.Clean(c.Value) == c.Value
	switch kindOf(c) {
	case definition.Emulator:
		if !isPlain || !isEmulator(c.Value) {
			return fmt.Errorf("its emulator %q is not a QEMU that root has installed there: install the same package", c.Value)
		}
	case definition.Firmware, definition.Input, definition.Output:
		isPackaged := kindOf(c) == definition.Firmware && storage.IsWithin(c.Value, "/usr/share")
		if !isPlain || !isPackaged && !storage.IsWithin(c.Value, sharedPaths...) {
			return fmt.Errorf("it uses the file %q (%s): if every host has it and any VM may use it, "+
				"add its folder to libvirt.shared_paths on all hosts and restart their agents", c.Value, c.Place)
		}
	}
	return nil
}

// isEmulator reports whether a path is that of a QEMU which only root can have installed
// on this host.
func isEmulator(file string) bool {
	real, err := filepath.EvalSymlinks(file)
	if err != nil || !strings.Contains(filepath.Base(real), "qemu") {
		return false
	}
	info, err := os.Stat(real)
	if err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o022 != 0 {
		return false
	}
	var fs unix.Statfs_t
	owner, ok := info.Sys().(*syscall.Stat_t)
	// The type of fs.Type differs between architectures.
	return ok && owner.Uid == 0 && unix.Statfs(real, &fs) == nil && !storage.SharedFileSystems[int64(fs.Type)]
}

// checkDomain compares a definition with what the VM may have. The error lacks its subject.
func (a *Arrival) checkDomain(d *Domain) error {
	switch {
	case d.ID != a.ID || d.Name != a.Name:
		return fmt.Errorf("is that of VM %s (%s) instead of %s (%s)", d.Name, d.ID, a.Name, a.ID)
	case d.MaxMemoryMiB > a.MemoryMiB+1:
		return fmt.Errorf("has %.0f MiB of memory instead of %.0f", d.MaxMemoryMiB, a.MemoryMiB)
	case d.VCPUs > a.VCPUs:
		return fmt.Errorf("has %d vCPUs instead of %d", d.VCPUs, a.VCPUs)
	case !d.Migratable:
		return fmt.Errorf("keeps the VM at its host (%s)", d.MigrationBlocker)
	}
	for _, disk := range d.Disks {
		same := func(known Disk) bool {
			// The image that was made for a copy has the format of the lease.
			return disk.Source == known.Source && disk.Pool == known.Pool &&
				(known.Image == nil || disk.Image != nil && disk.Image.Format == known.Image.Format)
		}
		if disk.Source != "" && !slices.ContainsFunc(a.Disks, same) {
			return fmt.Errorf("has another disk %s (%s)", disk.Target, disk.Source)
		}
	}
	for _, network := range d.Networks {
		if !slices.Contains(a.Networks, network) {
			return fmt.Errorf("has another network, %s", network)
		}
	}
	return nil
}
