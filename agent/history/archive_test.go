package history

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"
)

const (
	coarseStep   = 5 * time.Minute
	coarseChunk  = chunkPoints * coarseStep
	archivedDays = 25
	// archivedChunks fill three or four periods.
	archivedChunks = int(archivedDays * 24 * time.Hour / coarseChunk)
)

// listOldPoints returns one point for each chunk before the epoch.
func listOldPoints() (points []Point) {
	for age := archivedChunks; age > 0; age-- {
		value := float64(age)
		at := epoch.Add(-time.Duration(age) * coarseChunk).Truncate(coarseStep).UTC()
		points = append(points, Point{At: at, Min: value, Mean: value, Max: value, P95: value, N: 1})
	}
	return points
}

func importOldPoints(t *testing.T, s *Store, vm string) {
	t.Helper()
	must(t, errors.Join(s.Import(Key{vm, CPUUsed}, listOldPoints()), s.Flush()))
}

func readOldPoints(t *testing.T, s *Store, vm string) []Point {
	t.Helper()
	points, err := s.Range(Key{vm, CPUUsed}, listOldPoints()[0].At, epoch, coarseStep)
	if err != nil {
		t.Error(err)
	}
	return points
}

func checkOldPoints(t *testing.T, s *Store, vms ...string) {
	t.Helper()
	for _, vm := range vms {
		if got := readOldPoints(t, s, vm); !slices.Equal(got, listOldPoints()) {
			t.Errorf("%s has %d of %d points: %v", vm, len(got), archivedChunks, got)
		}
	}
}

// writeReleasedChunks stores the old points in the main database, as earlier releases did.
func writeReleasedChunks(t *testing.T, s *Store, vms ...string) {
	for _, vm := range vms {
		must(t, errors.Join(s.Append(epoch, Key{vm, CPUUsed}, 1), s.Flush()))
		must(t, s.db.Update(func(txn *badger.Txn) (err error) {
			for _, p := range listOldPoints() {
				value, _ := quantize(CPUUsed, p.Mean)
				bucket := p.At.Unix() / 300
				cols := columns{CPUUsed: {slots: []uint8{uint8(bucket % chunkPoints)}, mean: []int64{value}}}
				err = errors.Join(err, txn.Set(chunkKey(300, bucket/chunkPoints, s.vms[vm].id), encodeChunk(&cols)))
			}
			return err
		}))
	}
	s.conversion = conversion{}
}

func finishConversion(t *testing.T, s *Store) {
	t.Helper()
	for range 3 {
		must(t, s.Flush())
	}
	must(t, s.scanKeys(tierPrefix(prefixChunk, 300), func(key []byte) { t.Errorf("chunk %x was not moved", key) }))
}

func TestConversionSurvivesACrashAfterEachStep(t *testing.T) {
	c, dir := &clock{now: epoch}, t.TempDir()
	s := openTest(t, dir, c, nil)
	vms := []string{"a", "b", "c", "d", "e"} // more chunks than one flush moves
	writeReleasedChunks(t, s, vms...)
	chunks, err := s.readUnconvertedChunks()
	must(t, err)
	for _, step := range []func() error{
		func() error { _, err := s.archive.findOrAddPartition(chunks[0].tier, chunks[0].id); return err },
		func() error { return s.archive.writeChunks(chunks) },
		s.Flush,
	} {
		must(t, step())
		crashed := openTest(t, copyCrashed(t, dir), c, nil)
		var reading sync.WaitGroup
		reading.Go(func() { checkOldPoints(t, crashed, vms...) })
		finishConversion(t, crashed)
		reading.Wait()
		checkOldPoints(t, crashed, vms...)
		if crashed.Stats().Damaged {
			t.Error("a crash is reported as damage")
		}
	}
}

func TestImportDuringConversionIsMerged(t *testing.T) {
	s := openTest(t, t.TempDir(), &clock{now: epoch}, nil)
	writeReleasedChunks(t, s, "a")
	must(t, s.Import(Key{"a", RSS}, listOldPoints()))
	finishConversion(t, s)
	checkOldPoints(t, s, "a")
	if got, err := s.Range(Key{"a", RSS}, listOldPoints()[0].At, epoch, coarseStep); len(got) != archivedChunks {
		t.Errorf("%d imported points, %v", len(got), err)
	}
}

