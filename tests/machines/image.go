package machines

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

//go:embed image.sh
var imageScript string

const cacheDir = "/var/cache/headroom-machines"

// Dir is the folder of the images and the saved machines, which are built anew if it is
// removed. Its name depends on what they are made with.
var Dir = filepath.Join(cacheDir, fmt.Sprintf("%x", sha256.Sum256([]byte(imageScript+kernelParameters+xenParameters+kvmCPU+xenCPU)))[:12])

// snapshot is the name of the saved state in a machine's disk.
const snapshot = "booted"

// savedDisk is the disk of a machine with its saved state. Each machine has its own,
// because its address and its identity are part of the state.
func savedDisk(r Release, number int) string {
	return filepath.Join(Dir, fmt.Sprintf("hv%d-%s.saved", number, r))
}

// lockCache waits until no other process uses Dir. Closing the file frees it.
func lockCache() (*os.File, error) {
	if err := os.MkdirAll(Dir, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(Dir, ".lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// Prepare does in advance the slow work of the first Up for each list of releases.
func Prepare(ctx context.Context, groups ...[]Release) error {
	if err := buildImages(ctx, slices.Concat(groups...)...); err != nil {
		return err
	}
	for _, releases := range groups {
		if err := saveMachines(ctx, releases); err != nil {
			return err
		}
	}
	return nil
}

// buildImages builds the images of the releases that have none, all at the same time: most of a
// build uses one core.
func buildImages(ctx context.Context, releases ...Release) error {
	if err := Available(); err != nil {
		return err
	}
	lock, err := lockCache()
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := removeOldCaches(); err != nil {
		return err
	}
	// One failure does not cancel the others: a build that is killed leaves mounts.
	var builds errgroup.Group
	for _, r := range slices.Compact(slices.Sorted(slices.Values(releases))) {
		builds.Go(func() error { return buildImage(ctx, r) })
	}
	return builds.Wait()
}

// saveMachines boots and saves the machines of a group that are missing. Concurrent callers wait for
// each other.
func saveMachines(ctx context.Context, releases []Release) error {
	lock, err := lockCache()
	if err != nil {
		return err
	}
	defer lock.Close()
	var missing []*Machine
	for i, r := range releases {
		if _, err := os.Stat(savedDisk(r, i+1)); errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, &Machine{Release: r, number: i + 1})
		}
	}
	if len(missing) == 0 {
		return nil
	}
	g, err := newGroup()
	if err != nil {
		return err
	}
	saves, ctx := errgroup.WithContext(ctx)
	for _, m := range missing {
		m.group = g
		saves.Go(func() error { return m.bootAndSave(ctx) })
	}
	return errors.Join(saves.Wait(), g.Down())
}

// removeOldCaches removes the folders of other versions of the script that were not used
// for a week.
func removeOldCaches() error {
	now := time.Now()
	if err := os.Chtimes(Dir, now, now); err != nil {
		return err
	}
	entries, err := os.ReadDir(cacheDir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && now.Sub(info.ModTime()) > 7*24*time.Hour {
			if err := os.RemoveAll(filepath.Join(cacheDir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

func buildImage(ctx context.Context, r Release) error {
	if _, err := os.Stat(filepath.Join(Dir, string(r)+".raw")); err == nil {
		return nil
	}
	fmt.Fprintf(os.Stderr, "building an image of Debian %s: this takes some minutes, once\n", r)
	cmd := exec.CommandContext(ctx, "bash", "-c", imageScript, "image.sh", string(r))
	cmd.Dir = Dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("image of Debian %s: %w: %s", r, err, lastLines(string(out), 12))
	}
	return nil
}

// bootAndSave starts a machine for the first time and saves it when libvirt or Incus has examined
// its QEMU, which takes long under emulation.
func (m *Machine) bootAndSave(ctx context.Context) error {
	disk := m.group.outsidePath(m.Name() + ".qcow2")
	base := filepath.Join(Dir, string(m.Release)+".raw")
	if out, err := exec.CommandContext(ctx, "qemu-img", "create", "-q", "-f", "qcow2", "-b", base, "-F", "raw", disk).CombinedOutput(); err != nil {
		return fmt.Errorf("disk of %s: %w: %s", m.Name(), err, out)
	}
	if err := m.startQEMU(); err != nil {
		return err
	}
	if err := m.waitReady(ctx, m.Release.examineQEMU()); err != nil {
		return err
	}
	if _, err := m.Run(ctx, "sync; echo 3 >/proc/sys/vm/drop_caches"); err != nil {
		return err
	}
	for _, command := range []string{"stop", "savevm " + snapshot} {
		if _, err := m.monitor(command); err != nil {
			return err
		}
	}
	_, _ = m.monitor("quit") // QEMU ends without an answer
	select {
	case <-m.ended:
	case <-ctx.Done():
		return ctx.Err()
	}
	saved := savedDisk(m.Release, m.number)
	if err := copyFile(disk, saved+".tmp"); err != nil {
		return err
	}
	return os.Rename(saved+".tmp", saved)
}
