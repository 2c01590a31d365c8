package history

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"headroom/tests/testutil/require"
)

// overwriteValue overwrites the stored value of a key.
func overwriteValue(t *testing.T, db *database, key []byte) {
	t.Helper()
	must(t, db.Update(func(txn *badger.Txn) error { return txn.Set(key, []byte("no frame at all")) }))
}

// TestCrashLeavesEmptyFiles: Badger makes its log files empty before it deletes them, and when it
// creates them. A crash at that moment loses nothing.
func TestCrashLeavesEmptyFiles(t *testing.T) {
	dir, c := filepath.Join(t.TempDir(), "[data"), &clock{now: epoch}
	s := openTest(t, dir, c, nil)
	must(t, s.Append(epoch, Key{"a", CPUUsed}, 1))
	must(t, s.Close())
	for _, name := range []string{"00007.mem", "000007.vlog"} {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		s = openTest(t, dir, c, nil)
		if keys, err := s.Keys(); err != nil || len(keys) != 1 || s.Stats().Damaged {
			t.Errorf("with an empty %s the store has %d series and %+v: %v", name, len(keys), s.Stats(), err)
		}
		must(t, s.Close())
	}
}

func TestDamagedValuesAreSkippedAndCounted(t *testing.T) {
	c := &clock{now: epoch}
	dir := t.TempDir()
	s := openTest(t, dir, c, nil)
	k := Key{"vm1", CPUUsed}
	for i := range 600 {
		c.Set(epoch.Add(time.Duration(i) * time.Second))
		must(t, s.Append(c.Now(), k, 1))
		must(t, s.Flush())
	}
	must(t, s.PutRecord("decision", epoch, "bad", []byte("x")))
	must(t, s.PutRecord("decision", epoch, "good", []byte("y")))
	must(t, s.PutBlob("state", []byte("z")))
	overwriteValue(t, s.db, chunkKey(1, epoch.Unix()/chunkPoints+1, 1))
	overwriteValue(t, s.db, recordKey("decision", epoch, "bad"))
	overwriteValue(t, s.db, blobKey("state"))

	got, err := s.Range(k, epoch, epoch.Add(time.Hour), 0)
	must(t, err)
	if len(got) != 480 {
		t.Errorf("%d points, want the 480 of the other chunks", len(got))
	}
	records, err := s.Records("decision", time.Time{}, "", 0)
	must(t, err)
	if len(records) != 1 || records[0].ID != "good" {
		t.Errorf("records %v", records)
	}
	for name, get := range map[string]func() (bool, error){
		"record": func() (bool, error) { _, ok, err := s.Record("decision", "bad"); return ok, err },
		"blob":   func() (bool, error) { _, ok, err := s.Blob("state"); return ok, err },
	} {
		if ok, err := get(); ok || err != nil {
			t.Errorf("a damaged %s is there: %v, %v", name, ok, err)
		}
	}
	if n := s.Stats().Corrupt; n != 4 {
		t.Errorf("%d counted, want 4", n)
	}

	// The store must also start with damaged logs and entries of VMs.
	overwriteValue(t, s.db, logKey(1, s.logs[0][len(s.logs[0])-1].sequence))
	overwriteValue(t, s.db, vmKey(77))
	must(t, s.Close())
	s = openTest(t, dir, c, nil)
	if st := s.Stats(); st.Corrupt != 2 || st.Damaged || st.VMs != 1 {
		t.Errorf("%+v", st)
	}
}

func TestADatabaseThatDoesNotOpenIsMovedAside(t *testing.T) {
	c := &clock{now: epoch}
	dir := filepath.Join(t.TempDir(), "history")
	s := openTest(t, dir, c, nil)
	must(t, s.PutBlob("state", []byte("z")))
	must(t, s.Close())
	must(t, os.WriteFile(filepath.Join(dir, "MANIFEST"), []byte("not a manifest"), 0o600))
	s = openTest(t, dir, c, nil)
	if !s.Stats().Damaged {
		t.Error("the damage is not reported")
	}
	if _, ok, err := s.Blob("state"); ok || err != nil {
		t.Errorf("%v %v", ok, err)
	}
	must(t, s.PutBlob("state", []byte("new")))
	if b, err := os.ReadFile(filepath.Join(dir+".damaged", "MANIFEST")); err != nil || string(b) != "not a manifest" {
		t.Errorf("the damaged files are not kept: %q, %v", b, err)
	}
}

