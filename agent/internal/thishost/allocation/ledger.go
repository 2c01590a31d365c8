// Package allocation knows how much memory the operator has allocated on this host, apart from headroom's migrations.
// Automatic migrations overcommit no further than that. Begin at Ledger.
//
// A guest counts for the host on which somebody else than headroom has put it, for as long as it runs on any host:
//
//   - A guest that headroom has brought does not count, even after a reboot of the guest or the host.
//   - A guest that headroom has sent away still counts, while a peer confirms that it runs.
//   - The sum never exceeds what the host has really had. If the operator fills the memory that a migration has
//     freed, the new guests replace those that are away.
//   - An excess lapses once the host has fitted for peakDays, as after a failover that headroom has spread out.
package allocation

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"headroom/agent/internal/support/journalmap"
	"headroom/agent/internal/thishost/departures"
	"headroom/planner"
)

const (
	// retention is how long a guest that runs nowhere is remembered: long enough for one that runs once a month.
	retention = 40 * 24 * time.Hour
	maxGuests = 8192
	// peakDays lets the operator replace guests, or shut them down for a weekend, without losing those that are away.
	peakDays = 8
)

// day is a date in UTC, such as "2027-01-03". Days sort as text.
type day string

func dayOf(t time.Time) day { return day(t.UTC().Format(time.DateOnly)) }

// migratedGuest is a guest that headroom has moved. All other guests count in full, and are not stored.
type migratedGuest struct {
	// Share is the part of its memory that counts for this host. It is 0 for a guest that headroom has brought.
	Share float64 `json:"share"`
	// IsAway is true from the start of its migration from this host until it runs here again.
	IsAway bool `json:"away,omitempty"`
	// Memory is the size with which it left. IsRunning is true if it was last known to run.
	Memory    planner.MiB `json:"memory_mib,omitempty"`
	IsRunning bool        `json:"running,omitempty"`
	SeenOn    day         `json:"seen_on"`
}

func (g migratedGuest) isBrought() bool { return g.Share == 0 && !g.IsAway }

type migratedGuests map[planner.VMID]migratedGuest

// Ledger is safe for concurrent use.
type Ledger struct {
	guests *journalmap.Map[planner.VMID, migratedGuest]
	// peaks has the highest result of Observe on each of the last days, but no excess from a time at which the host fitted.
	peaks *journalmap.Map[day, planner.MiB]

	mu sync.Mutex // guards the fields below, and is held during edits of guests
	// migratingAt has the last time at which each guest was known to migrate.
	migratingAt map[planner.VMID]time.Time
	// hasLeft has those of them that headroom has moved to another host.
	hasLeft map[planner.VMID]bool
	last    Observation
}

// Open reads the ledger from the journal.
func Open(j journalmap.Journal) (*Ledger, error) {
	guests, err := journalmap.Open[planner.VMID, migratedGuest](j, "allocation/guest/")
	if err != nil {
		return nil, fmt.Errorf("read which guests headroom has migrated: %w", err)
	}

	peaks, err := journalmap.Open[day, planner.MiB](j, "allocation/peak/")
	if err != nil {
		return nil, fmt.Errorf("read how much memory the operator has allocated: %w", err)
	}

	return &Ledger{guests: guests, peaks: peaks, migratingAt: map[planner.VMID]time.Time{}, hasLeft: map[planner.VMID]bool{}}, nil
}

// Save writes what has changed.
func (l *Ledger) Save() error {
	err := errors.Join(l.guests.Flush(), l.peaks.Flush())
	if err != nil {
		return fmt.Errorf("save which guests headroom has migrated: %w", err)
	}
	return nil
}

func (l *Ledger) editGuests(edit func(migratedGuests)) {
	l.guests.Edit(func(all map[planner.VMID]migratedGuest) { edit(all) })
}

// NoteArrival records that headroom begins to bring a guest. It writes the journal only at the first call for that guest.
func (l *Ledger) NoteArrival(id planner.VMID) error {
	l.mu.Lock()
	l.migratingAt[id] = time.Now()
	delete(l.hasLeft, id)
	known, isKnown := l.guests.Load()[id]
	isRecorded := isKnown && (known.IsAway || known.Share == 0)
	if !isRecorded {
		l.editGuests(func(all migratedGuests) { all.storeGuest(id, migratedGuest{}) })
	}
	l.mu.Unlock()

	if isRecorded {
		return nil
	}
	return l.Save()
}

// NoteDeparture records that headroom begins to send a guest away.
func (l *Ledger) NoteDeparture(vm *planner.VM) error {
	memory := vm.Memory
	if vm.HugePageKiB > 0 {
		memory = 0
	}

	l.mu.Lock()
	l.migratingAt[vm.ID] = time.Now()
	l.editGuests(func(all migratedGuests) { all.sendAway(vm.ID, memory, vm.Method != planner.MethodOffline) })
	l.mu.Unlock()

	return l.Save()
}

// NoteLeft records that a departure has succeeded.
func (l *Ledger) NoteLeft(id planner.VMID) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.migratingAt[id] = time.Now()
	l.hasLeft[id] = true
}

