package images

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"headroom/agent/hypervisor"
	"headroom/agent/internal/support/shell"
	"headroom/planner/negotiate"
)

// modTimeReader is a Hypervisor that tells when an image was last written.
type modTimeReader interface {
	ReadModTime(ctx context.Context, path string) (time.Time, error)
}

var _ modTimeReader = (*hypervisor.Libvirt)(nil)

// findDeparture returns how the migration of a record, or a retry of it, has ended; the zero value if that is not known.
func (k *Keeper) findDeparture(ctx context.Context, r *Record) (negotiate.SourceRecord, error) {
	if k.opts.FindDeparture == nil {
		return negotiate.SourceRecord{}, nil
	}
	departure, err := k.opts.FindDeparture(ctx, r.VM)
	if err != nil || departure.Attempt < r.Attempt {
		return negotiate.SourceRecord{}, err
	}
	return departure, nil
}

// addModTimes returns a copy of images with ModifiedAt.
func (k *Keeper) addModTimes(ctx context.Context, images []Image) ([]Image, error) {
	images = slices.Clone(images)
	for i := range images {
		at, err := k.readModTime(ctx, images[i].Path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		images[i].ModifiedAt = at
	}
	return images, nil
}

func (k *Keeper) readModTime(ctx context.Context, path string) (time.Time, error) {
	if reader, ok := k.opts.Hypervisor.(modTimeReader); ok {
		return reader.ReadModTime(ctx, path)
	}
	return time.Time{}, nil
}

// checkStale returns an error if an image that was left behind may have data that exists nowhere else.
func (k *Keeper) checkStale(ctx context.Context, r *Record, image *Image) error {
	if isPresent, err := k.isPresent(ctx, image); err != nil || !isPresent {
		return err
	}
	remedy := "if nothing needs it, run `virsh vol-delete " + shell.Quote(image.Path) + "`"
	if r.IsUnconfirmed {
		return fmt.Errorf("%s may be the only copy, because %s has not confirmed the arrival of %s: %s", image.Path, r.Peer, r.Name, remedy)
	}
	if image.ModifiedAt.IsZero() {
		return nil
	}
	at, err := k.readModTime(ctx, image.Path)
	if err == nil && !at.Equal(image.ModifiedAt) {
		return fmt.Errorf("%s has been modified since %s left it behind: %s", image.Path, r.Name, remedy)
	}
	return err
}