func TestASecondProcessIsToldWhoHoldsTheDirectory(t *testing.T) {
	dir := t.TempDir()
	c := &clock{now: epoch}
	openTest(t, dir, c, nil)
	_, err := Open(Options{Dir: dir, Logger: discardLog(), MinFree: 1})
	if !errors.Is(err, errLocked) || !strings.Contains(err.Error(), fmt.Sprint("process ", os.Getpid())) {
		t.Errorf("store: %v", err)
	}
	jdir := t.TempDir()
	j, err := OpenJournal(jdir)
	must(t, err)
	defer j.Close()
	if _, err := OpenJournal(jdir); !errors.Is(err, errLocked) {
		t.Errorf("journal: %v", err)
	}
}

//ci:long
func TestAFullDiskStopsWritingAndRecovers(t *testing.T) {
	c := &clock{now: epoch}
	var logged bytes.Buffer
	s := openTest(t, t.TempDir(), c, func(o *Options) {
		o.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelInfo}))
	})
	k := Key{"vm1", CPUUsed}
	must(t, s.Append(c.Now(), k, 1))
	must(t, s.Flush())
	s.db.options.minFree = 1 << 60 // as if the disk had become full
	for i := range 5000 {
		c.Add(time.Second)
		must(t, s.Append(c.Now(), k, 1))
		if i%10 == 0 {
			if err := s.Flush(); !errors.Is(err, ErrDiskFull) || !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("flush: %v", err)
			}
		}
	}
	if err := s.Err(); !errors.Is(err, ErrDiskFull) {
		t.Errorf("Err: %v", err)
	}
	for name, err := range map[string]error{
		"record": s.PutRecord("decision", c.Now(), "1", nil), "blob": s.PutBlob("b", nil),
	} {
		if !errors.Is(err, ErrDiskFull) {
			t.Errorf("%s: %v", name, err)
		}
	}
	st := s.Stats()
	if st.Lost == 0 || st.UnsealedPoints > 3*(maxOpenChunksInMemory+1)*chunkPoints {
		t.Errorf("memory must stay bounded: %+v", st)
	}
	s.db.options.minFree = 1
	for range 20 { // several flushes: the work is spread
		c.Add(time.Second)
		must(t, s.Flush())
	}
	got, err := s.Range(k, c.Now().Add(-10*time.Minute), c.Now(), 0)
	must(t, err)
	if len(got) < 570 || s.Err() != nil {
		t.Errorf("%d points of the last ten minutes, %v", len(got), s.Err())
	}
	// Only the first failed flush must be logged, because logs need disk space too.
	if text := logged.String(); strings.Count(text, "cannot be written") != 1 || strings.Count(text, "written again") != 1 {
		t.Errorf("logged:\n%s", text)
	}
}

// TestOpenWithLessThanMinFree: an agent that starts then still has its migrations to end.
func TestOpenWithLessThanMinFree(t *testing.T) {
	s, err := Open(Options{Dir: t.TempDir(), Logger: discardLog(), MinFree: 1 << 60})
	must(t, err)
	if err := s.PutBlob("b", nil); !errors.Is(err, ErrDiskFull) {
		t.Errorf("a write with too little free space: %v", err)
	}
	if err := s.Close(); !errors.Is(err, ErrDiskFull) { // its last flush
		t.Errorf("close: %v", err)
	}
}