func (all migratedGuests) sendAway(id planner.VMID, memory planner.MiB, isRunning bool) {
	share := all.findShare(id)
	if share > 0 {
		all.storeGuest(id, migratedGuest{Share: share, IsAway: true, Memory: memory, IsRunning: isRunning})
	}
}

func (all migratedGuests) findShare(id planner.VMID) float64 {
	guest, isKnown := all[id]
	if !isKnown {
		return 1
	}
	return guest.Share
}

// storeGuest adds or replaces a guest, as seen today. If there are too many, it drops the one that was not seen for longest.
func (all migratedGuests) storeGuest(id planner.VMID, guest migratedGuest) {
	delete(all, id)
	if len(all) >= maxGuests {
		bySeen := func(a, b planner.VMID) int { return cmp.Compare(all[a].SeenOn, all[b].SeenOn) }
		delete(all, slices.MinFunc(slices.Collect(maps.Keys(all)), bySeen))
	}

	guest.SeenOn = dayOf(time.Now())
	all[id] = guest
}

// Observation is one inventory of the host.
type Observation struct {
	// ListedAt is when the inventory began.
	ListedAt time.Time
	// Running has the ordinary memory of each guest that runs here.
	Running map[planner.VMID]planner.MiB
	// Migrating are the guests that headroom is moving from or to this host.
	Migrating []planner.VMID
	// Installed is the host's memory for guests.
	Installed planner.MiB
}

// Observe returns the memory that the operator has allocated.
func (l *Ledger) Observe(o Observation) planner.MiB {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.last = o
	for _, id := range o.Migrating {
		l.migratingAt[id] = time.Now()
	}

	var counted, allocated planner.MiB
	l.editGuests(func(all migratedGuests) {
		l.endMigrations(all, o)
		all.noteRunning(o.Running, l.migratingAt)
		all.dropExpired()
		counted, allocated = all.limitSum(o.Running, l.findPeak())
	})

	if allocated > o.Installed {
		l.notePeak(counted)
	} else {
		l.notePeak(min(counted, o.Installed))
	}
	return counted
}

// endMigrations forgets the migrations that an inventory reflects, and the brought guests that have moved on.
// If the operator migrates one of those here later, it counts.
func (l *Ledger) endMigrations(all migratedGuests, o Observation) {
	for id, at := range l.migratingAt {
		if o.ListedAt.Sub(at) <= departures.ListingDelay {
			continue
		}

		_, isListed := o.Running[id]
		if l.hasLeft[id] && !isListed && all[id].isBrought() {
			delete(all, id)
		}
		delete(l.migratingAt, id)
		delete(l.hasLeft, id)
	}
}

// noteRunning updates the guests that run here. The inventory may still list one that has just left.
func (all migratedGuests) noteRunning(running map[planner.VMID]planner.MiB, migratingAt map[planner.VMID]time.Time) {
	for id, guest := range all {
		memory, isListed := running[id]
		_, isMigrating := migratingAt[id]

		switch {
		case !isListed:
		case guest.IsAway && isMigrating:
			guest.IsRunning = true
			if guest.Memory > 0 { // it may have been resized
				guest.Memory = memory
			}
			all.storeGuest(id, guest)
		case guest.Share == 1:
			delete(all, id)
		default:
			all.storeGuest(id, migratedGuest{Share: guest.Share})
		}
	}
}

func (all migratedGuests) dropExpired() {
	oldest := dayOf(time.Now().Add(-retention))
	maps.DeleteFunc(all, func(_ planner.VMID, guest migratedGuest) bool { return guest.SeenOn < oldest })
}

// limitSum returns the memory that counts, and the memory that is really allocated here.
//
// The guests that are away lose their shares as far as the sum exceeds both the real allocation and the peak, so that
// their return does not raise the sum. They regain them only up to the peak, because an arrival raises the real allocation.
func (all migratedGuests) limitSum(running map[planner.VMID]planner.MiB, peak planner.MiB) (counted, allocated planner.MiB) {
	var here, away, awayInFull planner.MiB
	for id, memory := range running {
		if !all[id].IsAway {
			allocated += memory
			here += memory * planner.MiB(all.findShare(id))
		}
	}
	for _, guest := range all {
		if guest.IsRunning {
			away += guest.Memory * planner.MiB(guest.Share)
			awayInFull += guest.Memory
		}
	}

	counted = max(min(here+away, allocated), min(here+awayInFull, peak))

	const roundingError = 0.01
	if math.Abs(float64(counted-here-away)) > roundingError {
		all.setAwayShares(float64((counted - here) / awayInFull))
	}
	return counted, allocated
}

func (all migratedGuests) setAwayShares(share float64) {
	for id, guest := range all {
		if guest.IsRunning && guest.Memory > 0 {
			guest.Share = max(0, min(1, share))
			all[id] = guest
		}
	}
}

func (l *Ledger) findPeak() (peak planner.MiB) {
	for _, memory := range l.peaks.Load() {
		peak = max(peak, memory)
	}
	return peak
}

func (l *Ledger) notePeak(memory planner.MiB) {
	today := dayOf(time.Now())
	l.peaks.Edit(func(all map[day]planner.MiB) {
		all[today] = max(all[today], memory)

		if len(all) > peakDays {
			delete(all, slices.Min(slices.Collect(maps.Keys(all))))
		}
	})
}
