package power

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/migration"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

const (
	// ownKey has what is kept of this host. Each record has a key of its own, since a value has at most 64 KiB.
	ownKey       = "cluster/power"
	recordPrefix = "cluster/sleeper/"
	// maxRecords bounds the sleepers and those that were. maxWakes is how many of its own wakes a host remembers.
	maxRecords = 128
	maxWakes   = 16
)

// Book is what a host remembers of its own sleep and of that of others. A change is on the disk before it counts.
// All methods may be called from any goroutine.
type Book struct {
	journal migration.Journal
	mu      sync.Mutex // held for each change
	now     atomic.Pointer[kept]
}

// kept is the content of a Book. What it points to never changes.
type kept struct {
	// WitnessSince is since when this host has been told of every sleep: it has not slept itself meanwhile.
	WitnessSince time.Time `json:"witness_since,omitzero"`
	// Sleep is this host's last one; nil: it has not announced one, or has taken that back.
	Sleep *ownSleep    `json:"sleep,omitempty"`
	Trial *passedTrial `json:"trial,omitempty"`
	Wakes []time.Time  `json:"wakes,omitempty"`
	// Records has the latest sleep of each other host.
	Records map[planner.HostID]record `json:"-"`
}

type ownSleep struct {
	Since   time.Time `json:"since"`
	AlarmAt time.Time `json:"alarm_at"`
	BootID  string    `json:"boot_id"` // of the boot that it ends
	IsTrial bool      `json:"is_trial,omitempty"`
}

type passedTrial struct {
	At       time.Time     `json:"at"`
	BootTime time.Duration `json:"boot_time_ns"`
}

// notice is what a host tells the others before it switches itself off.
type notice struct {
	// Since is by its own clock, and tells this sleep from its others.
	Since   time.Time `json:"since"`
	AlarmAt time.Time `json:"alarm_at"`
	IsTrial bool      `json:"is_trial,omitempty"`
	// BootTime is that of its trial; 0: it has had none.
	BootTime time.Duration `json:"boot_time_ns,omitempty"`
	Ports    []string      `json:"ports,omitempty"`
	ShutOff  []string      `json:"shut_off,omitempty"`
	// Sheet is the room that it has when it is back.
	Sheet *room.Sheet `json:"sheet,omitempty"`
}

// record is the sleep of another host.
type record struct {
	notice
	ID   planner.HostID `json:"id"`
	Name string         `json:"name"`
	Zone string         `json:"zone,omitempty"`
	// Addr is that of its gossip.
	Addr string `json:"addr,omitempty"`
	// Wake is nil unless the host is being woken. IsOver says that it has answered since; then only Since is left.
	Wake   *wake `json:"wake,omitempty"`
	IsOver bool  `json:"is_over,omitempty"`
}

type wake struct {
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"`
	// TriesNext says that any other sleeper would do as well, and that nothing else will ask for one.
	TriesNext bool `json:"tries_next,omitempty"`
	HasFailed bool `json:"has_failed,omitempty"`
}

