package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"libvirt.org/go/libvirt"

	"headroom/agent/libvirt/definition"
	"headroom/agent/platform"
	"headroom/internal/guestspec"
	"headroom/internal/shell"
)

// maxSnapshots limits the snapshots of a VM that migrates.
const maxSnapshots = 128

// Snapshot is libvirt's metadata of a snapshot. The data is in the VM's images.
type Snapshot struct {
	Name       string `json:"name"`
	Definition string `json:"definition"`
	IsCurrent  bool   `json:"current,omitempty"`
}

// visitSnapshots calls fn for each snapshot of a VM, parents first, until it fails.
func visitSnapshots(dom *libvirt.Domain, fn func(name string, s *libvirt.DomainSnapshot) error) error {
	list, err := dom.ListAllSnapshots(libvirt.DOMAIN_SNAPSHOT_LIST_TOPOLOGICAL)
	if hasErrorCode(err, libvirt.ERR_NO_SUPPORT) {
		return nil
	}
	for i := range list {
		var name string
		if err == nil {
			name, err = list[i].GetName()
		}
		if err == nil {
			err = fn(name, &list[i])
		}
		_ = list[i].Free() // fails only for a snapshot that is not one
	}
	return err
}

func (d *dialect) listSnapshotNames(dom *libvirt.Domain) (names []string, err error) {
	if !d.complete {
		return nil, nil
	}
	err = visitSnapshots(dom, func(name string, _ *libvirt.DomainSnapshot) error {
		names = append(names, name)
		return nil
	})
	return names, err
}

func (d *dialect) readSnapshots(dom *libvirt.Domain) (all []Snapshot, err error) {
	if !d.complete {
		return nil, nil
	}
	err = visitSnapshots(dom, func(name string, s *libvirt.DomainSnapshot) error {
		text, err := s.GetXMLDesc(libvirt.DOMAIN_SNAPSHOT_XML_SECURE)
		if err != nil {
			return err
		}
		isCurrent, err := s.IsCurrent(0)
		all = append(all, Snapshot{Name: name, Definition: text, IsCurrent: isCurrent})
		return err
	})
	return all, err
}

// ForgetSnapshots removes the metadata of snapshots, because libvirt migrates no VM that has any. The caller must
// have stored them. Children go first, so that the rest is consistent after a failure.
func (d *Libvirt) ForgetSnapshots(ctx context.Context, id string, snapshots []Snapshot) error {
	return d.changeDomainToEnd(ctx, id, "remove the snapshot metadata of", func(dom *libvirt.Domain) error {
		for _, s := range slices.Backward(snapshots) {
			found, err := dom.SnapshotLookupByName(s.Name, 0)
			if err != nil {
				return err
			}
			if err := errors.Join(found.Delete(libvirt.DOMAIN_SNAPSHOT_DELETE_METADATA_ONLY), found.Free()); err != nil {
				return err
			}
		}
		return nil
	})
}

// DefineSnapshots gives a VM the metadata of snapshots, which are listed parents first. It can be repeated.
func (d *Libvirt) DefineSnapshots(ctx context.Context, id string, snapshots []Snapshot) error {
	return d.changeDomainToEnd(ctx, id, "define the snapshots of", func(dom *libvirt.Domain) error {
		for _, s := range snapshots {
			flags := libvirt.DOMAIN_SNAPSHOT_CREATE_REDEFINE
			if s.IsCurrent {
				flags |= libvirt.DOMAIN_SNAPSHOT_CREATE_CURRENT
			}
			made, err := dom.CreateSnapshotXML(s.Definition, flags)
			if err != nil {
				return fmt.Errorf("snapshot %s: %w", s.Name, err)
			}
			_ = made.Free() // fails only for a snapshot that is not one
		}
		name, err := dom.GetName()
		return errors.Join(err, syncDefinitions(filepath.Join(snapshotDir, name)))
	})
}

