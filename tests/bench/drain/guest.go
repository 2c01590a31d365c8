package main

import (
	"bytes"
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"headroom/tests/lab/tiny"
)

//go:embed guest.asm
var guestSource string

// A guest's disk has the boot sector, the records, random data from payloadOffset on, and a hole.
const (
	sectorBytes   = 512
	payloadOffset = 16 << 20
	payloadBytes  = 80 << 20
	diskBytes     = 256 << 20
)

func newPayload() []byte {
	payload := make([]byte, payloadBytes)
	rand.Read(payload)
	return payload
}

// writeImage writes the raw disk image of a guest.
func writeImage(ctx context.Context, path string, payload []byte, isBusy bool) error {
	if err := tiny.Assemble(ctx, guestSource, path, isBusy); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(payload, payloadOffset)
	return errors.Join(err, f.Truncate(diskBytes), f.Close())
}

// records describes what a guest has written since its last boot.
type records struct {
	bootID uint32
	count  uint32
}

// readDisk returns an error if a record is missing or the payload differs.
func readDisk(disk io.Reader, payload []byte) (records, error) {
	content := make([]byte, payloadOffset+len(payload))
	if _, err := io.ReadFull(disk, content); err != nil {
		return records{}, fmt.Errorf("read the disk: %w", err)
	}
	if !bytes.Equal(content[payloadOffset:], payload) {
		return records{}, errors.New("the disk's data differs")
	}
	found := records{bootID: binary.LittleEndian.Uint32(content[sectorBytes+4:])}
	for sector := uint32(1); sector < payloadOffset/sectorBytes; sector++ {
		record := content[sector*sectorBytes:]
		number, bootID := binary.LittleEndian.Uint32(record), binary.LittleEndian.Uint32(record[4:])
		if number != sector || bootID != found.bootID {
			continue
		}
		found.count++
		if found.count != sector {
			return records{}, fmt.Errorf("record %d is missing", found.count)
		}
	}
	return found, nil
}

// checkContinues returns an error unless the records are the earlier ones, and possibly more.
func (r records) checkContinues(earlier records) error {
	if r.bootID != earlier.bootID {
		return errors.New("the records are those of another boot")
	}
	if r.count < earlier.count {
		return fmt.Errorf("%d of %d records are left", r.count, earlier.count)
	}
	return nil
}

// findEndorsementKey returns the RSA modulus of the first certificate in swtpm's state. Each new TPM has another.
func findEndorsementKey(state []byte) ([]byte, error) {
	const modulusBytes = 256
	derHeader := []byte{0x02, 0x82, 0x01, 0x01, 0x00}
	_, rest, _ := bytes.Cut(state, derHeader)
	if len(rest) < modulusBytes {
		return nil, errors.New("the TPM has no endorsement key")
	}
	return rest[:modulusBytes], nil
}
