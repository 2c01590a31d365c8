package analysis

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/recording"
)

// allMetrics that are read, but are not part of a timeline.
const (
	MetricDemand      api.Metric = "cpu_demand_cores"
	MetricMajorFaults api.Metric = "major_faults_per_s"
	MetricOverhead    api.Metric = "cpu_overhead_cores"
	MetricDiskDemand  api.Metric = "disk_demand_bytes_per_s"
	MetricSwapIn      api.Metric = "swap_in_bytes_per_s"
	MetricAtIOLimit   api.Metric = "at_io_limit_share"
	MetricOwnDisk     api.Metric = "own_disk_share"
	MetricOwnNetwork  api.Metric = "own_network_share"
	MetricSharedLoad  api.Metric = "shared_load_bytes_per_s"
	MetricSharedDelay api.Metric = "shared_delay_share"
	MetricSharedHung  api.Metric = "shared_hung"
	MetricSharedFull  api.Metric = "shared_full"
	MetricStorageRx   api.Metric = "storage_rx_bytes_per_s"
	MetricStorageTx   api.Metric = "storage_tx_bytes_per_s"
)

// signalsOf has the signals of each metric. A later one fills the gaps of an earlier one.
var signalsOf = map[api.Metric][]history.Signal{
	api.MetricCPU:            {history.CPUUsed, history.CPUDemand},
	MetricDemand:             {history.CPUDemand},
	api.MetricCPUWait:        {history.CPUWait},
	api.MetricMemoryUsed:     {history.Memory},
	api.MetricMemoryResident: {history.RSS},
	MetricMajorFaults:        {history.MajorFaults},
	api.MetricDiskRead:       {history.DiskRead},
	api.MetricDiskWrite:      {history.DiskWrite},
	api.MetricNetRx:          {history.NetRx},
	api.MetricNetTx:          {history.NetTx},
	MetricOverhead:           {history.CPUOverhead},
	MetricDiskDemand:         {history.DiskDemand},
	MetricSwapIn:             {history.SwapIn},
	MetricAtIOLimit:          {history.AtIOLimit},
	MetricOwnDisk:            {history.OwnDiskShare},
	MetricOwnNetwork:         {history.OwnNetworkShare},
	MetricSharedLoad:         {history.SharedLoad},
	MetricSharedDelay:        {history.SharedDelay},
	MetricSharedHung:         {history.SharedHung},
	MetricSharedFull:         {history.SharedFull},
	MetricStorageRx:          {history.StorageRx},
	MetricStorageTx:          {history.StorageTx},
	api.MetricDiskIOPS:       {history.DiskIOPS},
	api.MetricDiskLatency:    {history.DiskLatency},
	api.MetricLostCPU:        {history.LostCPU},
	api.MetricLostMemory:     {history.LostMemory},
	api.MetricLostDisk:       {history.LostDisk},
	api.MetricLostNetwork:    {history.LostNetwork},
}

// allMetrics are those of a timeline, in the order in which they are shown.
var allMetrics = []api.Metric{api.MetricCPU, api.MetricHostCPU, api.MetricCPUWait, api.MetricMemoryUsed, api.MetricMemoryResident,
	api.MetricMemoryAllocated, api.MetricDiskRead, api.MetricDiskWrite, api.MetricNetRx, api.MetricNetTx}

// lossMetrics are the parts of a VM's loss, in the order of api.NewLostTime.
var lossMetrics = [...]api.Metric{api.MetricLostCPU, api.MetricLostMemory, api.MetricLostDisk, api.MetricLostNetwork}

// contentionMetrics follow allMetrics in a timeline.
var contentionMetrics = append([]api.Metric{api.MetricDiskIOPS, api.MetricDiskLatency}, lossMetrics[:]...)

// sharedWaitMetrics are those that waitsForSharedStorage needs.
var sharedWaitMetrics = []api.Metric{MetricSharedDelay, MetricSharedHung, MetricSharedFull}

// waitsForSharedStorage reports whether shared storage accounts for most of a VM's loss to disks in a step.
func waitsForSharedStorage(vm metricColumns, step int) bool {
	lost := vm[api.MetricLostDisk].Mean.At(step)
	return slices.ContainsFunc(sharedWaitMetrics, func(metric api.Metric) bool { return vm[metric].Mean.At(step) > lost/2 })
}

// Store is the history: history.Store.
type Store interface {
	Range(k history.Key, from, to time.Time, step time.Duration) ([]history.Point, error)
	RangeSignals(points pointsBySignal, vm string, signals []history.Signal, from, to time.Time, step time.Duration) error
	RangeStep(from time.Time, step time.Duration) time.Duration
	FindSettled(vm string) history.Settled
	TotalsStore
}

