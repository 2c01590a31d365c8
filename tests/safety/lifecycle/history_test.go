package lifecycle

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"headroom/agent/history"
)

// Appending 90 days of samples would take hours. So a few recorded chunks are stored again and again, with the keys of
// the earlier releases; see agent/history/FORMAT.md. Each chunk is compressed on its own, so the repetition saves no space.
const (
	chunkPoints = 120
	historyStep = 5 * time.Minute
	// recordedChunks are five whole days.
	recordedChunks  = 12
	samplesPerPoint = 30
)

// historyMeans has the signals that the agent stores for a VM by default.
var historyMeans = map[history.Signal]float64{
	history.CPUUsed: 0.3, history.CPUDemand: 0.3, history.CPUWait: 1e-3, history.CPUOverhead: 0.01, history.Switches: 2000,
	history.Memory: 1024, history.RSS: 2048, history.MajorFaults: 0, history.SwapIn: 0, history.DirtyRate: 0,
	history.DiskRead: 4e4, history.DiskWrite: 2e5, history.DiskDemand: 2.4e5, history.DiskIOPS: 4, history.DiskLatency: 5e-4, history.AtIOLimit: 0,
	history.NetRx: 1e5, history.NetTx: 1e5,
	history.LostCPU: 1e-3, history.LostMemory: 0, history.LostDisk: 0, history.LostNetwork: 0,
}

// listSignals adds for the host the signal that tells measured history from imported.
func listSignals(vm string) []history.Signal {
	signals := slices.Collect(maps.Keys(historyMeans))
	if vm == history.HostKey {
		return append(signals, history.CPUUnserved)
	}
	return signals
}

func drawHistoryValue(signal history.Signal, at time.Time) float64 {
	if signal == history.RSS || signal == history.Memory {
		return historyMeans[signal] - rand.Float64()
	}
	daily := 1 + 0.5*math.Sin(2*math.Pi*float64(at.Unix())/(24*60*60))
	return historyMeans[signal] * daily * 2 * rand.Float64()
}

func openHistory(t *testing.T, o history.Options) *history.Store {
	o.Logger = slog.New(slog.DiscardHandler)
	o.KeepsFinestInMemory = true
	store, err := history.Open(o)
	failOnError(t, err)
	return store
}

func openBadger(t *testing.T, dir string) *badger.DB {
	db, err := badger.Open(badger.DefaultOptions(dir).WithLogger(nil).WithCompression(options.None).WithBlockCacheSize(0).
		WithMemTableSize(8 << 20).WithValueLogFileSize(1 << 20).WithNumCompactors(0).WithNumLevelZeroTablesStall(math.MaxInt32))
	failOnError(t, err)
	return db
}

func makeChunkKey(step time.Duration, number int64, vm int) []byte {
	key := binary.BigEndian.AppendUint32([]byte{'c'}, uint32(step.Seconds()))
	key = binary.BigEndian.AppendUint64(key, uint64(number))
	return binary.BigEndian.AppendUint32(key, uint32(vm))
}

func findChunkNumber(at time.Time, step time.Duration) int64 {
	return at.UnixNano() / int64(chunkPoints*step)
}

// recordChunks returns encoded chunks. It uses a tier of one second, because that stays in the main database.
func recordChunks(t *testing.T, signals []history.Signal) (chunks [recordedChunks][]byte) {
	dir := t.TempDir()
	store := openHistory(t, history.Options{Dir: dir, Tiers: []history.Tier{{Step: time.Second, Keep: time.Hour}}})
	for bucket := range int64(recordedChunks * chunkPoints) {
		for _, signal := range signals {
			for range samplesPerPoint {
				value := drawHistoryValue(signal, time.Unix(0, bucket*int64(historyStep)))
				failOnError(t, store.Append(time.Unix(bucket, 0), history.Key{VM: "vm", Signal: signal}, value))
			}
		}
	}
	failOnError(t, store.Close())
	db := openBadger(t, dir)
	defer db.Close()
	txn := db.NewTransaction(false)
	defer txn.Discard()
	for number := range chunks {
		item, err := txn.Get(makeChunkKey(time.Second, int64(number), 1))
		failOnError(t, err)
		chunks[number], err = item.ValueCopy(nil)
		failOnError(t, err)
	}
	return chunks
}

// writeReleasedHistory fills the default tiers of ten seconds and five minutes.
func writeReleasedHistory(t *testing.T, dir string, vms []string) {
	writeOpenChunks(t, dir, append(slices.Clone(vms), history.HostKey))
	chunks, hostChunks := recordChunks(t, listSignals(vms[0])), recordChunks(t, listSignals(history.HostKey))
	db := openBadger(t, dir)
	batch := db.NewWriteBatch()
	now := time.Now()
	for _, tier := range history.DefaultTiers()[1:] {
		for number := findChunkNumber(now.Add(-tier.Keep), tier.Step); number < findChunkNumber(now, tier.Step); number++ {
			failOnError(t, batch.Set(makeChunkKey(tier.Step, number, len(vms)+1), hostChunks[number%recordedChunks]))
			for i := range vms {
				failOnError(t, batch.Set(makeChunkKey(tier.Step, number, i+1), chunks[number%recordedChunks]))
			}
		}
	}
	failOnError(t, errors.Join(batch.Flush(), db.Flatten(1), db.Close()))
}

// writeOpenChunks imports the points of the current chunk, and so numbers the VMs from 1.
func writeOpenChunks(t *testing.T, dir string, vms []string) {
	store := openHistory(t, history.Options{Dir: dir})
	begin := time.Unix(0, findChunkNumber(time.Now(), historyStep)*int64(chunkPoints*historyStep))
	for _, vm := range vms {
		for _, signal := range listSignals(vm) {
			var points []history.Point
			for at := begin; at.Before(time.Now()); at = at.Add(historyStep) {
				mean := drawHistoryValue(signal, at)
				points = append(points, history.Point{At: at, Mean: mean, P95: 1.01 * mean})
			}
			failOnError(t, store.Import(history.Key{VM: vm, Signal: signal}, points))
		}
	}
	failOnError(t, store.Close())
}
