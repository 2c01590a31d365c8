package drain

import (
	"bytes"
	"encoding/binary"
	"testing"

	"headroom/tests/lab/tiny"
)

func TestEachKindOfLossIsFound(t *testing.T) {
	earlier := tiny.Records{BootID: 7, Count: 3}
	for name, c := range map[string]struct {
		bootIDs  []uint32 // of the sectors from 1 on; 0: never written
		payload  string
		isIntact bool
	}{
		"unchanged":            {[]uint32{7, 7, 7}, "data", true},
		"continued":            {[]uint32{7, 7, 7, 7}, "data", true},
		"over an earlier boot": {[]uint32{7, 7, 7, 5, 5}, "data", true},
		"lost write":           {[]uint32{7, 7, 7, 0, 7}, "data", false},
		"lost overwrite":       {[]uint32{7, 7, 7, 5, 7}, "data", false},
		"stale copy":           {[]uint32{7, 7}, "data", false},
		"restarted":            {[]uint32{8, 8, 8, 8}, "data", false},
		"only the base image":  {nil, "data", false},
		"other data":           {[]uint32{7, 7, 7}, "date", false},
		"truncated":            {[]uint32{7, 7, 7}, "da", false},
	} {
		disk := make([]byte, payloadOffset+len(c.payload))
		copy(disk[payloadOffset:], c.payload)
		for i, bootID := range c.bootIDs {
			if sector := uint32(i + 1); bootID != 0 {
				binary.LittleEndian.PutUint32(disk[sector*tiny.SectorBytes:], sector)
				binary.LittleEndian.PutUint32(disk[sector*tiny.SectorBytes+4:], bootID)
			}
		}
		found, err := readDisk(bytes.NewReader(disk), []byte("data"))
		if err == nil {
			err = found.CheckContinues(earlier)
		}
		if (err == nil) != c.isIntact {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}
