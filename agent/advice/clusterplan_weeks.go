package advice

import (
	"cmp"
	"hash/crc32"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/predict"
)

// The weeks of history are nine tenths of a snapshot, and only grow at their end. So a request names the end of each week
// that its sender has kept, and the answer has only the later steps. A checksum of the whole week shows whether the earlier
// steps are still the same, which they are not after an import or a change of the clock.

const (
	// weekLifetime is for how long after a plan its weeks are kept.
	weekLifetime = 10 * time.Minute
	// maxKeptBytes holds the weeks of 3,600 VMs that use all resources. Those of further hosts are fetched whole.
	maxKeptBytes = 128 << 20
	// maxKnownWeeks is how many weeks a request names. Few more VMs fit into a page.
	maxKnownWeeks = 128
	// maxKeptID bounds the length of a kept ID, and so that of a request.
	maxKeptID = 256
	// weekOverhead covers a week's ID and its place in a map.
	weekOverhead = 512
)

// unixTime is in seconds, by the clock of the VM's host.
type unixTime int64

// week is the history of a VM. It shares its series with a planner.VM, and never changes them.
type week struct {
	end        unixTime
	levels     [units.Resources][]float32
	directions planner.Directions
}

// weekChange describes a week of which only the last steps are sent.
type weekChange struct {
	// Levels, Sent and Received are how many steps precede them, from the end of the kept week.
	Levels   [units.Resources]int `json:"levels"`
	Sent     int                  `json:"sent,omitempty"`
	Received int                  `json:"received,omitempty"`
	Checksum uint32               `json:"crc32"`
}

// findWeek returns one without an end if the VM has no history.
func findWeek(vm *planner.VM) week {
	w := week{directions: vm.Directions}

	for r, fields := range listDemandFields(vm) {
		past := fields.observed.Past
		w.levels[r] = past[max(0, len(past)-planner.PastSteps):]

		if len(past) > 0 {
			w.end = unixTime(fields.observed.PastUntil.Unix())
		}
	}

	return w
}

func (w *week) storeIn(vm *planner.VM) {
	vm.Directions = w.directions
	for r, fields := range listDemandFields(vm) {
		fields.observed.Past = w.levels[r]
	}
}

func (w *week) computeChecksum() uint32 {
	var (
		checksum uint32
		encoded  seriesWriter
	)

	for _, levels := range w.levels {
		encoded = encoded[:0]
		encoded.appendValues(levels)
		checksum = crc32.Update(checksum, crc32.IEEETable, encoded)
	}

	checksum = crc32.Update(checksum, crc32.IEEETable, w.directions.Sent)

	return crc32.Update(checksum, crc32.IEEETable, w.directions.Received)
}

func (w *week) countBytes() int {
	size := weekOverhead + len(w.directions.Sent) + len(w.directions.Received)
	for _, levels := range w.levels {
		size += valueSize * len(levels)
	}

	return size
}

// dropKnownSteps removes the steps until knownEnd. It returns nil if the whole week has to be sent.
func (w *week) dropKnownSteps(knownEnd unixTime) *weekChange {
	if knownEnd <= 0 || knownEnd > w.end {
		return nil
	}

	change := &weekChange{Checksum: w.computeChecksum()}
	newSteps := int((w.end - knownEnd) / unixTime(predict.NextDayInterval.Seconds()))

	for r := range w.levels {
		change.Levels[r], w.levels[r] = keepLastSteps(w.levels[r], newSteps)
	}

	change.Sent, w.directions.Sent = keepLastSteps(w.directions.Sent, newSteps)
	change.Received, w.directions.Received = keepLastSteps(w.directions.Received, newSteps)

	return change
}

func keepLastSteps[T float32 | byte](series []T, steps int) (dropped int, kept []T) {
	dropped = max(0, len(series)-steps)
	return dropped, series[dropped:]
}

// restoreKnownSteps undoes dropKnownSteps, and reports whether that has given the week of the sender.
func (w *week) restoreKnownSteps(known *week, change *weekChange) bool {
	for r := range w.levels {
		w.levels[r] = joinSteps(known.levels[r], change.Levels[r], w.levels[r])
	}

	w.directions.Sent = joinSteps(known.directions.Sent, change.Sent, w.directions.Sent)
	w.directions.Received = joinSteps(known.directions.Received, change.Received, w.directions.Received)

	return w.computeChecksum() == change.Checksum
}

// joinSteps returns at most count steps from the end of known, followed by added. It never grows beyond a week by them.
func joinSteps[T float32 | byte](known []T, count int, added []T) []T {
	count = max(0, min(count, len(known), planner.PastSteps-len(added)))

	switch {
	case count == 0:
		return added
	case count == len(known) && len(added) == 0:
		return known
	}

	return slices.Concat(known[len(known)-count:], added)
}

// hostWeeks has the weeks of one host's VMs.
type hostWeeks map[planner.VMID]week

// listEnds returns the ends of the weeks that the page after a VM may have.
func (h hostWeeks) listEnds(after planner.VMID) map[planner.VMID]unixTime {
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(h)), func(id planner.VMID) bool { return id <= after })
	slices.Sort(ids)

	ends := map[planner.VMID]unixTime{}
	for _, id := range ids[:min(len(ids), maxKnownWeeks)] {
		ends[id] = h[id].end
	}

	return ends
}

// completeWeek adds the kept steps to a VM that was received, and keeps its new week.
func (h hostWeeks) completeWeek(vm *planner.VM, end unixTime, change *weekChange) error {
	received, known := findWeek(vm), h[vm.ID]
	delete(h, vm.ID)

	if change != nil && !received.restoreKnownSteps(&known, change) {
		return errWeekChanged
	}

	received.storeIn(vm)

	received.end = end
	if h != nil && end > 0 && len(vm.ID) <= maxKeptID {
		h[vm.ID] = received
	}

	return nil
}

// keepOnly forgets the VMs that have left. The others must be sorted by ID.
func (h hostWeeks) keepOnly(vms []planner.VM) {
	maps.DeleteFunc(h, func(id planner.VMID, _ week) bool {
		_, isPresent := sort.Find(len(vms), func(i int) int { return cmp.Compare(id, vms[i].ID) })
		return !isPresent
	})
}

func (h hostWeeks) countBytes() (size int) {
	for _, w := range h {
		size += w.countBytes()
	}

	return size
}

// weekCache keeps the weeks of other hosts from one plan to the next. A nil cache keeps nothing.
type weekCache struct {
	mu     sync.Mutex
	hosts  map[planner.HostID]hostWeeks
	size   int
	expiry *time.Timer
}

// takeWeeks hands the weeks of a host over to the caller. It returns nil only for a nil cache.
func (c *weekCache) takeWeeks(host planner.HostID) hostWeeks {
	if c == nil {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	weeks := c.hosts[host]
	if weeks == nil {
		return hostWeeks{}
	}

	delete(c.hosts, host)
	c.size -= weeks.countBytes()

	return weeks
}

// keepWeeks must follow takeWeeks for that host.
func (c *weekCache) keepWeeks(host planner.HostID, weeks hostWeeks) {
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.hosts == nil {
		c.hosts = map[planner.HostID]hostWeeks{}
		c.expiry = time.AfterFunc(weekLifetime, c.dropWeeks)
	}

	c.expiry.Reset(weekLifetime)

	if size := c.size + weeks.countBytes(); size <= maxKeptBytes {
		c.hosts[host], c.size = weeks, size
	}
}

func (c *weekCache) dropWeeks() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.expiry.Stop()
	c.hosts, c.size = nil, 0
}
