package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"libvirt.org/go/libvirt"

	"headroom/agent/internal/imagefile"
)

// Content produces a file by calling write with ascending offsets. What it skips reads as zeros.
type Content func(write func(offset int64, data []byte) error) error

// WriteVolume fills a raw volume that CreateVolume has just created. The data is on disk when it returns.
func (d *Libvirt) WriteVolume(ctx context.Context, path string, content Content) error {
	return d.useImagePool(path, func(c *libvirt.Connect, pool *libvirt.StoragePool) error {
		return uploadVolume(ctx, c, pool, path, content)
	})
}

func uploadVolume(ctx context.Context, c *libvirt.Connect, pool *libvirt.StoragePool, path string, content Content) error {
	file, err := imagefile.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	volume, err := pool.LookupStorageVolByName(filepath.Base(path))
	if err != nil {
		return err
	}
	defer func() { _ = volume.Free() }() // fails only for a volume that is not one
	stream, err := c.NewStream(0)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Free() }() // as above
	if err := volume.Upload(stream, 0, 0, libvirt.STORAGE_VOL_UPLOAD_SPARSE_STREAM); err != nil {
		return err
	}
	u := upload{stream: stream, file: file}
	err = content(func(offset int64, data []byte) error { return u.write(ctx, offset, data) })
	if err == nil {
		err = u.write(ctx, file.Length, nil)
	}
	if err != nil {
		_ = stream.Abort() // fails if the stream has already failed
		return err
	}
	if err := stream.Finish(); err != nil {
		return err
	}
	return errors.Join(file.Sync(), syncDirectory(filepath.Dir(path)))
}

// upload writes a file through a stream of libvirt.
type upload struct {
	stream *libvirt.Stream
	file   *imagefile.File
	offset int64
}

// zeroChunk has the size of the largest message of a stream.
var zeroChunk [240 << 10]byte

func (u *upload) write(ctx context.Context, offset int64, data []byte) error {
	if offset < u.offset || offset > u.file.Length-int64(len(data)) {
		return fmt.Errorf("the data at offset %d is out of order, or outside of the file", offset)
	}
	for u.file.IsDevice && u.offset < offset { // a device has no holes
		if err := u.send(ctx, zeroChunk[:min(int64(len(zeroChunk)), offset-u.offset)]); err != nil {
			return err
		}
	}
	if u.offset < offset {
		if err := u.stream.SendHole(offset-u.offset, 0); err != nil {
			return err
		}
		u.offset = offset
	}
	return u.send(ctx, data)
}

func (u *upload) send(ctx context.Context, data []byte) error {
	for len(data) > 0 && ctx.Err() == nil {
		n, err := u.stream.Send(data[:min(len(data), len(zeroChunk))])
		if err != nil {
			return err
		}
		data = data[n:]
		u.offset += int64(n)
	}
	return context.Cause(ctx)
}

func syncDirectory(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
