package failure

import (
	"encoding/json"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
	"headroom/internal/guestspec"
	"headroom/internal/ha"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/tests/compat/promised"
)

// releasedAt is a day before virtual time begins.
var releasedAt = time.Date(1999, 12, 31, 0, 0, 0, 0, time.UTC)

func openWithJournal(t *testing.T, journal *historytest.Journal) *Watcher {
	t.Helper()

	w, err := Open(Options{Journal: journal})
	if err != nil {
		t.Fatal(err)
	}

	return w
}

func mustPack[T any](t *testing.T, value T) packed {
	t.Helper()

	text, err := pack(value)
	if err != nil {
		t.Fatal(err)
	}

	return text
}

// TestReleasedRoster has what only Proxmox VE reports. tests/compat reads the roster of a whole agent.
func TestReleasedRoster(t *testing.T) {
	guest := packing.VM{
		Need:               planner.Need{VM: "id-web", Name: "web", Memory: 4096},
		HA:                 &ha.Resource{ID: "vm:105"},
		Configured:         ha.Load{CPUs: 2, MiB: 4096},
		Reference:          "105",
		Replicas:           []guestspec.Replica{{Node: "pve1", SyncedAt: releasedAt, IsRecent: true}},
		Volumes:            guestspec.Volumes{LocalDrives: []string{"ide2"}},
		IsHeldForTerraform: true,
	}
	roster := packing.Roster{
		At:         releasedAt,
		Platform:   "proxmox",
		Node:       "pve2",
		CoreSpeed:  1.25,
		Cores:      16,
		Memory:     65536,
		HA:         &ha.Manager{Node: "pve2", Open: []string{"pve1", "pve2"}, OwnMiB: new(2048.0)},
		Containers: []string{"dns"},
		ShutOff:    []string{"db"},
		Guests:     []packing.RosterGuest{{VM: guest, Cores: 0.5}},
	}

	record := func(t *testing.T, journal *historytest.Journal) {
		stored := storedRoster{At: releasedAt, Roster: mustPack(t, roster)}

		w := openWithJournal(t, journal)
		w.rosters.Edit(func(all map[planner.HostID]storedRoster) { all["id-hv2"] = stored })
		w.saveState()
	}

	promised.ForEachJournal(t, "roster.json", record, func(t *testing.T, journal *historytest.Journal) {
		stored := openWithJournal(t, journal).rosters.Load()["id-hv2"]

		got, err := stored.Roster.unpack[packing.Roster]()
		if err != nil {
			t.Fatal(err)
		}

		if !stored.At.Equal(releasedAt) || !reflect.DeepEqual(*got, roster) {
			t.Errorf("read %+v of %v, want %+v", got, stored.At, roster)
		}

		report := stored.readReport()
		if report == nil || len(report.VMs) != 1 || report.Limits[units.CPU] != roster.Cores {
			t.Errorf("its report is %+v, want 16 cores and one guest", report)
		}
	})
}

func newReleasedOutage() outage {
	recovered := lostGuest{
		GuestFate: api.GuestFate{
			VM:        "id-web",
			Name:      "web",
			Reference: "105",
			State:     api.GuestRecovered,
			Host:      "hv1",
		},
		AwaitsFencing: true,
		HasMoved:      true,
		Rules:         new("headroom.pin"),
		WasLost:       true,
		IsRecorded:    true,
	}
	shutOff := lostGuest{GuestFate: api.GuestFate{Name: "db", State: api.GuestDown}, IsOff: true}

	return outage{
		HostID:   "id-hv2",
		Failure:  api.HostFailure{Host: "hv2", Cause: api.FailureFenced, Text: "HA has fenced it", Since: releasedAt},
		RosterAt: releasedAt.Add(-time.Minute),
		IsFenced: true,
		StatedAt: releasedAt.Add(time.Hour),
		StatedOn: "hv3",
		Guests:   []lostGuest{shutOff, recovered},
	}
}

func TestReleasedOutage(t *testing.T) {
	want := newReleasedOutage()
	record := func(t *testing.T, journal *historytest.Journal) {
		w := openWithJournal(t, journal)
		w.stored.Edit(func(all map[planner.HostID]packed) { all[want.HostID] = mustPack(t, want) })
		w.saveState()
	}

	promised.ForEachJournal(t, "outage.json", record, func(t *testing.T, journal *historytest.Journal) {
		got := openWithJournal(t, journal).cases[want.HostID]
		if got == nil {
			t.Fatal("no host has failed")
		}

		if diff := cmp.Diff(want, got.outage); diff != "" {
			t.Error(diff)
		}
	})
}

func TestReleasedPastFailure(t *testing.T) {
	ended := newReleasedOutage()
	record := func(t *testing.T, journal *historytest.Journal) {
		synctest.Test(t, func(t *testing.T) {
			w := openWithJournal(t, journal)
			w.keepIncident(ended)
			w.saveState()
		})
	}

	want := ended.Failure
	want.Until = releasedAt.Add(units.Day)
	want.Guests = []api.GuestFate{ended.Guests[1].GuestFate}

	promised.ForEachJournal(t, "past-failure.json", record, func(t *testing.T, journal *historytest.Journal) {
		got, err := openWithJournal(t, journal).answerIncidents(t.Context(), "id-hv1", period{})
		if diff := cmp.Diff([]api.HostFailure{want}, got); diff != "" || err != nil {
			t.Error(diff, err)
		}
	})
}

func TestStoredGuestsOfAHostThatHasFailed(t *testing.T) {
	const stored = `{"boot_id":"1","running":[{"vm":"id-web","name":"web","reference":"105"}],
"stopped":[{"vm":"id-db","name":"db","since":"1999-12-31T00:00:00Z","shut_off":true}]}`

	journal := &historytest.Journal{}
	if err := journal.Put("failure/own/guests", []byte(`"`+mustPack(t, json.RawMessage(stored))+`"`)); err != nil {
		t.Fatal(err)
	}

	w := openWithJournal(t, journal)
	want := []stoppedGuest{
		{guestName: guestName{VM: "id-db", Name: "db"}, Since: releasedAt, IsShutOff: true},
		{guestName: guestName{VM: "id-web", Name: "web", Reference: "105"}, Since: w.leftOff.startedAt.UTC()},
	}

	if !reflect.DeepEqual(w.leftOff.Stopped, want) || !reflect.DeepEqual(w.ListLeftOff(), []string{"db"}) {
		t.Errorf("read %+v, want %+v", w.leftOff.Stopped, want)
	}
}
