package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"libvirt.org/go/libvirt"

	"headroom/agent/hypervisor/internal/calls"
	"headroom/agent/hypervisor/internal/storage"
)

// ImageUser is a VM that needs an image.
type ImageUser struct {
	VMName string
	// Writes means that the VM writes to the image, or would after a revert to one of its snapshots.
	Writes bool
}

// FindImageUsers returns the VMs that have an image under any of its names: as a disk, as a backing file, or in a
// snapshot or a managed save. They need not run, and the image need not exist.
func (d *Libvirt) FindImageUsers(ctx context.Context, path string) ([]ImageUser, error) {
	find := func(c *libvirt.Connect) (users []ImageUser, err error) {
		image, err := os.Stat(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		domains, err := c.ListAllDomains(0)
		for i := range domains {
			found, domainErr := d.findUses(ctx, &domains[i], path, image)
			if !calls.HasCode(domainErr, libvirt.ERR_NO_DOMAIN) {
				err = cmp.Or(err, domainErr)
			}
			users = append(users, found...)
			_ = domains[i].Free() // fails only for a domain that is not one
		}
		return users, err
	}
	return calls.Run(ctx, d.storagePool, calls.Call[[]ImageUser]{Subject: "find the users of " + path, Timeout: imageTimeout,
		Fn: func() ([]ImageUser, error) { return calls.WithConnection(d.storagePool, find) }})
}

// findUses is FindImageUsers for one VM. image is nil if there is no file at the path.
func (d *Libvirt) findUses(ctx context.Context, x *libvirt.Domain, path string, image os.FileInfo) (uses []ImageUser, err error) {
	name, err := x.GetName()
	if err != nil || name == trialName {
		return nil, err
	}
	disks, err := d.listAllDisks(x, name)
	if err != nil {
		return nil, err
	}
	for _, l := range d.listPossibleLayers(ctx, disks) {
		if image != nil && errors.Is(l.err, errStorageHangs) {
			return nil, fmt.Errorf("disk %s of %s: %w", l.Target, name, l.err)
		}
		if l.isFile(path, image) {
			uses = append(uses, ImageUser{VMName: name, Writes: !l.ReadOnly})
		}
	}
	return uses, nil
}

// listPossibleLayers is listLayers with the files that libvirt cannot name now: volumes of inactive pools, and what
// lies below an image without a declared format. A guest may have written such a header, so the result can only be a
// reason to keep a file.
func (d *Libvirt) listPossibleLayers(ctx context.Context, disks []Disk) (layers []layer) {
	for _, l := range d.listLayers(ctx, disks, true) {
		isUnread := l.Format == ""
		if l.Pool != "" && l.path == "" && !errors.Is(l.err, errStorageHangs) {
			l.path, l.err = d.guessVolumePath(ctx, &l.Disk)
			isUnread = true
		}
		chain := []layer{l}
		for isUnread && len(chain) < maxChain {
			last := &chain[len(chain)-1]
			last.Format = cmp.Or(last.Format, FormatQcow2)
			chain = d.appendBackingFiles(ctx, chain)
			isUnread = chain[len(chain)-1].Format == ""
		}
		layers = append(layers, chain...)
	}
	return layers
}

// guessVolumePath returns the path that a volume has by the definition of its pool, which need not be active.
func (d *Libvirt) guessVolumePath(ctx context.Context, disk *Disk) (string, error) {
	guess := func(c *libvirt.Connect) (string, error) {
		pool, err := c.LookupStoragePoolByName(disk.Pool)
		if err != nil {
			return "", err
		}
		defer func() { _ = pool.Free() }() // fails only for a pool that is not one
		x, err := readPool(pool)
		if err != nil || x.Target == nil {
			return "", err
		}
		return filepath.Join(x.Target.Path, disk.Source), nil
	}
	return lookAtStorage(ctx, d, disk, func() (string, error) { return calls.WithConnection(d.storagePool, guess) })
}

func (l *layer) isFile(path string, image os.FileInfo) bool {
	if image != nil {
		info, err := os.Stat(l.path)
		return err == nil && os.SameFile(info, image)
	}
	if filepath.Base(l.Source) != filepath.Base(path) {
		return false
	}
	isMissingVolume := l.path == ""
	return isMissingVolume || storage.ResolveLinks(filepath.Dir(l.path)) == storage.ResolveLinks(filepath.Dir(path))
}

// listAllDisks returns the disks in all definitions of a VM.
func (d *Libvirt) listAllDisks(x *libvirt.Domain, name string) (disks []Disk, err error) {
	// A VM that runs may get other disks at its next start.
	for _, flags := range []libvirt.DomainXMLFlags{0, libvirt.DOMAIN_XML_INACTIVE} {
		text, err := x.GetXMLDesc(flags)
		if err != nil {
			return nil, err
		}
		dom, err := parseDomain(text)
		if err != nil {
			return nil, err
		}
		disks = append(disks, dom.Disks...)
	}
	snapshots, err := d.dialect.readSnapshots(x)
	var all definitions
	for _, s := range snapshots {
		all.addSnapshot(name, s)
	}
	if save, err := readManagedSave(managedSavePath(name)); err == nil {
		all.addState(savedState{}, []string{save.Definition})
	}
	for i := range all.states {
		disks = append(disks, all.states[i].listDisks()...)
	}
	return disks, err
}
