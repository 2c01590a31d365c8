package analysis

import (
	"context"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/internal/units"
)

const (
	// kindTotals is that of the records with guestTotals. Rename it if the meaning of usageTotals changes.
	kindTotals = "guest-totals"
	// kindOldTotals has the dailyTotals of releases up to 0.9.0.
	kindOldTotals = "daily-totals"
	// These limit the cache to about 25 MiB.
	maxCachedVMs = 600
	maxKeptDays  = 100
	// edgeSteps is the resolution of the incomplete days of a period.
	edgeSteps = 60
)

// guestAccount is the history of a VM on one host in a period.
type guestAccount struct {
	Entry  catalogEntry `json:"entry"`
	Totals usageTotals  `json:"totals"`
	// Earlier also has the days before the period, if they were asked for. Their peaks count for the VM's size.
	Earlier resourceUse `json:"earlier,omitzero"`
	// DailyMemory has the guest's mean memory use on each complete day, in MiB. The days are the same on all hosts.
	DailyMemory api.Values `json:"daily_memory,omitempty"`
}

// usageLedger sums up the history of VMs. It stores and caches the totals of complete days, because reading a month of all VMs takes seconds.
// It is safe for concurrent use.
type usageLedger struct {
	Reader usageReader
	Store  Store

	mu   sync.Mutex              // held while days are read, so that each is read once
	days map[string]*guestTotals // by VM
}

// TotalsStore keeps the totals of complete days: history.Store.
type TotalsStore interface {
	PutRecord(kind string, at time.Time, id string, value []byte) error
	Record(kind, id string) (history.Record, bool, error)
}

// dailyTotals are those of one VM, by the Unix time of midnight UTC. A day without data has nil. The JSON form is stored.
type dailyTotals map[int64]*usageTotals

// guestTotals are dailyTotals with the revision of the history that they sum up. The JSON form is stored.
type guestTotals struct {
	Revision history.Revision `json:"revision"`
	Days     dailyTotals      `json:"days"`
}

// loadDays returns the cached totals of a VM. If its history has changed, only those stay that it no longer covers.
func (l *usageLedger) loadDays(id string) *guestTotals {
	totals, isCached := l.days[id]
	if !isCached {
		if l.days == nil || len(l.days) >= maxCachedVMs {
			l.days = map[string]*guestTotals{}
		}
		totals = l.readRecord(id)
		l.days[id] = totals
	}

	if settled := l.Store.FindSettled(id); totals.Revision != settled.Revision {
		totals.Revision = settled.Revision
		maps.DeleteFunc(totals.Days, func(day int64, sums *usageTotals) bool { return sums == nil || day >= settled.From.Unix() })
	}
	return totals
}

// readRecord returns no days if they cannot be read. They are calculated again.
func (l *usageLedger) readRecord(id string) *guestTotals {
	var totals guestTotals
	record, isFound, err := l.Store.Record(kindTotals, id)
	switch {
	case isFound:
		err = json.Unmarshal(record.Value, &totals)
	case err == nil:
		if record, isFound, err = l.Store.Record(kindOldTotals, id); isFound {
			err = json.Unmarshal(record.Value, &totals.Days)
		}
	}

	if err != nil || totals.Days == nil {
		return &guestTotals{Days: dailyTotals{}}
	}
	return &totals
}

func (l *usageLedger) saveDays(id string, totals *guestTotals) {
	days := totals.Days
	for _, day := range slices.Sorted(maps.Keys(days))[:max(0, len(days)-maxKeptDays)] {
		delete(days, day)
	}
	if value, err := json.Marshal(totals); err == nil {
		_ = l.Store.PutRecord(kindTotals, time.Now(), id, value) // the history reports its own failures
	}
}

// ReadAccount sums up the history of a VM.
func (l *usageLedger) ReadAccount(ctx context.Context, e catalogEntry, from, to time.Time) (guestAccount, error) {
	account := guestAccount{Entry: e}
	firstDay := from.Add(units.Day - 1).Truncate(units.Day)
	days := newTimeGrid(firstDay, to.Add(-settleTime).Truncate(units.Day), units.Day)
	edges := [][2]time.Time{{from, days.From}, {days.End(), to}}
	if days.Len == 0 {
		edges = [][2]time.Time{{from, to}}
	}
	for _, edge := range edges {
		g := newTimeGrid(edge[0], edge[1], min(coarseStep, l.Reader.ChooseGrid(from, to, edgeSteps).Step))
		if g.Len == 0 {
			continue
		}
		table, err := l.Reader.ReadVM(e.ID, g, summedMetrics...)
		if err != nil {
			return account, err
		}
		account.Totals.AddTotals(&sumTable(table, g, g.Len, &e)[0])
	}
	return account, l.addDays(ctx, &account, days)
}

// AddEarlierDays sets guestAccount.Earlier to the complete days between two times.
func (l *usageLedger) AddEarlierDays(ctx context.Context, account *guestAccount, from, to time.Time) error {
	earlier := guestAccount{Entry: account.Entry}
	earlier.Entry.FirstSeen = from // imports are older
	err := l.addDays(ctx, &earlier, newTimeGrid(from.Add(units.Day-1), to.Add(-settleTime).Truncate(units.Day), units.Day))
	all := earlier.Totals.Measured
	all.AddUse(earlier.Totals.Imported)
	account.Earlier = resourceUse{CPU: all.CPU, GuestMemory: all.GuestMemory}
	return err
}

func (l *usageLedger) addDays(ctx context.Context, account *guestAccount, days timeGrid) error {
	e := &account.Entry
	first, end := 0, days.Len
	if !e.IsRunning {
		first, end = days.StepsWithin(e.FirstSeen, e.LastSeen.Add(saveInterval))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	stored := l.loadDays(e.ID)
	known := stored.Days
	defer func(before int) {
		if len(known) > before {
			l.saveDays(e.ID, stored)
		}
	}(len(known))
	for day := first; day < end; day++ {
		if err := l.sumDays(ctx, known, e, days.StartOf(day), end-day); err != nil {
			return err
		}
		totals := known[days.StartOf(day).Unix()]
		if totals == nil {
			continue
		}
		account.Totals.AddTotals(totals)
		memory := totals.Measured.GuestMemory
		memory.addSum(totals.Imported.GuestMemory)
		if mean := memory.Mean(); mean != nil && !e.ReportsCacheAsUsed { // a cache that fills is no growth
			if account.DailyMemory == nil {
				account.DailyMemory = days.NewValues()
			}
			account.DailyMemory[day] = math.Round(*mean)
		}
	}
	return nil
}

// sumDays adds the days from start on up to the first known one, but at most limit.
func (l *usageLedger) sumDays(ctx context.Context, known dailyTotals, e *catalogEntry, start time.Time, limit int) error {
	step := findDayStep(l.Store)
	stepsPerDay := int(units.Day / step)
	days := timeGrid{From: start, Step: units.Day}
	for ; days.Len < min(limit, piecePoints/stepsPerDay); days.Len++ {
		if _, isKnown := known[days.End().Unix()]; isKnown {
			break
		}
	}
	if days.Len == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	g := newTimeGrid(start, days.End(), step)
	table, err := l.Reader.ReadVM(e.ID, g, summedMetrics...)
	if err != nil {
		return err
	}
	for day, totals := range sumTable(table, g, stepsPerDay, e) {
		key := days.StartOf(day).Unix()
		known[key] = nil
		if totals != (usageTotals{}) {
			known[key] = &totals
		}
	}
	return nil
}
