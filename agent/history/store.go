package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// Tier is one resolution of the time series.
type Tier struct {
	Step time.Duration // length of a bucket; whole seconds
	Keep time.Duration // older points are deleted
}

// DefaultTiers returns tiers of 1 s for an hour, 10 s for a day and 5 min for 90 days.
func DefaultTiers() []Tier {
	return []Tier{
		{time.Second, time.Hour},
		{10 * time.Second, 24 * time.Hour},
		{5 * time.Minute, 90 * 24 * time.Hour},
	}
}

const (
	maxTiers = 4
	// maxRatio is the largest ratio of the coarsest step to the finest. It bounds the memory
	// for the percentiles.
	maxRatio = 3600
)

// Options configures a Store. Only Dir is required.
type Options struct {
	Dir         string
	Tiers       []Tier           // finest first, each step a multiple of the one before; default DefaultTiers
	Logger      *slog.Logger     // default slog.Default
	Now         func() time.Time // default time.Now
	Clock       *Clock           // default: one that reads Now, and notices its jumps unless Now is set
	SyncEvery   time.Duration    // how often to sync the disk; default 10 s
	MinFree     int64            // refuse to write if fewer bytes are free; default 64 MiB
	KeepRecords time.Duration    // older records are deleted; default 90 days
	MaxRecords  int              // most records of one kind; default 20000
	MaxVMs      int              // most VMs; default 16384
	// KeepsFinestInMemory writes the finest tier only at Close, if it is kept for at most two hours and the next one has
	// a step of at most ten seconds. That saves most writes. A crash loses that tier, and one step of the next.
	KeepsFinestInMemory bool
}

