package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/libvirt/imagefile"
	"headroom/agent/platform"
	"headroom/internal/guestspec"
	"headroom/planner/negotiate"
)

// receiver is the destination's side of one transfer.
type receiver struct {
	*Transfers
	conn  *conn
	lease *Lease
	// permitted has the disks that are here so far, and paths their paths by those on the source.
	permitted hypervisor.Arrival
	paths     map[string]string
}

func (r *receiver) receive(ctx context.Context) error {
	m, err := readMessage[manifest](r.conn)
	if err != nil {
		return err
	}
	if r.lease.IsOffline != (m.Definition != "") {
		return errors.New("the VM was started or shut down after this host had checked it: try again")
	}
	unlock, err := r.vmLocks.Lock(ctx, string(r.lease.VM))
	if err != nil {
		return err
	}
	defer unlock()
	if err := r.settleLocked(ctx, r.lease.VM); err != nil {
		return err
	}
	r.opts.Images.Settle(ctx) // what a failed attempt has left would take the names
	if err := r.receiveDisks(ctx); err != nil {
		return err
	}
	if err := r.receiveDefinitions(ctx, &m); err != nil {
		return err
	}
	r.updateArrival(r.lease.Token, func(a *arrival) { a.disks = r.permitted.Disks })
	return writeMessage(r.conn, request{Op: opDone, Paths: r.paths})
}

func (r *receiver) receiveDisks(ctx context.Context) error {
	p, err := r.admitDisks(ctx, r.lease)
	if err != nil {
		return err
	}
	for _, disk := range p.present {
		if needsSamples(disk) {
			if err := r.compareSamples(disk.Source); err != nil {
				return fmt.Errorf("disk %s: %w", disk.Target, err)
			}
		}
		r.permitted.Permit(disk)
	}
	for _, f := range p.files {
		if err := r.receiveDisk(ctx, &f); err != nil {
			return fmt.Errorf("disk %s (%s): %w", f.Target, f.File.Path, err)
		}
	}
	return nil
}

// receiveDisk gets one file, records its lineage, and lets the VM use it.
func (r *receiver) receiveDisk(ctx context.Context, f *plannedFile) error {
	inherited, err := r.askAttributes(f.File.Path)
	if err != nil {
		return err
	}
	if f.isReadOnly() {
		unlock, err := r.fileLocks.Lock(ctx, f.wantedPath())
		if err != nil {
			return err
		}
		defer unlock()
	}
	path, err := r.receiveFile(ctx, f, inherited)
	if err != nil {
		return err
	}
	r.paths[f.File.Path] = path
	local := f.Disk
	local.File = new(*f.File)
	local.File.Path = path
	local.File.Backing = cmp.Or(r.paths[f.File.Backing], f.File.Backing)
	r.permitted.Permit(local)
	if inherited.Lineage == "" {
		return nil
	}
	isNew := slices.Contains(r.opts.Images.ListCreated(r.lease.imageOwner()), path)
	return r.opts.Lineages.NoteReceived(ctx, local, inherited.Lineage, isNew)
}

// needsSamples reports whether only the content of a disk can show that both hosts open the same one.
func needsSamples(disk platform.Disk) bool {
	return strings.HasPrefix(disk.Identity, platform.DeviceIdentity) && disk.Pool == ""
}

// sampleRounds is how often blocks that differ are compared: the VM may have written them in between.
const sampleRounds = 8

func (r *receiver) compareSamples(path string) error {
	device, err := imagefile.Open(path)
	if err != nil {
		return err
	}
	defer device.Close()
	hasMatched := make([]bool, imagefile.SampleCount)
	var before []imagefile.Digest
	for range sampleRounds {
		theirs, err := r.askDigests(request{Op: opSamples, Path: path, Length: device.Length}, imagefile.SampleCount)
		if err != nil {
			return err
		}
		ours, err := device.SampleBlocks()
		if err != nil {
			return err
		}
		for i := range hasMatched {
			isBeingWritten := before != nil && before[i] != ours[i] // this host sees the VM's writes
			hasMatched[i] = hasMatched[i] || ours[i] == theirs[i] || isBeingWritten
		}
		if !slices.Contains(hasMatched, false) {
			return nil
		}
		before = ours
	}
	return fmt.Errorf("%s has other data here, so it is not the same device: remove its directory from libvirt.shared_paths", path)
}

func (r *receiver) askDigests(asked request, count int) ([]imagefile.Digest, error) {
	if err := writeMessage(r.conn, asked); err != nil {
		return nil, err
	}
	answer, err := readMessage[reply](r.conn)
	if err == nil && len(answer.Digests) != count {
		err = fmt.Errorf("the source has sent %d digests instead of %d", len(answer.Digests), count)
	}
	return answer.Digests, err
}

