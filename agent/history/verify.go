package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"google.golang.org/protobuf/proto"
)

// verifyTables checks the manifest and the tables of a closed database, and changes no file.
// Badger cannot be left to do that. It ends the process on a damaged table, from a goroutine of
// its own, and it deletes the tables that a truncated manifest no longer lists.
func verifyTables(o badger.Options) error {
	manifest, err := readManifest(o)
	if err != nil {
		return fmt.Errorf("%s: %w", badger.ManifestFilename, err)
	}
	var lastID, lastVersion uint64
	for id := range manifest.Tables {
		version, err := verifyTable(table.NewFilename(id, o.Dir))
		if err != nil {
			return fmt.Errorf("table %s: %w", table.IDToFilename(id), err)
		}
		lastID = max(lastID, id)
		lastVersion = max(lastVersion, version)
	}
	if len(manifest.Tables) == 0 && manifest.Deletions > 0 {
		return nil // a compaction found only deleted keys, and a crash may have left its input
	}
	return verifyUnlistedTables(o.Dir, lastID, lastVersion)
}

// readManifest returns an empty manifest for a new database.
func readManifest(o badger.Options) (badger.Manifest, error) {
	file, err := os.Open(filepath.Join(o.Dir, badger.ManifestFilename))
	if errors.Is(err, fs.ErrNotExist) && len(findFiles(o.Dir, "*.sst")) == 0 {
		return badger.Manifest{}, nil
	}
	if err != nil {
		return badger.Manifest{}, err
	}
	defer file.Close()
	manifest, _, err := badger.ReplayManifestFile(file, o.ExternalMagicVersion, o)
	return manifest, err
}

// verifyUnlistedTables checks the tables that are newer than those of the manifest. A crash may
// leave such a table, but then it is incomplete, or its commits are also in a listed table or a log.
func verifyUnlistedTables(dir string, lastID, lastVersion uint64) error {
	for _, path := range findFiles(dir, "*.sst") {
		if id, _ := table.ParseFileID(path); id <= lastID {
			continue
		}
		version, err := verifyTable(path)
		if err == nil && version > lastVersion && version < findFirstLoggedVersion(dir) {
			return fmt.Errorf("%s has lost table %s", badger.ManifestFilename, filepath.Base(path))
		}
	}
	return nil
}

// findFirstLoggedVersion returns the version of the oldest commit in the write-ahead logs.
// It is math.MaxUint64 if there is no log, and 0 if the oldest log has no readable commit.
func findFirstLoggedVersion(dir string) uint64 {
	logs := findFiles(dir, "*.mem")
	if len(logs) == 0 {
		return math.MaxUint64
	}
	file, err := os.Open(logs[0])
	if err != nil {
		return 0
	}
	defer file.Close()
	const maxKeySize = 2 * maxName
	entry, err := io.ReadAll(io.NewSectionReader(file, logHeaderSize+entryFlagsSize, 2*maxKeySize))
	if err != nil {
		return 0
	}
	r := &payloadReader{b: entry}
	keySize := r.readUvarint(maxKeySize)
	r.readUvarint(math.MaxUint32) // size of the value
	r.readUvarint(math.MaxUint64) // expiry
	if r.err != nil || keySize > uint64(len(r.b)) {
		return 0
	}
	return y.ParseTs(r.b[:keySize])
}

var errChecksum = errors.New("wrong checksum")

// verifyTable checks all checksums of a table, and returns the version of its newest commit.
// A table consists of blocks and an index, each followed by its checksum.
func verifyTable(path string) (uint64, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	content, checksum := cutTrailer(content)
	blocks, rawIndex := cutTrailer(content)
	if !matchesChecksum(rawIndex, checksum) {
		return 0, errChecksum
	}
	return verifyBlocks(blocks, rawIndex)
}

// verifyBlocks checks the blocks that an index lists. FlatBuffers has no verifier for Go, and panics on a malformed index.
func verifyBlocks(blocks, rawIndex []byte) (version uint64, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("malformed index: %v", cause)
		}
	}()
	index := fb.GetRootAsTableIndex(rawIndex, 0)
	var block fb.BlockOffset
	for i := range index.OffsetsLength() {
		index.Offsets(&block, i)
		start := int(block.Offset())
		end := start + int(block.Len())
		if end > len(blocks) || !matchesChecksum(cutTrailer(blocks[start:end])) {
			return 0, errChecksum
		}
	}
	return index.MaxVersion(), nil
}

// cutTrailer splits off the field whose size is in the last four bytes of b.
// Both results are nil if the size is impossible.
func cutTrailer(b []byte) (rest, trailer []byte) {
	end := len(b) - 4
	if end < 0 {
		return nil, nil
	}
	start := end - int(binary.BigEndian.Uint32(b[end:]))
	if start < 0 {
		return nil, nil
	}
	return b[:start], b[start:end]
}

func matchesChecksum(data, encoded []byte) bool {
	var checksum pb.Checksum
	if len(data) == 0 || proto.Unmarshal(encoded, &checksum) != nil {
		return false
	}
	return checksum.Algo == pb.Checksum_CRC32C && y.VerifyChecksum(data, &checksum) == nil
}
