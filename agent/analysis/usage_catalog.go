package analysis

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/vms"
	"headroom/predict/longterm"
)

const (
	kindVM = "vm"
	// saveInterval is how often the entry of a running VM is written. After a crash, LastSeen may be so much too early.
	saveInterval = time.Hour
	maxEntries   = 10_000
	maxSizes     = 16
	// evictedAtOnce saves sorting a full catalog for each new VM.
	evictedAtOnce = 100
)

// guestSize is the configuration of a VM from a time on.
type guestSize struct {
	Since     time.Time `json:"since"`
	VCPUs     int       `json:"vcpus"`
	MemoryMiB float64   `json:"memory_mib"`
	// CPULimit is in cores; 0: none.
	CPULimit float64 `json:"cpu_limit,omitempty"`
}

// MaxCores returns the most CPU that the VM can use.
func (s guestSize) MaxCores() float64 {
	return min(float64(s.VCPUs), cmp.Or(s.CPULimit, float64(s.VCPUs)))
}

// hasQuota reports whether its CPU quota limits the VM before its vCPUs do.
func (s guestSize) hasQuota() bool { return s.MaxCores() < float64(s.VCPUs) }

// catalogEntry describes a VM that runs or ran on this host.
type catalogEntry struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Reference is its number under a manager.
	Reference   string `json:"reference,omitempty"`
	IsContainer bool   `json:"is_container,omitempty"`
	// FirstSeen is zero if the VM is older than the catalog.
	FirstSeen time.Time `json:"first_seen,omitzero"`
	LastSeen  time.Time `json:"last_seen"`
	IsRunning bool      `json:"is_running,omitempty"`
	// Sizes has the oldest one first.
	Sizes []guestSize `json:"sizes"`
	// SharedStorages and HasLocalDisks say where its disks were last.
	SharedStorages []string `json:"shared_storages,omitempty"`
	HasLocalDisks  bool     `json:"has_local_disks,omitempty"`
	HasHugePages   bool     `json:"has_huge_pages,omitempty"`
	// HasLowPriority is true if its lack of CPU is no incident, and its demand no peak.
	HasLowPriority bool `json:"has_low_priority,omitempty"`
	// Absences are when it ran on other hosts between FirstSeen and LastSeen, the oldest first. Its history covers these too.
	Absences []absence `json:"absences,omitempty"`
	// ReportsCacheAsUsed is as in platform.Domain.
	ReportsCacheAsUsed bool `json:"reports_cache_as_used,omitempty"`

	savedAt time.Time
	// brought is only set in an entry that stands for an arrival.
	brought *longterm.OffGuest
}

// SizeAt returns the size at a time, or the oldest one that is known.
func (e *catalogEntry) SizeAt(at time.Time) (size guestSize) {
	for i, s := range e.Sizes {
		if i == 0 || !s.Since.After(at) {
			size = s
		}
	}
	return size
}

// LatestSize returns the size that the VM had last.
func (e *catalogEntry) LatestSize() guestSize { return e.SizeAt(e.LastSeen) }

// MayHaveData reports whether to read the VM's history for a period. A running VM may have imported data of any time.
func (e *catalogEntry) MayHaveData(from, to time.Time) bool {
	return e.IsRunning || e.FirstSeen.Before(to) && e.LastSeen.Add(saveInterval).After(from)
}

// MeanVCPUs returns the vCPUs that were allocated to the VM on average over a period.
func (e *catalogEntry) MeanVCPUs(from, to time.Time) float64 {
	length := max(time.Second, to.Sub(from))
	first, last := max(0, e.FirstSeen.Sub(from)), max(0, min(length, e.LastSeen.Sub(from)))
	return float64(max(1, e.LatestSize().VCPUs)) * max(0, last-first).Seconds() / length.Seconds()
}

// sortByWeight puts the running VMs first, and then those of the highest weight. Equal ones keep their order.
func sortByWeight(entries []catalogEntry, weigh func(*catalogEntry) float64) {
	weights := make(map[string]float64, len(entries))
	for i := range entries {
		if e := &entries[i]; e.IsRunning {
			weights[e.ID] = math.Inf(1)
		} else {
			weights[e.ID] = weigh(e)
		}
	}
	slices.SortStableFunc(entries, func(a, b catalogEntry) int { return cmp.Compare(weights[b.ID], weights[a.ID]) })
}

// guestCatalog keeps the names and sizes of VMs for as long as their history. It is safe for concurrent use.
type guestCatalog struct {
	store CatalogStore

	mu      sync.Mutex
	entries map[string]catalogEntry
}