func TestOldPeriodsAreNotRewrittenAndExpire(t *testing.T) {
	c, dir := &clock{now: epoch}, t.TempDir()
	s := openTest(t, dir, c, nil)
	importOldPoints(t, s, "a")
	passTime := func(d time.Duration) {
		c.Set(c.Now().Add(d))
		must(t, errors.Join(s.Append(c.Now(), Key{"a", CPUUsed}, 1), s.Flush(), s.Sweep()))
	}
	passTime(idleCheckInterval)
	oldest := s.archive.listPartitions()[0]
	if oldest.db != nil {
		t.Error("an idle partition is open")
	}
	before := listing(oldest.dir)
	passTime(24 * time.Hour)
	checkOldPoints(t, s, "a")
	if after := listing(oldest.dir); after != before {
		t.Errorf("the oldest period had %s, and now has %s", before, after)
	}
	passTime(77 * 24 * time.Hour)
	if _, err := os.Stat(oldest.dir); err == nil {
		t.Error("an expired period is kept")
	}
	if got, want := len(readOldPoints(t, s, "a")), int(12*24*time.Hour/coarseChunk); got != want {
		t.Errorf("%d points are left, want %d", got, want)
	}
}

func TestPeriodsOfAnotherRetentionStayReadable(t *testing.T) {
	c, dir := &clock{now: epoch}, t.TempDir()
	for i, days := range []time.Duration{10, 365} {
		s := openTest(t, dir, c, func(o *Options) { o.Tiers = []Tier{{coarseStep, days * 24 * time.Hour}} })
		importOldPoints(t, s, fmt.Sprint("vm", i))
		must(t, s.Close())
	}
	s := openTest(t, dir, c, nil)
	checkOldPoints(t, s, "vm1")
	if got := len(readOldPoints(t, s, "vm0")); got != 23 {
		t.Errorf("%d points of less than ten days, want 23", got)
	}
}

func TestDamageCostsOnlyItsPeriod(t *testing.T) {
	c, dir := &clock{now: epoch}, filepath.Join(t.TempDir(), "history")
	s := openTest(t, dir, c, nil)
	importOldPoints(t, s, "a")
	must(t, s.Close())
	damaged := s.archive.listPartitions()[1]
	must(t, os.Truncate(findFiles(damaged.dir, "*.sst")[0], 100))
	s = openTest(t, dir, c, nil)
	if !s.Stats().Damaged || len(findFiles(dir+damagedSuffix, "*.sst")) == 0 {
		t.Error("the damage is not reported, or the files are not kept")
	}
	if got, want := len(readOldPoints(t, s, "a")), archivedChunks-int(damaged.end-damaged.first); got != want {
		t.Errorf("%d points are left, want %d", got, want)
	}
}

func TestReusedVMNumberInheritsNoChunks(t *testing.T) {
	c, dir := &clock{now: epoch}, t.TempDir()
	importOldPoints(t, openTest(t, dir, c, nil), "a")
	dir = copyCrashed(t, dir)
	must(t, os.Remove(findFiles(dir, "*.mem")[0]))
	s := openTest(t, dir, c, nil)
	must(t, s.Append(epoch.Add(coarseStep), Key{"b", CPUUsed}, 1))
	if got := readOldPoints(t, s, "b"); len(got) > 0 {
		t.Errorf("a new VM has the points %v", got)
	}
}

func TestPagesOfTablesAreReleased(t *testing.T) {
	c, dir := &clock{now: epoch}, t.TempDir()
	s := openTest(t, dir, c, nil)
	value := make([]byte, 250_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	const blobs = 20
	for i := range blobs {
		must(t, s.PutBlob(fmt.Sprint(i), value))
	}
	must(t, s.Close())
	s = openTest(t, dir, c, nil)
	for range 2 {
		for i := range blobs {
			if got, _, err := s.Blob(fmt.Sprint(i)); !bytes.Equal(got, value) {
				t.Fatalf("blob %d has changed: %v", i, err)
			}
		}
		s.releasePages()
		smaps, err := os.ReadFile("/proc/self/smaps")
		must(t, err)
		_, table, _ := strings.Cut(string(smaps), findFiles(dir, "*.sst")[0])
		_, resident, _ := strings.Cut(table, "Rss:")
		if !strings.HasPrefix(strings.TrimSpace(resident), "0 kB") {
			t.Errorf("the table's resident size is %.30s", resident)
		}
	}
}
