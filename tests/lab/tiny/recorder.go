package tiny

import (
	"context"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
)

//go:embed recorder.asm
var recorderSource string

// SectorBytes is the size of the boot sector and of a record.
const SectorBytes = 512

// BuildRecorder is Build for a guest that writes numbered records to its disk, six times a second.
func BuildRecorder(ctx context.Context, path string, isBusy bool) error {
	return Assemble(ctx, recorderSource, path, isBusy)
}

// Records describes what such a guest has written since its last boot.
type Records struct {
	BootID uint32
	Count  uint32
}

// ReadRecords reads a disk of at least two sectors. It returns an error if a record is missing.
func ReadRecords(disk []byte) (Records, error) {
	found := Records{BootID: binary.LittleEndian.Uint32(disk[SectorBytes+4:])}
	for sector := uint32(1); int(sector) < len(disk)/SectorBytes; sector++ {
		record := disk[sector*SectorBytes:]
		number, bootID := binary.LittleEndian.Uint32(record), binary.LittleEndian.Uint32(record[4:])
		if number != sector || bootID != found.BootID {
			continue
		}
		found.Count++
		if found.Count != sector {
			return Records{}, fmt.Errorf("record %d is missing", found.Count)
		}
	}
	return found, nil
}

// CheckContinues returns an error unless the records are the earlier ones, and possibly more.
func (r Records) CheckContinues(earlier Records) error {
	if r.BootID != earlier.BootID {
		return errors.New("the records are those of another boot")
	}
	if r.Count < earlier.Count {
		return fmt.Errorf("%d of %d records are left", r.Count, earlier.Count)
	}
	return nil
}