func (r *receiver) askDigest(path string, length int64) (imagefile.Digest, error) {
	digests, err := r.askDigests(request{Op: opDigest, Path: path, Length: length}, 1)
	if err != nil {
		return "", err
	}
	return digests[0], nil
}

func (r *receiver) relocate(text string) string {
	return hypervisor.Relocate(text, listRelocations(r.lease.Disks, r.paths))
}

// listRelocations returns where the destination has the files among a VM's disks.
func listRelocations(disks []platform.Disk, paths map[string]string) (migrations []hypervisor.Relocation) {
	for _, disk := range disks {
		if f := disk.File; f != nil && paths[f.Path] != "" {
			migrations = append(migrations, hypervisor.Relocation{From: f.Path, To: paths[f.Path], Pool: disk.Pool, IsDevice: f.IsDevice})
		}
	}
	return migrations
}

// receiveDefinitions checks and stores what this host defines if it gets the VM.
func (r *receiver) receiveDefinitions(ctx context.Context, m *manifest) error {
	b := bundle{Token: r.lease.Token, Name: r.lease.Arrival.Name, From: r.lease.From}
	for _, snapshot := range m.Snapshots {
		snapshot.Definition = r.relocate(snapshot.Definition)
		b.Snapshots = append(b.Snapshots, snapshot)
	}
	if err := r.permitted.CheckSnapshots(b.Snapshots); err != nil {
		return err
	}
	if r.lease.IsOffline {
		b.Definition = r.relocate(m.Definition)
		if err := r.stageOffline(ctx, &b, m.State); err != nil {
			return err
		}
	}
	if b.isEmpty() {
		return nil
	}
	b.IsComplete = true
	return r.bundles.save(b)
}

// stageOffline prepares everything that a VM which is shut off needs here, except for its definition in libvirt.
func (r *receiver) stageOffline(ctx context.Context, b *bundle, lengths map[string]int64) error {
	if err := r.permitted.CheckStored(b.Definition); err != nil {
		return err
	}
	dom, err := hypervisor.ParseIncoming(b.Definition)
	if err != nil {
		return err
	}
	if dom.Metadata.Lease != string(b.Lease) || dom.Metadata.Attempt != uint64(b.Attempt) {
		return errors.New("its definition does not carry the token of this migration")
	}
	files, err := r.opts.Host.ListStateFiles(b.Definition)
	if err != nil {
		return err
	}
	for path := range lengths {
		if !slices.ContainsFunc(files, func(f hypervisor.StateFile) bool { return f.Path == path }) {
			return fmt.Errorf("%.200q is not a state file of this VM", path)
		}
	}
	if err := r.opts.Host.ValidateDefinition(ctx, b.Definition); err != nil {
		return err
	}
	for _, file := range files {
		if err := r.receiveStateFile(ctx, b, file, lengths[file.Path]); err != nil {
			return err
		}
	}
	return r.opts.Migrations.AdmitArrival(ctx, negotiate.PrepareCheck{VM: b.VM, Source: b.From, Attempt: b.Attempt, Lease: b.Lease})
}

// receiveStateFile makes a state file what it is on the source. With the length 0 it does not exist there, and
// one from an earlier stay of the VM must not come into effect.
func (r *receiver) receiveStateFile(ctx context.Context, b *bundle, file hypervisor.StateFile, length int64) error {
	if err := r.opts.Host.CheckStateFile(ctx, string(b.VM), file.Path); err != nil {
		return err
	}
	if length <= 0 {
		return r.opts.Host.DeleteStateFile(ctx, file.Path)
	}
	if file.Format == guestspec.FormatSave {
		return errManagedSave
	}
	wanted := content{sourcePath: file.Path, format: file.Format, length: length}
	if _, err := os.Lstat(file.Path); err == nil {
		digest, err := r.askDigest(file.Path, length)
		if err != nil || r.hasContent(ctx, file.Path, &wanted, digest) { // on shared storage it is the source's own file
			return err
		}
	}
	wanted.guard = newSpaceGuard(findExistingParent(file.Path))
	if err := wanted.guard.checkUsable(length); err != nil {
		return err
	}
	b.Written = append(b.Written, file.Path)
	if err := r.bundles.save(*b); err != nil {
		return err
	}
	return r.download(ctx, file.Path, &wanted, func(data hypervisor.Content) error {
		return r.opts.Host.WriteStateFile(ctx, file.Path, length, data)
	})
}

func findExistingParent(path string) string {
	dir := filepath.Dir(path)
	if _, err := os.Stat(dir); err != nil && dir != path {
		return findExistingParent(dir)
	}
	return dir
}
