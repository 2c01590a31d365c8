package agent

import (
	"encoding/json"
	"testing"
	"time"

	"headroom/agent/history/historytest"
	"headroom/tests/compat/promised"
)

// savedJournals are the entries of the journals of a move's source and destination, by their keys.
type savedJournals [2]map[string]json.RawMessage

// TestReleasedManagedMigration starts agents with the journals that a release wrote while a manager moved a VM.
// They must follow that move to its end: with its room held, and without a second order.
func TestReleasedManagedMigration(t *testing.T) {
	const file = "managed-move.json"
	promised.Keep(t, file, func() []byte { return recordManagedMigration(t) })
	promised.ForEach(t, file, func(t *testing.T, _ string, content []byte) {
		var saved savedJournals
		if err := json.Unmarshal(content, &saved); err != nil {
			t.Fatal(err)
		}
		underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
			m.move(web, 0, "h1")
			for host, entries := range saved {
				f.stopAgent(host)
				f.hosts[host].journal = &historytest.Journal{}
				for key, value := range entries {
					if err := f.hosts[host].journal.Put(key, value); err != nil {
						t.Fatal(err)
					}
				}
				f.startAgent(host, "advise")
			}
			f.runFor(3 * time.Second)
			if f.countLeases(1) == 0 || f.hosts[0].Status().Host.Outgoing != 1 {
				promised.ReportBroken(t, "a move under a manager is not known to both its hosts")
			}
			if end := f.awaitEnd(); end.Outcome != "moved" || m.countRequests() != 0 || f.runnersOf(web) != "h1" {
				t.Errorf("%d more orders, on %s, %+v", m.countRequests(), f.runnersOf(web), end)
			}
		})
	})
}

// recordManagedMigration returns savedJournals as JSON.
func recordManagedMigration(t *testing.T) []byte {
	saved := savedJournals{{}, {}}
	underManager(t, "advise", func(f *fleet, _ *fakeManager, _ string) {
		f.startMigration(0, "h1")
		f.runFor(3 * time.Second)
		for host, entries := range saved {
			if err := f.hosts[host].journal.Each(func(key string, value []byte) error { entries[key] = value; return nil }); err != nil {
				t.Fatal(err)
			}
		}
		f.awaitEnd()
	})
	content, err := json.MarshalIndent(saved, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return append(content, '\n')
}
