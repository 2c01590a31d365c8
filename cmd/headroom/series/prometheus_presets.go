package series

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"headroom/internal/names"
)

// preset is a query that gives the CPU use of each VM in cores. Two jobs or two replicas of Prometheus may scrape the
// same counter, so it adds up only what differs in the exporter's own labels.
type preset struct {
	query string
	// origin is a label that the query keeps only to tell two VMs of one name apart.
	origin model.LabelName
	// isOriginAnID is true if that label is no host, but an ID that a VM keeps wherever it runs.
	isOriginAnID bool
}

var presets = map[string]preset{
	"libvirt": {
		query:  "max by (domain, instance) (rate(libvirt_domain_info_cpu_time_seconds_total[5m]))",
		origin: model.InstanceLabel,
	},
	// This takes the cgroup of each VM, and not those below it.
	"cadvisor": {
		query: `sum by (id, instance) (max by (id, instance, cpu) ` +
			`(rate(container_cpu_usage_seconds_total{id=~".*machine-qemu.*scope"}[5m])))`,
		origin: model.InstanceLabel,
	},
	// Incus counts idle time too.
	"incus": {
		query: `sum by (project, name, instance) (max by (project, name, instance, cpu, mode) ` +
			`(rate(incus_cpu_seconds_total{type="virtual-machine",mode!~"idle|iowait|steal"}[5m])))`,
		origin: model.InstanceLabel,
	},
	// Each node that prometheus-pve-exporter asks reports all VMs.
	"proxmox": {
		query: `max by (name, node, id) (max by (id, instance) (avg_over_time(pve_cpu_usage_ratio{id=~"qemu/.*"}[5m])` +
			` * pve_cpu_usage_limit) * on (id, instance) group_right pve_guest_info)`,
		origin:       "id",
		isOriginAnID: true,
	},
}

const (
	// namesakeTime is longer than a VM is on two hosts while it migrates.
	namesakeTime = 4 * time.Hour
	// Two scrapes of one VM are not simultaneous, so the lower values may add up to only sameShare of the higher ones.
	sameShare = 0.8
)

// mergeByName leaves one series for each VM, and none for a name that stands for several.
func (p preset) mergeByName(matrix model.Matrix, request Prometheus, addNote func(string)) (merged model.Matrix) {
	byName := map[string]model.Matrix{}
	for _, s := range matrix {
		name, _, _ := nameOfLabels(convertLabels(s.Metric), request.Label)
		byName[name] = append(byName[name], s)
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		streams := byName[name]

		if name == "" { // readMatrix reports these
			merged = append(merged, streams...)
			continue
		}

		origins := fmt.Sprintf("%s %.200s", p.origin, names.ListFew(p.listOrigins(streams)))
		runTogether := measureOverlap(p.mergeByOrigin(streams)).isLong()

		// A VM that was recreated has one ID after the other. Without IDs, one host may be scraped under two names.
		if runTogether && p.isOriginAnID || measureOverlap(streams).hasDifferentValues() {
			addNote(fmt.Sprintf("Warning: %.100s is left out where several VMs have that name: %s.", name, origins))
			addNote("To read such a VM, add a label filter to this expression, " +
				"and give it with --unit cores --query: " + p.query)

			continue
		}

		if runTogether {
			addNote(fmt.Sprintf("Warning: %.100s counts as one VM, because its values are alike: %s.", name, origins))
		}

		highest := keepHighest(streams)
		if !slices.Contains([]string{request.Label, request.HostLabel}, string(p.origin)) {
			delete(highest.Metric, p.origin) // it would pass for the VM's host
		}

		merged = append(merged, highest)
	}

	return merged
}

// mergeByOrigin returns one series for each origin.
func (p preset) mergeByOrigin(streams model.Matrix) (merged model.Matrix) {
	for _, origin := range p.listOrigins(streams) {
		isOther := func(s *model.SampleStream) bool { return string(s.Metric[p.origin]) != origin }
		merged = append(merged, keepHighest(slices.DeleteFunc(slices.Clone(streams), isOther)))
	}

	return merged
}

func (p preset) listOrigins(streams model.Matrix) (origins []string) {
	for _, s := range streams {
		origins = append(origins, string(s.Metric[p.origin]))
	}

	slices.Sort(origins)

	return slices.Compact(origins)
}

// keepHighest returns the highest value of each time, with the labels of the busiest series.
func keepHighest(streams model.Matrix) *model.SampleStream {
	busiest := slices.MaxFunc(
		streams,
		func(a, b *model.SampleStream) int { return cmp.Compare(sumValues(a), sumValues(b)) },
	)

	highest := &model.SampleStream{Metric: busiest.Metric}
	for at, s := range findSpreads(streams) {
		highest.Values = append(highest.Values, model.SamplePair{Timestamp: at, Value: s.highest})
	}

	return highest
}

func sumValues(stream *model.SampleStream) (sum model.SampleValue) {
	for _, v := range stream.Values {
		sum += v.Value
	}

	return sum
}

// spread describes the values that some series have at one time.
type spread struct {
	// running counts the values above 0, and lowest is the lowest of those. A template or a VM that is off has 0.
	running         int
	lowest, highest model.SampleValue
}

func findSpreads(streams model.Matrix) map[model.Time]spread {
	spreads := map[model.Time]spread{}

	for _, stream := range streams {
		for _, v := range stream.Values {
			if math.IsNaN(float64(v.Value)) {
				continue
			}

			s := spreads[v.Timestamp]
			if v.Value > 0 {
				s.running++
				s.lowest = min(cmp.Or(s.lowest, v.Value), v.Value)
				s.highest = max(s.highest, v.Value)
			}

			spreads[v.Timestamp] = s
		}
	}

	return spreads
}

// overlap sums up the times at which several series are above 0.
type overlap struct {
	lasts           time.Duration
	lowest, highest model.SampleValue
}

func (o overlap) isLong() bool { return o.lasts >= namesakeTime }

// hasDifferentValues reports whether the series differ for longer than those of one VM can.
func (o overlap) hasDifferentValues() bool { return o.isLong() && o.lowest < sameShare*o.highest }

func measureOverlap(streams model.Matrix) (o overlap) {
	if len(streams) < 2 {
		return o
	}

	for _, s := range findSpreads(streams) {
		if s.running > 1 {
			o.lasts += Step
			o.lowest += s.lowest
			o.highest += s.highest
		}
	}

	return o
}
