package importer

import (
	"encoding/json"
	"fmt"
	"time"

	"headroom/agent/history"
	"headroom/agent/internal/analysis/usage"
	"headroom/agent/internal/support/levels"
)

// The history drops what is older than its tiers. Records keep the hourly CPU demand of such an import for the runway,
// until the host has added it to its own totals.

const (
	kindOldHours = "imported-hours"
	// oldAge is a little less than the history keeps by default.
	oldAge      levels.Hour = 85 * 24
	recordHours levels.Hour = 32 * 24
)

// HourlyCores has the mean CPU demand of a VM. Its JSON form is stored.
type HourlyCores map[levels.Hour]float32

func nameRecord(vm string, hour levels.Hour) string {
	return fmt.Sprintf("%s/%d", vm, hour/recordHours)
}

// addRecord ignores a record that cannot be read, since the history reports its own failures.
func (h HourlyCores) addRecord(store usage.TotalsStore, name string) {
	record, isFound, err := store.Record(kindOldHours, name)
	if isFound && err == nil {
		_ = json.Unmarshal(record.Value, &h)
	}
}

func (im Importer) saveOldHours(vm string, points []history.Point) error {
	store, hasRecords := im.Store.(usage.TotalsStore) // the released interface of stores lacks it
	if !hasRecords {
		return nil
	}

	now := levels.HourOf(time.Now())
	records, counts := map[string]HourlyCores{}, map[levels.Hour]float32{}
	for _, p := range points {
		hour := levels.HourOf(p.At)
		if hour > now-oldAge || hour < now-levels.MaxHours {
			continue
		}
		name := nameRecord(vm, hour)
		if records[name] == nil {
			records[name] = HourlyCores{}
			records[name].addRecord(store, name)
		}
		counts[hour]++
		records[name][hour] += (float32(p.Mean) - records[name][hour]) / counts[hour]
	}

	for name, hours := range records {
		value, err := json.Marshal(hours)
		if err == nil {
			err = store.PutRecord(kindOldHours, time.Now(), name, value)
		}
		if err != nil {
			return fmt.Errorf("keep the older CPU demand of %s: %w", vm, err)
		}
	}
	return nil
}

// ReadOldHours returns what imports have left of a VM's hours from first to end-1, and maybe of some more.
func ReadOldHours(from usage.Store, vm string, first, end levels.Hour) HourlyCores {
	hours := HourlyCores{}
	store, hasRecords := from.(usage.TotalsStore)
	for hour := first - first%recordHours; hasRecords && hour < end; hour += recordHours {
		hours.addRecord(store, nameRecord(vm, hour))
	}
	return hours
}