// savedState is a state to which a VM can return: a snapshot, or its managed save.
type savedState struct {
	name    string // for messages
	remedy  string // for a state that cannot migrate
	domains []platform.Domain
	// files are the overlays and the memory file of an external snapshot.
	files []platform.Disk
	// isPending means that it is the definition for the next start.
	isPending bool
}

// listSnapshotFiles returns what a snapshot has created besides the disks in its definitions.
func listSnapshotFiles(s *definition.Snapshot) (files []platform.Disk) {
	for _, overlay := range s.Overlays {
		files = append(
			files,
			platform.Disk{Target: overlay.Target, Source: overlay.Path, Format: overlay.Format, Image: &guestspec.Image{Format: overlay.Format}},
		)
	}
	if s.MemoryFile != "" {
		files = append(
			files,
			platform.Disk{Target: "memory", Source: s.MemoryFile, Format: guestspec.FormatSave, Image: &guestspec.Image{Format: guestspec.FormatSave}},
		)
	}
	return files
}

// listDisks returns all files that a state names.
func (s *savedState) listDisks() (disks []platform.Disk) {
	for i := range s.domains {
		disks = append(disks, s.domains[i].Disks...)
	}
	return append(disks, s.files...)
}

// explain returns why a state keeps its VM on this host.
func (s *savedState) explain(why string) string {
	return fmt.Sprintf("%s cannot migrate (%s): %s", s.name, why, s.remedy)
}

// addSnapshot adds what a snapshot of a VM needs.
func (all *definitions) addSnapshot(vmName string, s Snapshot) {
	found, err := definition.InspectSnapshot(s.Definition)
	state := savedState{name: "its snapshot " + s.Name, files: listSnapshotFiles(&found)}
	command := shell.FormatCommand("virsh snapshot-delete", "", vmName, s.Name)
	forgetCommand := shell.FormatCommand("virsh snapshot-delete", "--metadata", vmName, s.Name)
	if len(state.files) > 0 { // libvirt cannot merge every external snapshot
		command = forgetCommand
	}
	state.remedy = "if you no longer need it, run `" + command + "`"
	if len(state.files) == 0 { // libvirt deletes no internal snapshot after a disk or a CD has been changed
		state.remedy += ", or, if libvirt refuses, `" + forgetCommand + "`, which leaves its data in the image"
	}
	if err != nil {
		all.blocker = cmp.Or(all.blocker, state.explain(err.Error()))
	}
	all.addState(state, found.Definitions)
}

// addState adds a state with the definitions that the VM has in it.
func (all *definitions) addState(state savedState, texts []string) {
	for _, text := range texts {
		found, err := inspectDefinitions(text, "", true)
		dom, parseErr := parseDomain(text)
		if err = cmp.Or(err, parseErr); err != nil {
			found.blocker = err.Error()
		}
		if found.blocker != "" {
			all.blocker = cmp.Or(all.blocker, state.explain(found.blocker))
		}
		for _, c := range found.claims {
			if c.Saved = true; !hasClaim(all.claims, c) {
				all.claims = append(all.claims, c)
			}
		}
		state.domains = append(state.domains, dom)
	}
	all.states = append(all.states, state)
}

// inspectSnapshots adds the snapshots of a VM to its definitions.
func (d *Libvirt) inspectSnapshots(x *libvirt.Domain, vmName string, all *definitions) error {
	snapshots, err := d.dialect.readSnapshots(x)
	const remedy = "`virsh snapshot-list` shows them, and `virsh snapshot-delete` removes one"
	switch n := len(snapshots); {
	case n > 0 && !d.sendsFiles():
		all.blocker = cmp.Or(all.blocker, fmt.Sprintf("snapshots migrate only if libvirt.migrate_uri is empty, and it has %d: %s", n, remedy))
	case n > maxSnapshots:
		all.blocker = cmp.Or(all.blocker, fmt.Sprintf("at most %d snapshots migrate, and it has %d: %s", maxSnapshots, n, remedy))
	default:
		for _, s := range snapshots {
			all.addSnapshot(vmName, s)
		}
	}
	return err
}
