package lifecycle

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/simulated"
	"headroom/bpf"
	"headroom/tests/sites"
	"headroom/tests/testutil/require"
)

const (
	// footprintTime includes the hourly work.
	footprintTime = 61 * time.Minute
	// fullestTime is just before the open chunks are sealed.
	fullestTime = 54 * time.Minute
)

var (
	footprintVMs  = flag.Int("vms", 100, "`number` of VMs of TestFootprint")
	footprintFile = flag.String("footprint", "", "write what TestFootprint measures to this `file`, as JSON")
	heapProfile   = flag.String("heapprofile", "", "write a profile of TestFootprint's live heap to this `file`")
)

type footprint struct {
	CPUPercent      float64 `json:"cpu_percent"`
	PeakRSSMiB      float64 `json:"peak_rss_mib"`
	LiveHeapMiB     float64 `json:"live_heap_mib"`
	WrittenGBDay    float64 `json:"written_gb_day"`
	DiskMB          float64 `json:"disk_mb"`
	FirstReportCPUS float64 `json:"first_report_cpu_s"`
	// UpgradeRSSMiB is the peak of the first start after an upgrade, which splits the history into periods.
	UpgradeRSSMiB float64 `json:"upgrade_rss_mib"`
}

// TestFootprint restarts an agent whose real database has 90 days of all default signals for each VM. The agent
// answers a report on them, trains its forecasters, runs for an hour, and compacts the database. It must lose nothing.
// The figures are those of the whole process, so they hold only if this test runs alone.
func TestFootprint(t *testing.T) {
	require.Release(t)
	agent.LimitGarbage(t.Context())

	var used footprint

	sites.Run(t, "auto", func(s *sites.Site) { used = runLargeHost(s, *footprintVMs) })
	t.Logf("%+v", used)

	if *footprintFile != "" {
		encoded, err := json.Marshal(used)
		failOnError(t, err)
		failOnError(t, os.WriteFile(*footprintFile, encoded, 0o644))
	}
}

func readCPUTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	failOnError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))

	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func failOnError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// largeHost is a simulated host whose agent has a real history.
type largeHost struct {
	*sites.Host
	t     *testing.T
	vms   []string
	dir   string
	store *history.Store
}

func addLargeHost(s *sites.Site, vms int) *largeHost {
	s.UseDefaults()
	model := &simulated.Host{Disk: sites.NewSSD(), Uplink: sites.TenGigabit}
	spec := sites.HostSpec{Name: "hv1", Cores: float64(vms + 12), GiB: float64(3*vms + 64), Model: model}
	h := &largeHost{Host: s.AddHostWithoutAgent(spec), t: s.T, dir: s.T.TempDir()}
	for i := range vms {
		need := func(at time.Time) simulated.Need {
			noise := float64(rand.NewPCG(uint64(i), uint64(at.Unix())).Uint64()) / math.MaxUint64
			return simulated.Need{QEMUThreads: 0.02 * noise, MemoryMiB: 1024 - noise, Read: 8e4 * noise, Write: 4e5 * noise}
		}
		name := fmt.Sprint("vm", i)
		h.AddVM(sites.VMSpec{Name: name, VCPUs: 2, GiB: 2, Cores: 0.2, HasLocalDisk: true, Workload: &simulated.Workload{Need: need}})
		h.vms = append(h.vms, name)
	}
	h.EditOptions = func(o *agent.Options) {
		counters := &noisyCounters{Sampler: o.Sampler}
		o.Store, o.Sampler, o.Links = h.store, counters, counters
	}
	return h
}

func runLargeHost(s *sites.Site, vms int) (used footprint) {
	// The open chunks are largest just before they are sealed, so that happens late in the measured hour.
	const chunkTime = chunkPoints * historyStep
	time.Sleep(2*chunkTime - time.Duration(time.Now().UnixNano())%chunkTime - 55*time.Minute)
	h := addLargeHost(s, vms)
	writeReleasedHistory(s.T, h.dir, h.vms)
	resetPeakRSS(s.T)
	h.upgrade()
	used.UpgradeRSSMiB = readPeakRSSMiB(s.T)

	resetPeakRSS(s.T)
	cpuBefore, writtenBefore := readCPUTime(s.T), readWrittenGB(s.T)
	h.store = openHistory(s.T, history.Options{Dir: h.dir})
	defer h.store.Close()
	h.StartAgent()
	defer h.StopAgent()
	h.askForReport()
	used.FirstReportCPUS = (readCPUTime(s.T) - cpuBefore).Seconds()
	time.Sleep(fullestTime)
	used.LiveHeapMiB = measureLiveHeapMiB(s.T)
	time.Sleep(footprintTime - fullestTime)
	used.CPUPercent = 100 * (readCPUTime(s.T) - cpuBefore).Hours() / footprintTime.Hours()
	used.DiskMB = float64(h.store.Stats().DiskBytes) / 1e6
	written := readWrittenGB(s.T) - writtenBefore
	written += h.provokeCompaction()
	used.WrittenGBDay = written / footprintTime.Hours() * 24
	used.PeakRSSMiB = readPeakRSSMiB(s.T)
	h.checkWorkWasDone()
	return used
}