// OpenBook reads the book from before a restart.
func OpenBook(j migration.Journal) (*Book, error) {
	all := kept{Records: map[planner.HostID]record{}}
	err := j.Each(func(key string, value []byte) error {
		if key == ownKey {
			return json.Unmarshal(value, &all)
		}
		if !strings.HasPrefix(key, recordPrefix) {
			return nil
		}
		var r record
		err := json.Unmarshal(value, &r)
		all.Records[r.ID] = r
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read which hosts sleep: %w", err)
	}
	b := &Book{journal: j}
	b.now.Store(&all)
	return b, nil
}

func (b *Book) load() *kept { return b.now.Load() }

// change lets edit change a copy, and keeps that if edit reports a change.
func (b *Book) change(edit func(*kept) (isChanged bool)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	next := *b.load()
	next.Wakes, next.Records = slices.Clone(next.Wakes), map[planner.HostID]record{}
	if maps.Copy(next.Records, b.load().Records); !edit(&next) {
		return nil
	}
	if err := b.saveChanges(b.load(), &next); err != nil {
		return fmt.Errorf("save which hosts sleep: %w", err)
	}
	b.now.Store(&next)
	return nil
}

func (b *Book) saveChanges(before, after *kept) error {
	errs := []error{saveIfChanged(b.journal, ownKey, before, after)}
	for id, r := range after.Records {
		errs = append(errs, saveIfChanged(b.journal, recordPrefix+string(id), before.Records[id], r))
	}
	for id := range before.Records {
		if _, isKept := after.Records[id]; !isKept {
			errs = append(errs, b.journal.Delete(recordPrefix+string(id)))
		}
	}
	return errors.Join(errs...)
}

func saveIfChanged[T *kept | record](j migration.Journal, key string, before, after T) error {
	was, errBefore := json.Marshal(before)
	text, err := json.Marshal(after)
	if err = errors.Join(err, errBefore); err != nil || bytes.Equal(was, text) {
		return err
	}
	return j.Put(key, text)
}

// noteStart notes a start of the agent, and reports whether that ends a sleep.
func (b *Book) noteStart(bootID string, now time.Time) (isBack bool, err error) {
	err = b.change(func(k *kept) bool {
		isBack = k.Sleep != nil && k.Sleep.BootID != bootID && k.Sleep.BootID != ""
		if !isBack && !k.WitnessSince.IsZero() {
			return false
		}
		if k.WitnessSince = now.UTC(); !isBack {
			return true
		}
		if !k.Sleep.IsTrial {
			k.Wakes = append(k.Wakes[max(0, len(k.Wakes)+1-maxWakes):], now.UTC())
		}
		over := *k.Sleep
		over.BootID = ""
		k.Sleep = &over
		return true
	})
	return isBack, err
}

// forgetCluster empties the book of a host that stands alone. Nobody tells it of a sleep meanwhile, so it is no witness,
// and the cluster that it joins next has not woken it yet.
func (b *Book) forgetCluster() error {
	return b.change(func(k *kept) bool { *k = kept{Records: map[planner.HostID]record{}}; return true })
}

// putRecord adds or replaces a record, and reports whether there was room for it.
func (k *kept) putRecord(r record) bool {
	if _, isKnown := k.Records[r.ID]; !isKnown && len(k.Records) >= maxRecords {
		if maps.DeleteFunc(k.Records, func(_ planner.HostID, r record) bool { return r.IsOver }); len(k.Records) >= maxRecords {
			return false
		}
	}
	k.Records[r.ID] = r
	return true
}

// endSleep notes that a sleep is over, and reports whether that is news.
func (k *kept) endSleep(r *record) bool {
	if known := k.Records[r.ID]; known.IsOver || !known.Since.Equal(r.Since) {
		return false
	}
	k.Records[r.ID] = record{notice: notice{Since: r.Since}, ID: r.ID, IsOver: true}
	return true
}

// listSleepers returns the hosts that sleep or are being woken: the one with most memory first.
func (k *kept) listSleepers() []record {
	out := slices.DeleteFunc(slices.Collect(maps.Values(k.Records)), func(r record) bool { return r.IsOver })
	slices.SortFunc(out, func(a, b record) int {
		return cmp.Or(cmp.Compare(b.Sheet.Memory, a.Sheet.Memory), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// ListAsleep returns the sleepers as members of the cluster.
func (b *Book) ListAsleep() (out []mesh.Member) {
	for _, r := range b.load().Records {
		if !r.IsOver {
			out = append(out, mesh.Member{ID: mesh.HostID(r.ID), Name: r.Name, Addr: r.Addr, Status: mesh.StatusAsleep,
				Tags: mesh.Tags{Name: r.Name, Zone: r.Zone}})
		}
	}
	return out
}

// ListSheets returns the room of the hosts that are being woken, and of those that could be.
func (b *Book) ListSheets() (booting, sleeping []*room.Sheet) {
	for _, r := range b.load().listSleepers() {
		sheet := *r.Sheet
		sheet.ID, sheet.Name, sheet.Zone = r.ID, r.Name, r.Zone
		switch {
		case r.Wake == nil:
			sleeping = append(sleeping, &sheet)
		case !r.Wake.HasFailed:
			booting = append(booting, &sheet)
		}
	}
	return booting, sleeping
}
