package proxmox

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/klauspost/compress/zstd"

	"headroom/internal/fileio"
)

// rowCache keeps statistics between assessments, until they can have a new row. The zero value keeps nothing. It
// reports no errors: what cannot be written or read is fetched again.
//
// Each reply has a file, whose modification time is its expiry. The file is a frame of zstd, with a checksum, and has
// one column of rows after the other.
type rowCache struct {
	dir string
	// cluster only enters the hashes that name the files.
	cluster []string
}

const (
	// cacheSuffix has the version of the format.
	cacheSuffix   = ".rows1"
	figureBytes   = 8
	rowFigures    = 15
	rowBytes      = (1 + rowFigures) * figureBytes
	maxCacheBytes = 2 * maxRows * rowBytes

	// settleTime is how long after its end a row may still be blank.
	settleTime = 5 * time.Minute
)

// The options are valid.
var (
	cacheEncoder = sync.OnceValue(func() *zstd.Encoder {
		encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<18))
		return encoder
	})
	cacheDecoder = sync.OnceValue(func() *zstd.Decoder {
		decoder, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxCacheBytes))
		return decoder
	})
)

// openRowCache removes the expired files. Names and addresses repeat between clusters, so cluster should include the
// token: it is unique, and another token may see less.
func openRowCache(dir string, cluster ...string) rowCache {
	if os.MkdirAll(dir, 0o700) != nil || !isPrivate(dir) {
		return rowCache{}
	}

	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if strings.HasSuffix(path, cacheSuffix) && !isCurrent(path) {
			_ = os.Remove(path)
		}
	}

	return rowCache{dir: dir, cluster: cluster}
}

func isPrivate(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.Mode().Perm()&0o077 == 0 && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}

func isCurrent(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.ModTime().After(time.Now())
}

func (c rowCache) findFile(request statisticsRequest) string {
	key := fmt.Appendf(nil, "%q %q %f", c.cluster, request.formatPath(), request.created)
	return filepath.Join(c.dir, fmt.Sprintf("%x%s", sha256.Sum256(key), cacheSuffix))
}

// load returns nil unless it has current rows.
func (c rowCache) load(request statisticsRequest) []row {
	path := c.findFile(request)
	if c.dir == "" || !isCurrent(path) {
		return nil
	}

	packed, err := fileio.ReadAtMost(path, maxCacheBytes)
	if err != nil {
		return nil
	}

	return unpackRows(packed)
}

func (c rowCache) store(request statisticsRequest, rows []row) {
	expiry := findExpiry(rows, time.Now())
	if c.dir == "" || !expiry.After(time.Now()) {
		return
	}

	path := c.findFile(request)
	if os.WriteFile(path, packRows(rows), 0o600) == nil {
		_ = os.Chtimes(path, time.Time{}, expiry)
	}
}

// findExpiry returns when the node can have a new row. A wrong clock here delays that by at most a step.
func findExpiry(rows []row, now time.Time) time.Time {
	if len(rows) < 2 {
		return now
	}

	last, step := rows[len(rows)-1], min(longestYearRow, findFirstStep(rows[len(rows)-2:]))

	age := now.Sub(last.Time.asTime())
	if last.isBlank() && age < settleTime {
		return now
	}

	return now.Add(step - max(0, age))
}

func (r *row) listFigures() [rowFigures]**number {
	return [...]**number{
		&r.CPU, &r.CPUs, &r.Memory, &r.Used, &r.DiskRead, &r.DiskWrite, &r.NetIn, &r.NetOut, &r.MaxMemory,
		&r.CPUPressure, &r.MemoryPressure, &r.NodeMemory, &r.ZFSCache, &r.UsedSpace, &r.TotalSpace,
	}
}

// packRows writes the times first, and NaN for an absent figure.
func packRows(rows []row) []byte {
	columns := make([]byte, len(rows)*rowBytes)
	put := func(column, i int, value float64) {
		binary.LittleEndian.PutUint64(columns[(column*len(rows)+i)*figureBytes:], math.Float64bits(value))
	}

	for i := range rows {
		put(0, i, float64(rows[i].Time))

		for column, figure := range rows[i].listFigures() {
			if *figure == nil {
				put(1+column, i, math.NaN())
			} else {
				put(1+column, i, float64(**figure))
			}
		}
	}

	return cacheEncoder().EncodeAll(columns, nil)
}

// unpackRows returns nil for a damaged file.
func unpackRows(packed []byte) []row {
	columns, err := cacheDecoder().DecodeAll(packed, nil)
	if err != nil || len(columns) == 0 || len(columns)%rowBytes != 0 {
		return nil
	}

	values := make([]number, len(columns)/figureBytes)
	for i := range values {
		values[i] = number(math.Float64frombits(binary.LittleEndian.Uint64(columns[i*figureBytes:])))
	}

	rows := make([]row, len(columns)/rowBytes)
	for i := range rows {
		rows[i].Time = values[i]

		for column, figure := range rows[i].listFigures() {
			value := &values[(1+column)*len(rows)+i]
			if !math.IsNaN(float64(*value)) {
				*figure = value
			}
		}
	}

	return rows
}