// TestARealFullDiskEndsInAnErrorAndNotInASignal fills a small file system with an open store
// and journal. Without reserved blocks this kills the process.
func TestARealFullDiskEndsInAnErrorAndNotInASignal(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=96m"); err != nil {
		require.Missing(t, require.Privileges, "mount a tmpfs: %v", err)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	c := &clock{now: epoch}
	s, err := Open(Options{Dir: filepath.Join(dir, "history"), Logger: discardLog(), Now: c.Now, MinFree: 32 << 20})
	must(t, err)
	j, err := OpenJournal(filepath.Join(dir, "journal"))
	must(t, err)
	noise, random := make([]byte, 100<<10), rand.NewChaCha8([32]byte{1})
	full := false
	for i := 0; i < 2000 && !full; i++ {
		random.Read(noise) // incompressible
		err := s.PutRecord("decision", epoch.Add(time.Duration(i)), fmt.Sprint(i), noise)
		full = errors.Is(err, ErrDiskFull)
		if err != nil && !full {
			t.Fatal(err)
		}
	}
	if !full {
		t.Fatal("the disk never became full")
	}
	s.db.options.minFree = 1 << 60                      // Badger may free some space meanwhile, when it compacts
	if err := s.Close(); !errors.Is(err, ErrDiskFull) { // its last flush
		t.Errorf("close: %v", err)
	}
	// Use a new store without data to compact, because a compaction on a full disk can still
	// kill the process.
	must(t, os.RemoveAll(filepath.Join(dir, "history")))
	s, err = Open(Options{Dir: filepath.Join(dir, "history"), Logger: discardLog(), Now: c.Now, MinFree: 16 << 20})
	must(t, err)
	// Another program fills the disk.
	hog, err := os.Create(filepath.Join(dir, "hog"))
	must(t, err)
	for err == nil {
		_, err = hog.Write(noise)
	}
	must(t, hog.Close())
	must(t, s.Append(c.Now(), Key{"vm1", CPUUsed}, 1))
	if err := s.Flush(); !errors.Is(err, ErrDiskFull) {
		t.Errorf("flush: %v", err)
	}
	if err := j.Put("attempt", []byte("x")); !errors.Is(err, ErrDiskFull) {
		t.Errorf("journal: %v", err)
	}
	// Writes that had begun succeed, because their blocks are reserved.
	s.db.options.minFree, j.db.options.minFree = -1<<40, -1<<40
	must(t, s.Flush())
	must(t, j.Put("attempt", noise[:50<<10]))
	if err := errors.Join(s.Close(), j.Close()); !errors.Is(err, ErrDiskFull) {
		t.Errorf("close: %v", err)
	}
}

// TestPowerFailureLosesNoRecord copies the disk of an open store and journal. The copy has what was
// on the disk, and not what the kernel still had to write.
func TestPowerFailureLosesNoRecord(t *testing.T) {
	dir := t.TempDir()
	disk, crashed := filepath.Join(dir, "disk"), filepath.Join(dir, "crashed")
	must(t, os.WriteFile(disk, nil, 0o600))
	must(t, os.Truncate(disk, 256<<20))
	if out, err := exec.Command("mkfs.ext4", "-q", disk).CombinedOutput(); err != nil {
		require.Missing(t, require.Programs, "mkfs.ext4: %v: %s", err, out)
	}
	before := mountDisk(t, disk)
	s := openTest(t, filepath.Join(before, "history"), &clock{now: epoch}, nil)
	j, err := OpenJournal(filepath.Join(before, "journal"))
	must(t, err)
	t.Cleanup(func() { must(t, j.Close()) })
	must(t, errors.Join(s.PutRecord("migration", epoch, "web-1", []byte("moved")), s.Sync()))
	must(t, j.Put("source/web", []byte("closed")))

	if out, err := exec.Command("cp", "--sparse=always", disk, crashed).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v: %s", err, out)
	}
	after := mountDisk(t, crashed)
	s2 := openTest(t, filepath.Join(after, "history"), &clock{now: epoch}, nil)
	if r, ok, err := s2.Record("migration", "web-1"); !ok || err != nil || string(r.Value) != "moved" {
		t.Errorf("record %q, %v, %v", r.Value, ok, err)
	}
	j2, err := OpenJournal(filepath.Join(after, "journal"))
	must(t, err)
	if v, ok, err := j2.Get("source/web"); !ok || err != nil || string(v) != "closed" {
		t.Errorf("journal: %q, %v, %v", v, ok, err)
	}
	must(t, j2.Close())
}

// mountDisk mounts a file system that is in a file, until the test ends.
func mountDisk(t *testing.T, disk string) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-o", "loop", disk, dir).CombinedOutput(); err != nil {
		require.Missing(t, require.Privileges, "mount a file: %v: %s", err, out)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

// TestRunFlushesOnEachTickAndOnceMoreAtTheEnd sends the ticks itself.
func TestRunFlushesOnEachTickAndOnceMoreAtTheEnd(t *testing.T) {
	c := &clock{now: epoch}
	dir := t.TempDir()
	s := openTest(t, dir, c, nil)
	k := Key{"vm1", CPUUsed}
	ctx, cancel := context.WithCancel(t.Context())
	tick, done := make(chan time.Time), make(chan struct{})
	go func() { defer close(done); s.run(ctx, tick) }()
	must(t, s.Append(c.Now(), k, 1))
	tick <- c.Now()
	tick <- c.Now() // taken when the first tick's flush is done
	read := func(dir string) int {
		t.Helper()
		r := openTest(t, dir, c, nil)
		got, err := r.Range(k, epoch, epoch.Add(time.Hour), 0)
		must(t, err)
		return len(got)
	}
	if n := read(copyCrashed(t, dir)); n != 1 {
		t.Errorf("%d points after the first tick, want 1", n)
	}
	c.Add(time.Second)
	must(t, s.Append(c.Now(), k, 1))
	cancel()
	<-done
	if n := read(copyCrashed(t, dir)); n != 2 {
		t.Errorf("%d points after the end, want 2", n)
	}
}