// upgrade does what the first run on a released history does once: it converts the chunks, and stores the daily totals.
func (h *largeHost) upgrade() {
	h.store = openHistory(h.t, history.Options{Dir: h.dir})
	for range 2 * len(h.vms) { // a flush converts nearly all chunks of one VM
		failOnError(h.t, h.store.Flush())
	}
	h.StartAgent()
	h.askForReport()
	h.provokeCompaction()
	h.StopAgent()
	failOnError(h.t, h.store.Close())
}

func (h *largeHost) askForReport() {
	time.Sleep(time.Second / 2) // the agent lists its VMs
	report := sites.Ask[api.ClusterReport](h.Host, fmt.Sprint("GET /cluster/report?back_s=", 90*24*60*60), nil)
	if a := report.Assessment; a.SizedVMs != len(h.vms) || len(a.Missing) > 0 {
		h.t.Errorf("the report has the history of %d of %d VMs; missing: %v", a.SizedVMs, len(h.vms), a.Missing)
	}
}

// provokeCompaction overwrites a blob until a flush replaces tables, and returns what that flush has written.
func (h *largeHost) provokeCompaction() (writtenGB float64) {
	listTables := func() []string {
		tables, err := filepath.Glob(filepath.Join(h.dir, "*.sst"))
		failOnError(h.t, err)
		return tables
	}
	filler := make([]byte, 200_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(filler) // never fails
	for range 2000 {
		failOnError(h.t, h.store.PutBlob("filler", filler))
		synctest.Wait() // for a full memtable to be written
		tables, before := listTables(), readWrittenGB(h.t)
		failOnError(h.t, h.store.Flush())
		if len(tables) > 0 && !slices.Contains(listTables(), tables[len(tables)-1]) {
			return readWrittenGB(h.t) - before
		}
	}
	h.t.Fatal("the history was not compacted")
	return 0
}

// checkWorkWasDone fails unless the agent stores exactly the signals of historyMeans, and has lost nothing.
func (h *largeHost) checkWorkWasDone() {
	for _, signal := range history.Signals() {
		points, err := h.store.Range(history.Key{VM: h.vms[0], Signal: signal}, time.Now().Add(-55*time.Minute), time.Now(), 0)
		failOnError(h.t, err)
		if _, isDefault := historyMeans[signal]; isDefault != (len(points) > 0) && signal != history.DirtyRate { // the VMs take turns at that
			h.t.Errorf("signal %s has %d new points; in the prepared history: %v", signal, len(points), isDefault)
		}
	}
	if stats := h.store.Stats(); stats.Damaged || stats.Corrupt+stats.Lost > 0 {
		h.t.Errorf("the history is incomplete: %+v", stats)
	}
}

func measureLiveHeapMiB(t *testing.T) float64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)

	if *heapProfile != "" {
		file, err := os.Create(*heapProfile)
		failOnError(t, err)
		failOnError(t, errors.Join(pprof.WriteHeapProfile(file), file.Close()))
	}
	return float64(stats.HeapAlloc) / (1 << 20)
}

func resetPeakRSS(t *testing.T) {
	debug.FreeOSMemory()
	failOnError(t, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0))
}

func readPeakRSSMiB(t *testing.T) float64 { return readOwnCounter(t, "status", "VmHWM") / 1024 }
func readWrittenGB(t *testing.T) float64  { return readOwnCounter(t, "io", "write_bytes") / 1e9 }

func readOwnCounter(t *testing.T, file, field string) (value float64) {
	text, err := os.ReadFile("/proc/self/" + file)
	failOnError(t, err)
	_, rest, _ := strings.Cut(string(text), "\n"+field+":")
	_, err = fmt.Sscan(rest, &value)
	failOnError(t, err)
	return value
}

// noisyCounters adds noise to the counters of simulated VMs. Steady values would compress too well.
type noisyCounters struct {
	agent.Sampler
	samples uint64
}

func (c *noisyCounters) drawTotal(perSample uint64) uint64 {
	return c.samples*perSample + rand.Uint64N(perSample)
}
func (c *noisyCounters) Read() error { return nil }

func (c *noisyCounters) Stats(name string) (bpf.LinkStats, bool) {
	rate := uint64(1e5)
	if name == simulated.UplinkName {
		rate = 1e8
	}
	return bpf.LinkStats{RxBytes: c.drawTotal(rate), TxBytes: c.drawTotal(rate)}, true
}

func (c *noisyCounters) Sample(dst []bpf.Sample) ([]bpf.Sample, error) {
	dst, err := c.Sampler.Sample(dst)
	c.samples++
	for i := range dst {
		s := &dst[i]
		s.Absent, s.RSS, s.VoluntarySwitches = nil, 2<<30, c.drawTotal(2000)
		s.ReadBytes, s.WriteBytes = 4096*c.drawTotal(10), 4096*c.drawTotal(50)
		s.VCPU += time.Duration(c.drawTotal(1e8))
		s.VCPUWait = time.Duration(c.drawTotal(1e6))
	}
	return dst, err
}
