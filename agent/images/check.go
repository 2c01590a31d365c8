package images

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"headroom/agent/hypervisor"
	"headroom/internal/measure"
	"headroom/internal/shell"
	"headroom/planner/negotiate"
)

// CheckRoom returns why the disks of another host's VM cannot be copied to this host. It serves a
// Hypervisor that tells nothing about its pools but FreeSpace.
func (k *Keeper) CheckRoom(ctx context.Context, vm negotiate.VMID, disks []hypervisor.Disk) []string {
	needed := map[string]int64{}
	var dirs []string
	for _, d := range disks {
		dir := filepath.Dir(d.Source)
		if needed[dir] == 0 {
			dirs = append(dirs, dir)
		}
		needed[dir] += d.Image.SpaceForCopy()
	}
	var out []string
	for _, dir := range dirs {
		free, err := k.opts.Hypervisor.FreeSpace(ctx, dir)
		free -= k.spaceForOthers(vm, dir)
		switch {
		case errors.Is(err, hypervisor.ErrNoPool):
			out = append(out, fmt.Sprintf("its disks need a storage pool for the directory %s here: "+
				"`virsh pool-define-as NAME dir --target %s`, then pool-start and pool-autostart", dir, shell.Quote(dir)))
		case err != nil:
			out = append(out, fmt.Sprintf("its disks cannot be copied to %s here: %v", dir, err))
		case free < needed[dir]:
			needs, has := measure.Sizes(float64(needed[dir])/(1<<20), float64(max(0, free))/(1<<20))
			out = append(out, fmt.Sprintf("its disks need %s in %s, where %s are free", needs, dir, has))
		}
	}
	return out
}

// spaceForOthers returns what the disks of other VMs that come may still take in a folder.
func (k *Keeper) spaceForOthers(vm negotiate.VMID, dir string) int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	sum := int64(0)
	for i := range k.records {
		if r := &k.records[i]; r.State == Arriving && r.VM != vm {
			for _, image := range r.Images {
				if filepath.Dir(image.Path) == dir {
					sum += image.Size
				}
			}
		}
	}
	return sum
}

// CheckLeft returns an error if a file is an image that was left behind. No VM may use it as its
// disk, even if an operator has declared its folder to be the same on every host.
func (k *Keeper) CheckLeft(ctx context.Context, path string) error {
	r, image, ok := k.findLeft(path)
	if !ok {
		return nil
	}
	id, err := k.opts.Hypervisor.IdentifyImage(ctx, path)
	if err == nil && id != image.Identity {
		return nil // another file has its name now
	}
	return fmt.Errorf("%s is the old image that %s left behind here on %s: `headroom images` lists it", path, r.Name, r.At.Format("2006-01-02"))
}

func (k *Keeper) findLeft(path string) (Record, Image, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range k.records {
		for _, image := range r.Images {
			if r.State == Left && image.Path == path {
				return r, image, true
			}
		}
	}
	return Record{}, Image{}, false
}