// findDayStep returns the step in which whole days are read. A recording has nothing finer than its own.
func findDayStep(store Store) time.Duration {
	if recorded, ok := store.(*recording.Host); ok {
		return recorded.RecordedStep()
	}
	return coarseStep
}

type pointsBySignal = map[history.Signal][]history.Point

// piecePoints of each signal are read at a time. They take 130 KiB, and so stay in the processor's cache.
const piecePoints = 2016

// pointBuffers hold stored points until they are resampled.
var pointBuffers = sync.Pool{New: func() any { return pointsBySignal{} }}

// metricColumns has the series of which anything is known.
type metricColumns map[api.Metric]api.Series

// usageTable is the history of a VM or a host on a timeGrid.
type usageTable struct {
	// Seconds is how long this host has measured in each step.
	Seconds  api.Values    `json:"seconds"`
	Measured metricColumns `json:"measured"`
	// Imported has the values of the times in which this host did not measure.
	Imported metricColumns `json:"imported"`
}

// usageReader reads Tables.
type usageReader struct {
	Store Store
	// Interval is the time between two samples.
	Interval time.Duration
}

// ChooseGrid divides a period into about so many steps, or fewer if the history is not that fine.
func (r usageReader) ChooseGrid(from, to time.Time, count int) timeGrid {
	return newTimeGrid(from, to, max(to.Sub(from)/time.Duration(count), r.FinestStep(from)))
}

// FinestStep returns the resolution of the history since a time.
func (r usageReader) FinestStep(from time.Time) time.Duration {
	return max(r.Interval, r.Store.RangeStep(from, steps[0]))
}

// ReadVM returns the history of a VM. CPU wait never leaves its host, so it marks what was measured here.
func (r usageReader) ReadVM(id string, g timeGrid, metrics ...api.Metric) (usageTable, error) {
	step := min(g.Step, coarseStep)
	if g.Step == findDayStep(r.Store) && g.End().Before(time.Now()) {
		step = g.Step
	}

	table, err := r.readTable(id, history.CPUWait, g, step, metrics)
	if err != nil || g.Step >= coarseStep {
		return table, err
	}
	coarse, err := r.readTable(id, history.CPUWait, g, coarseStep, metrics) // only that tier has imports
	table.Imported = coarse.Imported
	return table, err
}

// ReadHostSeconds returns how long this host has measured in each step.
func (r usageReader) ReadHostSeconds(g timeGrid) (api.Values, error) {
	table, err := r.readTable(history.HostKey, history.CPUDemand, g, min(g.Step, coarseStep), nil)
	return table.Seconds, err
}

// ReadHost returns the history of this host. It always has the allocated memory, and with api.MetricCPU the host's own CPU use.
func (r usageReader) ReadHost(g timeGrid, metrics ...api.Metric) (usageTable, error) {
	step := min(g.Step, coarseStep)
	table, err := r.readTable(history.HostKey, history.CPUDemand, g, step, metrics)
	if err != nil {
		return table, err
	}
	machine, err := r.readTable(history.MachineKey, history.Memory, g, step, []api.Metric{api.MetricCPU, api.MetricMemoryUsed})
	if allocated, ok := machine.Measured[api.MetricMemoryUsed]; ok {
		table.Measured[api.MetricMemoryAllocated] = allocated
	}
	if busy, ok := machine.Measured[api.MetricCPU]; ok {
		own, vms := g.NewValues(), table.Measured[api.MetricCPU].Mean
		for i := range own {
			own[i] = max(0, busy.Mean[i]-vms.At(i))
		}
		table.Measured[api.MetricHostCPU] = api.Series{Mean: own, Peak: own}
	}
	return table, err
}

// readTable reads points of about a step. Those that the signal marker has too count as measured.
func (r usageReader) readTable(id string, marker history.Signal, g timeGrid, step time.Duration, metrics []api.Metric) (usageTable, error) {
	signals := map[history.Signal]bool{marker: true}
	for _, metric := range metrics {
		for _, signal := range signalsOf[metric] {
			signals[signal] = true
		}
	}
	step = r.Store.RangeStep(g.From.Add(-2*max(step, maxSampleGap)), step)
	read := func(piece timeGrid) (usageTable, error) {
		return r.readPiece(id, slices.Collect(maps.Keys(signals)), marker, piece, step, metrics)
	}

	pieceLen := max(1, int(piecePoints*step/g.Step))
	if g.Len <= pieceLen {
		return read(g)
	}

	table := usageTable{Measured: metricColumns{}, Imported: metricColumns{}}
	for first := 0; first < g.Len; first += pieceLen {
		piece, err := read(timeGrid{From: g.StartOf(first), Step: g.Step, Len: min(pieceLen, g.Len-first)})
		if err != nil {
			return usageTable{}, err
		}
		table.setPiece(g, first, piece)
	}
	return table, nil
}