func (o *Options) setDefaults() error {
	if o.Tiers == nil {
		o.Tiers = DefaultTiers()
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Now == nil {
		o.Now, o.Clock = time.Now, cmp.Or(o.Clock, NewSystemClock())
	}
	if o.Clock == nil {
		now, start := o.Now, o.Now()
		o.Clock = NewClock(now, func() time.Duration { return now().Sub(start) })
	}
	def := func(v, d time.Duration) time.Duration {
		if v <= 0 {
			return d
		}
		return v
	}
	o.SyncEvery = def(o.SyncEvery, 10*time.Second)
	o.KeepRecords = def(o.KeepRecords, 90*24*time.Hour)
	if o.MinFree <= 0 {
		o.MinFree = 64 << 20
	}
	if o.MaxRecords <= 0 {
		o.MaxRecords = 20000
	}
	if o.MaxVMs <= 0 {
		o.MaxVMs = 16384
	}
	return checkTiers(o.Tiers)
}

func checkTiers(tiers []Tier) error {
	if len(tiers) == 0 || len(tiers) > maxTiers {
		return fmt.Errorf("history: %d tiers; give 1 to %d", len(tiers), maxTiers)
	}
	for i, t := range tiers {
		if t.Step < time.Second || t.Step%time.Second != 0 || t.Keep < t.Step {
			return fmt.Errorf("history: tier %v for %v; give a step of whole seconds and keep at least one", t.Step, t.Keep)
		}
		if i > 0 && (t.Step <= tiers[i-1].Step || t.Step%tiers[i-1].Step != 0) {
			return fmt.Errorf("history: tier step %v is not a multiple of the finer %v", t.Step, tiers[i-1].Step)
		}
	}
	if coarsest := tiers[len(tiers)-1].Step; coarsest/tiers[0].Step > maxRatio {
		return fmt.Errorf("history: the coarsest step %v is more than %d of the finest %v", coarsest, maxRatio, tiers[0].Step)
	}
	return nil
}

// Key names one series.
type Key struct {
	VM     string // UUID of a VM, or HostKey; at most 512 bytes
	Signal Signal
}

// HostKey is Key.VM for the sums over all VMs of the host.
const HostKey = "@host"

// MachineKey is Key.VM for the machine as a whole. Its CPUUsed includes the host's own processes and stolen time,
// and its Memory is what is allocated to running VMs.
const MachineKey = "@machine"

// Point summarizes the samples of one bucket, in the signal's unit.
type Point struct {
	At                  time.Time // start of the bucket
	Min, Mean, Max, P95 float64
	N                   int // number of samples, at least 1
}

// Store has time series, records and blobs.
type Store struct {
	opt   Options
	steps []int64 // seconds, per tier
	db    *database
	log   *slog.Logger

	flushMu  sync.Mutex // one Flush at a time; taken before mu
	mu       sync.Mutex // guards what follows
	closed   bool
	vms      map[string]*vm
	byID     map[uint32]*vm
	active   map[uint32]*vm // the VMs that may have data in memory; Flush visits no others
	nextVM   uint32
	logs     [][]logRef // per tier, by sequence
	sequence []uint64   // per tier, of the next log value
	synced   time.Time
	lastErr  error
	promises promiseChanges

	volatile   volatileChunks
	archive    archive
	conversion conversion // guarded by flushMu
	chunkReads atomic.Uint64

	counts counters
}

// logRef refers to a log value.
type logRef struct {
	sequence uint64
	newest   int64 // begin of its newest bucket, in Unix seconds
}

// Open opens or creates the store in o.Dir. It returns errLocked if another process has it
// open. On a full disk the store can be read, and Err says what to free. If the database is
// damaged, Open renames it to o.Dir + ".damaged" and creates a new one. If only one period is
// damaged, it renames only that.
func Open(o Options) (*Store, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	tune := databaseOptions{memTable: 8 << 20, minFree: o.MinFree}
	db, damaged, err := openOrReplace(o.Dir, tune, o.Logger)
	if err != nil {
		return nil, fmt.Errorf("history: %w", err)
	}
	s := &Store{opt: o, db: db, log: o.Logger, vms: map[string]*vm{}, byID: map[uint32]*vm{}, nextVM: 1,
		active: map[uint32]*vm{},
		logs:   make([][]logRef, len(o.Tiers)), sequence: make([]uint64, len(o.Tiers)), synced: o.Now()}
	s.archive = archive{dir: o.Dir, minFree: o.MinFree, log: o.Logger}
	hasDamagedPeriod, err := s.archive.load()
	if err != nil {
		return nil, fmt.Errorf("history: %w", errors.Join(err, db.close()))
	}
	s.counts.damaged.Store(damaged || hasDamagedPeriod)
	for _, t := range o.Tiers {
		s.steps = append(s.steps, int64(t.Step/time.Second))
	}
	s.volatile.isEnabled = o.hasVolatileTier()
	if err := cmp.Or(s.loadState(), s.loadPromises(hasDamagedPeriod)); err != nil {
		return nil, fmt.Errorf("history: %w", errors.Join(err, db.close()))
	}
	s.restoreClock()
	s.reportFlush(db.checkSpace())
	return s, nil
}

// Append adds a sample to a series. The next Flush writes it. Append returns ErrBadSample for
// NaN, infinity, a time before 1970 or an unknown signal, and errTooMany if there are already
// Options.MaxVMs other VMs.
func (s *Store) Append(at time.Time, k Key, v float64) error {
	if !k.Signal.Valid() || at.Unix() < 0 {
		return fmt.Errorf("append %v at %v: %w", k, at, ErrBadSample)
	}
	q, ok := quantize(k.Signal, v)
	if !ok {
		return fmt.Errorf("append %v = %v: %w", k, v, ErrBadSample)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errClosed
	}
	m, err := s.findOrAddVM(k.VM)
	if err != nil {
		return err
	}
	s.notePoint(m, at.Unix())
	m.addSample(s.steps, k.Signal, at.Unix(), q)
	s.counts.appended.Add(1)
	return nil
}

func (s *Store) addVM(name string) (*vm, error) {
	if name == "" || len(name) > maxName {
		return nil, fmt.Errorf("VM name of %d bytes: %w", len(name), errTooLarge)
	}
	if len(s.vms) >= s.opt.MaxVMs {
		s.counts.refused.Add(1)
		return nil, fmt.Errorf("VM %q: %w", name, errTooMany)
	}
	m := &vm{id: s.nextVM, name: name, savedLast: -1, openChunks: make([][]*openChunk, len(s.steps))}
	s.nextVM++
	s.vms[name], s.byID[m.id] = m, m
	s.active[m.id] = m
	return m, nil
}

// Keys returns all series, in no particular order.
func (s *Store) Keys() ([]Key, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errClosed
	}
	var out []Key
	for name, m := range s.vms {
		for sig, ser := range m.series {
			if ser != nil {
				out = append(out, Key{name, Signal(sig)})
			}
		}
	}
	return out, nil
}