// loadCatalog reads the entries from before a restart.
func loadCatalog(store CatalogStore) (*guestCatalog, error) {
	stored, err := store.Records(kindVM, time.Time{}, "", maxEntries)
	if err != nil {
		return nil, fmt.Errorf("read the names of VMs: %w", err)
	}
	c := &guestCatalog{store: store, entries: map[string]catalogEntry{}}
	for _, record := range stored {
		var e catalogEntry
		if json.Unmarshal(record.Value, &e) == nil && e.ID == record.ID {
			c.entries[e.ID] = e
		}
	}
	return c, nil
}

// NoteVMs takes the VMs that are on the host now.
func (c *guestCatalog) NoteVMs(now time.Time, list []vms.VM) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	isFirst := len(c.entries) == 0
	isRunning := map[string]bool{}
	for i := range list {
		dom := &list[i].Domain
		if dom.State != platform.Running {
			continue
		}
		isRunning[dom.ID] = true
		e, isKnown := c.entries[dom.ID]
		if !isKnown && !isFirst {
			e.FirstSeen = now
		}
		hasChanged := e.noteVM(now, &list[i])
		c.entries[e.ID] = e
		if hasChanged || now.Sub(e.savedAt) >= saveInterval {
			errs = append(errs, c.saveEntry(now, e))
		}
	}
	for id, e := range c.entries {
		if e.IsRunning && !isRunning[id] {
			e.IsRunning = false
			errs = append(errs, c.saveEntry(now, e))
		}
	}
	if len(c.entries) > maxEntries {
		errs = append(errs, c.evictEntries(now, list))
	}
	return errors.Join(errs...)
}

// CatalogStore keeps the entries of a guestCatalog: history.Store.
type CatalogStore interface {
	records.Store
	// Forget deletes the history of a VM.
	Forget(vm string) error
}

// evictEntries drops the VMs that were small, ran briefly and ended long ago. It also deletes their records and series,
// so that the store, which can only go by age, stays below its own limits.
func (c *guestCatalog) evictEntries(now time.Time, present []vms.VM) error {
	entries := c.sortEntries()
	sortByWeight(entries, func(e *catalogEntry) float64 {
		if now.Sub(e.LastSeen) < saveInterval {
			return math.MaxFloat64
		}
		return e.MeanVCPUs(e.FirstSeen, now)
	})
	var errs []error
	for _, e := range entries[maxEntries-evictedAtOnce:] {
		if slices.ContainsFunc(present, func(vm vms.VM) bool { return vm.Domain.ID == e.ID }) { // paused or arriving
			continue
		}
		delete(c.entries, e.ID)
		errs = append(errs, c.store.PutRecord(kindVM, time.Unix(1, 0), e.ID, []byte("{}"))) // expired, so the next sweep deletes it
		errs = append(errs, c.store.Forget(e.ID))
	}
	return errors.Join(errs...)
}

func (e *catalogEntry) noteVM(now time.Time, vm *vms.VM) (hasChanged bool) {
	dom, last := &vm.Domain, e.LatestSize()
	size := guestSize{Since: last.Since, VCPUs: dom.VCPUs, MemoryMiB: dom.MaxMemoryMiB, CPULimit: vm.CPULimit}
	hasChanged = size != last || e.Name != dom.Name || !e.IsRunning || e.HasLowPriority != vm.HasLowPriority()
	e.HasLowPriority = vm.HasLowPriority()
	if !e.IsRunning && !e.LastSeen.IsZero() && dom.Metadata.MovedAt.After(e.LastSeen) {
		e.addAbsence(now)
	}
	if size != last {
		size.Since = now
		e.Sizes = slices.Concat(e.Sizes[max(0, len(e.Sizes)+1-maxSizes):], []guestSize{size})
	}
	if isKnownValue(vm.Usage.IOPS) {
		var storages []string
		for _, use := range vm.Usage.Shared {
			storages = append(storages, use.Storage)
		}
		hasChanged = hasChanged || !slices.Equal(storages, e.SharedStorages)
		e.SharedStorages = storages
		e.HasLocalDisks = vm.Usage.UsesLocalDisks
	}
	e.ID, e.Name, e.Reference = dom.ID, dom.Name, dom.Reference
	e.IsContainer = dom.IsContainer()
	e.HasHugePages = dom.HugePageKiB > 0
	e.ReportsCacheAsUsed = dom.ReportsCacheAsUsed
	e.LastSeen, e.IsRunning = now, true
	return hasChanged
}

func (c *guestCatalog) saveEntry(now time.Time, e catalogEntry) error {
	e.savedAt = now
	c.entries[e.ID] = e
	value, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return c.store.PutRecord(kindVM, e.LastSeen, e.ID, value)
}

// ListEntries returns all entries, the most recently seen first.
func (c *guestCatalog) ListEntries() []catalogEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sortEntries()
}

func (c *guestCatalog) sortEntries() []catalogEntry {
	return slices.SortedFunc(maps.Values(c.entries), func(a, b catalogEntry) int {
		return cmp.Or(b.LastSeen.Compare(a.LastSeen), cmp.Compare(a.ID, b.ID))
	})
}
