package history

import (
	"crypto/rand"
	"os"
	"testing"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

func readWrittenBytes(t *testing.T) uint64 {
	self, err := procfs.Self()
	must(t, err)
	counters, err := self.IO()
	must(t, err)
	return counters.WriteBytes
}

// A hypervisor has little free memory, so its kernel reclaims the page cache. Only a file system with large folios can fail this test.
func TestSyncWritesLittleAfterThePageCacheIsReclaimed(t *testing.T) {
	const syncs, blobSize, maxAmplification = 100, 32 << 10, 3
	dir := t.TempDir()
	s := openTest(t, dir, &clock{now: epoch}, nil)
	for _, path := range findFiles(dir, "*.mem") {
		log, err := os.Open(path)
		must(t, err)
		must(t, unix.Fadvise(int(log.Fd()), 0, 0, unix.FADV_DONTNEED))
		must(t, log.Close())
	}

	blob := make([]byte, blobSize)
	_, _ = rand.Read(blob) // never fails
	before := readWrittenBytes(t)
	for range syncs {
		must(t, s.PutBlob("model", blob))
		must(t, s.Sync())
	}
	perSync := (readWrittenBytes(t) - before) / syncs
	t.Logf("a sync writes %d bytes", perSync)
	if perSync > maxAmplification*blobSize {
		t.Errorf("that is over %d times the %d new bytes", maxAmplification, blobSize)
	}
}