// Forget deletes a VM's series, if it has any. It does not delete records and blobs.
// Archived chunks can no longer be read, but take disk space until their period expires.
func (s *Store) Forget(name string) error {
	s.flushMu.Lock()
	defer s.flushMu.Unlock()
	s.mu.Lock()
	m := s.vms[name]
	if m != nil {
		delete(s.vms, name)
		delete(s.byID, m.id)
		delete(s.active, m.id)
		delete(s.promises.made, m.id)
	}
	closed := s.closed
	s.mu.Unlock()
	if closed {
		return errClosed
	}
	if m == nil {
		return nil
	}
	keys := [][]byte{vmKey(m.id), promiseKey(m.id)}
	for tier, step := range s.steps {
		first, last := s.findPresentChunks(tier)
		for c := max(0, first-1); c <= last; c++ {
			keys = append(keys, chunkKey(step, c, m.id))
		}
	}
	if err := s.deleteKeys(keys); err != nil {
		return fmt.Errorf("forget %q: %w", name, err)
	}
	return nil
}

// Err returns the error of the last Flush.
func (s *Store) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastErr
}

// Run calls Flush every second and Sweep every ten minutes, until ctx ends. It logs when Flush
// begins to fail, and when it works again.
func (s *Store) Run(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	s.run(ctx, ticker.C)
}

// sweepEvery is the number of flushes between two sweeps.
const sweepEvery = 600

func (s *Store) run(ctx context.Context, tick <-chan time.Time) {
	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			_ = s.Flush() // reported and kept for Err
			return
		case <-tick:
		}
		flushErr := s.Flush()
		maySweep := n%sweepEvery == 0 && s.opt.Clock.countSweep()
		s.saveClock()
		if !maySweep {
			continue
		}
		sweep := s.Sweep
		if flushErr != nil { // deleting keys needs disk space, but deleting a period frees some
			sweep = func() error { return s.deleteOldPeriods(s.newExpiry()) }
		}
		if err := sweep(); err != nil {
			s.log.Warn("old history not deleted; trying again later", "err", err)
		}
	}
}

// reportFlush records the result of a flush for Err, and logs it if it is a different one.
func (s *Store) reportFlush(err error) {
	s.mu.Lock()
	before := s.lastErr
	s.lastErr = err
	s.mu.Unlock()
	switch {
	case errors.Is(err, errClosed):
	case err != nil && before == nil:
		s.log.Error("history cannot be written; keeping the latest samples in memory", "err", err)
	case err == nil && before != nil:
		s.log.Info("history can be written again")
	}
}

// Close flushes and closes the store. Run must have returned. On a full disk it returns
// ErrDiskFull; then nothing that was flushed is lost, but the directory stays locked until the
// process ends.
func (s *Store) Close() error {
	s.closeVolatileBuckets()
	flushErr := s.Flush()
	s.flushMu.Lock()
	defer s.flushMu.Unlock()
	if flushErr == nil {
		flushErr = s.saveVolatile()
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return errClosed
	}
	s.closed = true
	s.mu.Unlock()
	return errors.Join(flushErr, s.Sync(), s.archive.close(), s.db.close())
}

// deleteKeys deletes keys.
func (s *Store) deleteKeys(keys [][]byte) error {
	if err := s.db.endWaiting(); err != nil {
		return err
	}
	wb := s.db.NewWriteBatch()
	defer wb.Cancel()
	for _, k := range keys {
		if err := wb.Delete(k); err != nil {
			return classifyError(err)
		}
	}
	return classifyError(wb.Flush())
}

// scan calls fn for the keys with a prefix, in order, until fn returns false or an error.
// values says whether fn will read the values.
func (s *Store) scan(prefix []byte, values bool, fn func(item *badger.Item) (more bool, err error)) error {
	return classifyError(s.db.View(func(txn *badger.Txn) error {
		o := badger.DefaultIteratorOptions
		o.Prefix, o.PrefetchValues, o.PrefetchSize = prefix, values, 16
		it := txn.NewIterator(o)
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			if more, err := fn(it.Item()); err != nil || !more {
				return err
			}
		}
		return nil
	}))
}

// scanKeys calls fn with a copy of each key with a prefix, in order.
func (s *Store) scanKeys(prefix []byte, fn func(key []byte)) error {
	return s.scan(prefix, false, func(item *badger.Item) (bool, error) {
		fn(item.KeyCopy(nil))
		return true, nil
	})
}
