package capacity

import (
	"testing"
	"time"

	"headroom/agent/history"
	"headroom/agent/history/historytest"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/tests/compat/promised"
)

func TestReleasedRestartSlot(t *testing.T) {
	at := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	guest := packing.VM{Need: planner.Need{VM: "id-web", Name: "web", Memory: 4096}}

	record := func(t *testing.T, journal *historytest.Journal) {
		book, err := openBook(journal, history.NewSystemClock())
		if err != nil {
			t.Fatal(err)
		}

		slot := guest.NewRestartSlot()
		slot.From = at
		slot.Until = at.Add(17 * time.Minute)
		slot.By = "id-hv3"

		if err := book.add(slot, func([]packing.Reservation) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}

	promised.ForEachJournal(t, "restart-slot.json", record, func(t *testing.T, journal *historytest.Journal) {
		book, err := openBook(journal, history.NewSystemClock())
		if err != nil {
			t.Fatal(err)
		}

		slot, _ := book.find("web")
		if !slot.IsForRestart() || slot.Need.Memory != guest.Need.Memory || slot.By != "id-hv3" {
			t.Errorf("read %+v, want 4 GiB for the restart of web", slot)
		}

		withNamesake := &planner.Host{VMs: []planner.VM{{ID: "id-other", Name: "web"}}}
		withGuest := &planner.Host{VMs: []planner.VM{{ID: "id-web", Name: "web"}}}

		if slot.IsOver(withNamesake, at) || !slot.IsOver(withGuest, at) {
			t.Errorf("%+v does not wait for the guest with its ID", slot)
		}
	})
}

func TestStoredSharedSlot(t *testing.T) {
	const stored = `{"name":"guests-of-hv2","kind":"slot","need":{"vm":"guests of id-hv2","memory_mib":512},
"shares":{"4a5bb81c":512},"epoch":3}`

	guest := packing.VM{Need: planner.Need{VM: "id-web"}}
	journal := &historytest.Journal{}

	if err := journal.Put("hold/guests-of-hv2", []byte(stored)); err != nil {
		t.Fatal(err)
	}

	book, err := openBook(journal, history.NewSystemClock())
	if err != nil {
		t.Fatal(err)
	}

	report := packing.HostReport{Holds: book.List()}
	if report.FindRestartSlot(&guest) == nil || (*book.holds.Load())[0].Epoch != 3 {
		t.Errorf("read %+v, want a share for web in epoch 3", *book.holds.Load())
	}
}