// setPiece copies a table whose grid begins at a step of g.
func (t *usageTable) setPiece(g timeGrid, first int, piece usageTable) {
	if piece.Seconds != nil {
		if t.Seconds == nil {
			t.Seconds = make(api.Values, g.Len)
		}
		copy(t.Seconds[first:], piece.Seconds)
	}
	t.Measured.setPiece(g, first, piece.Measured)
	t.Imported.setPiece(g, first, piece.Imported)
}

func (c metricColumns) setPiece(g timeGrid, first int, piece metricColumns) {
	for metric, series := range piece {
		if _, exists := c[metric]; !exists {
			c[metric] = api.Series{Mean: g.NewValues(), Peak: g.NewValues()}
		}
		copy(c[metric].Mean[first:], series.Mean)
		copy(c[metric].Peak[first:], series.Peak)
	}
}

// readPiece is readTable for a step that the history has.
func (r usageReader) readPiece(
	id string, signals []history.Signal, marker history.Signal, g timeGrid, step time.Duration, metrics []api.Metric,
) (usageTable, error) {
	margin := max(step, maxSampleGap) // the outer points show whether the edges are complete
	from, to := g.From.Truncate(step).Add(-margin), g.End().Add(margin)
	points := pointBuffers.Get().(pointsBySignal)
	defer pointBuffers.Put(points)
	if err := r.Store.RangeSignals(points, id, signals, from, to, step); err != nil {
		return usageTable{}, fmt.Errorf("read the history of %s: %w", id, err)
	}
	s := newResampler(g, step, r.Interval, points[marker])
	table := usageTable{Seconds: s.sumSeconds(), Measured: metricColumns{}, Imported: metricColumns{}}
	for _, metric := range metrics {
		for _, signal := range signalsOf[metric] {
			measured, imported := s.resamplePoints(signal, points[signal])
			table.Measured.FillGaps(metric, measured)
			table.Imported.FillGaps(metric, imported)
		}
	}
	return table, nil
}

// FillGaps sets the unknown values of a metric from another series, which it may keep.
func (c metricColumns) FillGaps(metric api.Metric, other api.Series) {
	series, ok := c[metric]
	if !ok && len(other.Mean) > 0 {
		c[metric] = other
	}
	for i, mean := range series.Mean {
		if !isKnownValue(mean) {
			series.Mean[i], series.Peak[i] = other.Mean.At(i), other.Peak.At(i)
		}
	}
}

// Known returns what was measured, with its gaps filled by what was imported.
func (t usageTable) Known() metricColumns {
	known := metricColumns{}
	for metric, series := range t.Measured {
		known[metric] = api.Series{Mean: slices.Clone(series.Mean), Peak: slices.Clone(series.Peak)}
	}
	for metric, series := range t.Imported {
		known.FillGaps(metric, series)
	}
	return known
}

// metricsOf has the metrics whose sum is the use of a resource.
var metricsOf = map[api.Resource][]api.Metric{
	api.ResourceCPU:     {api.MetricCPU},
	api.ResourceMemory:  {api.MetricMemoryResident},
	api.ResourceDisk:    {api.MetricDiskRead, api.MetricDiskWrite},
	api.ResourceNetwork: {api.MetricNetRx, api.MetricNetTx, MetricStorageRx, MetricStorageTx},
}

// UseOf returns the use of a resource, in both directions together.
func (c metricColumns) UseOf(resource api.Resource) (sum api.Series) {
	for _, metric := range metricsOf[resource] {
		sum.Mean = addValues(sum.Mean, c[metric].Mean)
		sum.Peak = addValues(sum.Peak, c[metric].Peak)
	}
	return sum
}

// addValues returns the sum of two series. It is known where either is.
func addValues(a, b api.Values) api.Values {
	sum := make(api.Values, max(len(a), len(b)))
	for i := range sum {
		sum[i] = b.At(i)
		if isKnownValue(a.At(i)) {
			sum[i] = a[i] + orZero(sum[i])
		}
	}
	return sum
}
