package history

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/y"
	"google.golang.org/protobuf/proto"
)

func FuzzReadCheckpoint(f *testing.F) {
	f.Add((&checkpoint{version: 7}).encode())
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, checkpointName), content, 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := readCheckpoint(dir); err == nil && !bytes.Equal(c.encode(), content) {
			t.Errorf("read as %+v", c)
		}
	})
}

func appendTrailer(b, trailer []byte) []byte {
	return binary.BigEndian.AppendUint32(slices.Concat(b, trailer), uint32(len(trailer)))
}

// The index also gets a correct checksum, which no mutation would find.
func FuzzVerifyTable(f *testing.F) {
	f.Add([]byte("block"), []byte{8, 0, 0, 0, 4, 0, 4, 0, 4, 0, 0, 0})
	f.Add([]byte{}, []byte{1})
	path := filepath.Join(f.TempDir(), "000001.sst")
	f.Fuzz(func(t *testing.T, blocks, index []byte) {
		checksum, err := proto.Marshal(&pb.Checksum{Sum: y.CalculateChecksum(index, pb.Checksum_CRC32C)})
		if err != nil {
			t.Fatal(err)
		}
		for _, content := range [][]byte{blocks, appendTrailer(appendTrailer(blocks, index), checksum)} {
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			if version, err := verifyTable(path); err != nil && version != 0 {
				t.Errorf("a damaged table has version %d", version)
			}
		}
	})
}
