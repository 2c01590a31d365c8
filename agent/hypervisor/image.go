package hypervisor

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirtxml"
)

// findImage returns what is known of the image from the description of its disk, or nil if such
// a disk cannot be copied.
func findImage(x *libvirtxml.DomainDisk) *Image {
	s := x.Source
	switch {
	case s == nil || s.File == nil || s.Encryption != nil || s.Reservations != nil || s.Slices != nil || s.DataStore != nil,
		x.Device != "" && x.Device != "disk", x.ReadOnly != nil, x.Shareable != nil, x.Transient != nil, x.Mirror != nil,
		x.Driver == nil || x.Driver.Type != FormatRaw && x.Driver.Type != FormatQcow2:
		return nil
	}
	return &Image{Format: x.Driver.Type}
}

// describeImage completes the image of a disk that only this host has. It returns why the disk
// cannot be copied.
func (d *Libvirt) describeImage(ctx context.Context, disk *Disk) error {
	image, err := lookAtStorage(ctx, d, disk, func() (Image, error) { return readImage(disk.Source, disk.Image.Format) })
	if err == nil {
		disk.Image = &image
	}
	return err
}

// readImage reads the sizes of an image file, while a VM may use it.
func readImage(path, format string) (Image, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return Image{}, err
	}
	defer f.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return Image{}, err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG {
		return Image{}, errors.New("it is no regular file")
	}
	const statBlock = 512
	image := Image{Format: format, Size: st.Size, Allocated: st.Blocks * statBlock}
	if format == FormatQcow2 {
		if image.Size, err = readQcow2Size(f); err != nil {
			return Image{}, err
		}
	}
	if image.Size <= 0 {
		return Image{}, errors.New("it is empty")
	}
	return image, nil
}

// qcow2Header is the begin of a qcow2 file: docs/interop/qcow2.txt of QEMU.
type qcow2Header struct {
	Magic                [4]byte
	Version              uint32
	BackingOffset        uint64
	BackingSize          uint32
	ClusterBits          uint32
	Size                 uint64
	Crypt                uint32
	L1Size               uint32
	L1Offset             uint64
	RefcountOffset       uint64
	RefcountClusters     uint32
	Snapshots            uint32
	SnapshotsOffset      uint64
	IncompatibleFeatures uint64 // from version 3 on
}

// externalData is the feature of a qcow2 file whose data is in another file.
const externalData = 1 << 2

// readQcow2Size returns the size of the disk in a qcow2 file. It returns an error if a copy of
// that disk alone would lose something.
func readQcow2Size(r io.Reader) (int64, error) {
	var h qcow2Header
	if err := binary.Read(r, binary.BigEndian, &h); err != nil {
		return 0, fmt.Errorf("read its header: %w", err)
	}
	switch {
	case !bytes.Equal(h.Magic[:], []byte("QFI\xfb")) || h.Version < 2:
		return 0, errors.New("it is no qcow2 file")
	case h.BackingOffset != 0:
		return 0, errors.New("it is based on another image")
	case h.Crypt != 0:
		return 0, errors.New("it is encrypted")
	case h.Snapshots != 0:
		return 0, errors.New("it has snapshots, which a copy would lose: `qemu-img snapshot` lists and deletes them")
	case h.Version > 2 && h.IncompatibleFeatures&externalData != 0:
		return 0, errors.New("its data is in another file")
	case h.Size > 1<<62:
		return 0, errors.New("its header is damaged")
	}
	return int64(h.Size), nil
}
