package history

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

// newNoise returns a value that cannot be compressed.
func newNoise(size int) []byte {
	noise := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(noise) // it never fails
	return noise
}

// The disk fills at many levels of the log, also at those at which Badger is about to begin a new one.
func TestUrgentRecordsFitOnAFullDisk(t *testing.T) {
	const recordSize, urgentRecords = 4 << 10, 100
	record := newNoise(recordSize)

	for _, earlier := range []int{0, 60, 121, 122, 123, 240, 255, 700} {
		t.Run(fmt.Sprintf("after %d records", earlier), func(t *testing.T) {
			disk := mountSmallDisk(t, "size=32m")
			j, err := OpenJournal(disk.path("journal"))
			must(t, err)
			for range earlier {
				must(t, j.Put("running/web", record))
			}
			must(t, j.CheckSpace())
			awaitFlush(t, j)

			disk.leaveFree(0)
			for _, err := range []error{j.CheckSpace(), j.Put("source/new", record)} {
				if !errors.Is(err, ErrDiskFull) {
					t.Errorf("on a full disk: %v", err)
				}
			}
			for i := range urgentRecords {
				must(t, j.PutUrgent(fmt.Sprint("source/", i), record))
			}

			// The journal is copied as a crash would leave it.
			crashed := t.TempDir()
			must(t, os.CopyFS(crashed, os.DirFS(disk.path("journal"))))
			if got, want := countRecords(t, crashed), urgentRecords+min(earlier, 1); got != want {
				t.Errorf("the journal has %d records, want %d", got, want)
			}

			disk.leaveFree(16 << 20)
			must(t, j.Close())
		})
	}
}

func TestAnExhaustedReserveEndsInAnError(t *testing.T) {
	disk := mountSmallDisk(t, "size=32m")
	j, err := OpenJournal(disk.path("journal"))
	must(t, err)
	record := newNoise(1 << 10)

	disk.leaveFree(0)
	for range 2000 {
		err = j.PutUrgent("source/web", record)
	}
	if !errors.Is(err, ErrDiskFull) {
		t.Errorf("after 2 MiB of records: %v", err)
	}

	disk.leaveFree(16 << 20)
	must(t, j.Put("source/web", record))
	awaitFlush(t, j)

	disk.leaveFree(0)
	must(t, j.PutUrgent("source/web", record))

	disk.leaveFree(16 << 20)
	must(t, j.Close())
}

// awaitFlush waits until Badger has turned its earlier logs into tables.
func awaitFlush(t *testing.T, j *Journal) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); len(findFiles(j.db.dir, "*.mem")) > 1; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("an earlier log is not flushed")
		}
	}
}

func countRecords(t *testing.T, dir string) (count int) {
	t.Helper()
	j, err := OpenJournal(dir)
	must(t, err)

	must(t, j.Each(func(string, []byte) error {
		count++
		return nil
	}))
	must(t, j.Close())
	return count
}
