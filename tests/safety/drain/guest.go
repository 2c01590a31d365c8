package drain

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"

	"headroom/tests/lab/tiny"
)

// A guest's disk has the boot sector, the records, random data from payloadOffset on, and a hole.
const (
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
	if err := tiny.BuildRecorder(ctx, path, isBusy); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(payload, payloadOffset)
	return errors.Join(err, f.Truncate(diskBytes), f.Close())
}

// readDisk returns an error if a record is missing or the payload differs.
func readDisk(disk io.Reader, payload []byte) (tiny.Records, error) {
	content := make([]byte, payloadOffset+len(payload))
	if _, err := io.ReadFull(disk, content); err != nil {
		return tiny.Records{}, fmt.Errorf("read the disk: %w", err)
	}
	if !bytes.Equal(content[payloadOffset:], payload) {
		return tiny.Records{}, errors.New("the disk's data differs")
	}
	return tiny.ReadRecords(content[:payloadOffset])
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