// TestMain runs the process that TestKillLosesNothingThatWasFlushed kills. It writes samples and
// journal records, and prints a number after each flush.
func TestMain(m *testing.M) {
	if dir := os.Getenv("HISTORY_TEST_CHILD"); dir != "" {
		if err := runChild(dir); err != nil {
			fmt.Println("error", err)
			os.Exit(1)
		}
	}
	os.Exit(m.Run())
}

func runChild(dir string) error {
	c := &clock{now: epoch}
	s, err := Open(Options{Dir: filepath.Join(dir, "history"), Logger: discardLog(), Now: c.Now, MinFree: 1})
	if err != nil {
		return err
	}
	j, err := OpenJournal(filepath.Join(dir, "journal"))
	if err != nil {
		return err
	}
	for i := 0; ; i++ {
		c.Set(epoch.Add(time.Duration(i) * time.Second))
		if err := s.Append(c.Now(), Key{"vm1", NetRx}, float64(i)); err != nil {
			return err
		}
		if err := errors.Join(s.Flush(), j.Put(fmt.Sprintf("%06d", i), []byte("x"))); err != nil {
			return err
		}
		fmt.Println(i)
	}
}

func TestKillLosesNothingThatWasFlushed(t *testing.T) {
	for _, enough := range []int{3, 130, 700} {
		dir := t.TempDir()
		cmd := exec.Command(os.Args[0], "-test.run=^$")
		cmd.Env = append(os.Environ(), "HISTORY_TEST_CHILD="+dir)
		out, err := cmd.StdoutPipe()
		must(t, err)
		must(t, cmd.Start())
		flushed := -1
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if _, err := fmt.Sscan(lines.Text(), &flushed); err != nil {
				t.Fatalf("child: %s", lines.Text())
			}
			if flushed == enough {
				must(t, cmd.Process.Kill())
			}
		}
		_ = cmd.Wait() // "signal: killed" is what was asked for

		c := &clock{now: epoch.Add(time.Duration(flushed) * time.Second)}
		s := openTest(t, filepath.Join(dir, "history"), c, nil)
		got, err := s.Range(Key{"vm1", NetRx}, epoch, epoch.Add(time.Hour), 0)
		must(t, err)
		if len(got) <= flushed || s.Stats().Damaged {
			t.Fatalf("%d points after %d flushes; %+v", len(got), flushed+1, s.Stats())
		}
		for i, p := range got {
			if p.Mean != float64(i) {
				t.Fatalf("second %d is %v", i, p.Mean)
			}
		}
		j, err := OpenJournal(filepath.Join(dir, "journal"))
		must(t, err)
		n := 0
		must(t, j.Each(func(key string, value []byte) error { n++; return nil }))
		must(t, j.Close())
		if n <= flushed {
			t.Fatalf("%d journal records after %d were put", n, flushed+1)
		}
	}
}

func TestCloseReturnsAfterTheDirectoryWasDeleted(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(Options{Dir: dir, Logger: discardLog()})
	must(t, err)
	must(t, s.PutBlob("unflushed", []byte("x")))
	must(t, os.RemoveAll(dir))
	if err := s.Close(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("close: %v", err)
	}
}

func TestImportIsRefusedOnAFullDisk(t *testing.T) {
	s := openTest(t, t.TempDir(), &clock{now: epoch}, nil)
	s.db.options.minFree = 1 << 60
	_ = s.Flush()
	if err := s.Import(Key{"a", CPUUsed}, listOldPoints()); !errors.Is(err, ErrDiskFull) {
		_ = s.Flush()
		t.Errorf("error %v, and %d of %d points are kept", err, len(readOldPoints(t, s, "a")), archivedChunks)
	}
	s.db.options.minFree = 1
	must(t, s.Flush())
	importOldPoints(t, s, "a")
	checkOldPoints(t, s, "a")
}
