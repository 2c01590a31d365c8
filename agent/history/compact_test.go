package history

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime/pprof"
	"strings"
	"testing"

	"headroom/tests/testutil/require"
)

// TestOverwrittenDataGivesItsCapacityBack writes 200 MB to the same 5 MB of blobs.
//
//ci:long
func TestOverwrittenDataGivesItsCapacityBack(t *testing.T) {
	require.Time(t)
	s := openTest(t, t.TempDir(), &clock{now: epoch}, nil)
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 250_000)
	for i := range 800 {
		_, _ = random.Read(value)
		must(t, s.PutBlob(fmt.Sprint(i%20), value))
		must(t, s.Flush())
	}
	if used := s.Stats().DiskBytes; used > 100<<20 {
		t.Errorf("5 MB of blobs take %d MiB", used>>20)
	}
	if got, ok, err := s.Blob("19"); !ok || err != nil || !bytes.Equal(got, value) {
		t.Errorf("the last blob has %d bytes, %v, %v", len(got), ok, err)
	}
}

// TestRestartsDoNotPileUpTables: each close leaves a table.
func TestRestartsDoNotPileUpTables(t *testing.T) {
	dir := t.TempDir()
	for i := range 12 {
		j, err := OpenJournal(dir)
		must(t, err)
		must(t, j.Put(fmt.Sprint("source/", i), []byte("closed")))
		if n := j.db.Levels()[0].NumTables; n >= minNewTables {
			t.Errorf("after %d starts level 0 has %d tables", i+1, n)
		}
		if v, ok, err := j.Get("source/0"); !ok || err != nil || string(v) != "closed" {
			t.Errorf("after %d starts the first record is %q, %v, %v", i+1, v, ok, err)
		}
		must(t, j.Close())
	}
}

// TestNoCompactorPolls: Badger's compactors would be most of the wake-ups of an idle agent.
func TestNoCompactorPolls(t *testing.T) {
	openTest(t, t.TempDir(), &clock{now: epoch}, nil)
	var stacks strings.Builder
	must(t, pprof.Lookup("goroutine").WriteTo(&stacks, 2))
	if strings.Contains(stacks.String(), "startCompact") {
		t.Error("Badger runs a compactor")
	}
}
