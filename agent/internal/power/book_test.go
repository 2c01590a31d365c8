package power

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"headroom/agent/history"
	"headroom/planner"
	"headroom/planner/room"
)

// TestManySleepersSurviveARestart uses the real journal, whose values have a limit.
func TestManySleepersSurviveARestart(t *testing.T) {
	journal, err := history.OpenJournal(filepath.Join(t.TempDir(), "journal"))
	if err != nil {
		t.Fatal(err)
	}
	defer journal.Close()
	book, err := OpenBook(journal)
	if err != nil {
		t.Fatal(err)
	}
	const count = 40
	sheet := &room.Sheet{MachineTypes: slices.Repeat([]string{"pc-i440fx-10.0"}, 200)}
	for i := range count {
		r := record{ID: planner.HostID(fmt.Sprint(i)), notice: notice{Since: time.Now(), Sheet: sheet}}
		if err := book.change(func(k *kept) bool { return k.putRecord(r) && (i > 0 || k.endSleep(&r)) }); err != nil {
			t.Fatal(err)
		}
	}
	if book, err = OpenBook(journal); err != nil {
		t.Fatal(err)
	}
	if _, sleeping := book.ListSheets(); len(sleeping) != count-1 || len(sleeping[0].MachineTypes) != 200 {
		t.Errorf("%d hosts sleep, want %d", len(sleeping), count-1)
	}
}
