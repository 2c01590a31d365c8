package series

import (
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
		query: `max by (name, node, id) (avg_over_time(pve_cpu_usage_ratio{id=~"qemu/.*"}[5m]) * pve_cpu_usage_limit` +
			` * on (id, instance) group_left (name, node) pve_guest_info)`,
		origin: "id",
	},
}

const (
	// namesakeTime is longer than a VM is on two hosts while it migrates.
	namesakeTime = 4 * time.Hour
	// Two scrapes of one VM are not simultaneous, so the lower values may add up to only sameShare of the higher ones.
	sameShare = 0.8
)

// mergeOrigins drops the label origin, and keeps the highest value where series have no other difference.
// It leaves out the names that stand for several VMs. vmLabel is as Prometheus.Label.
func (p preset) mergeOrigins(matrix model.Matrix, vmLabel string, addNote func(string)) (merged model.Matrix) {
	byName := map[string]model.Matrix{}
	for _, s := range matrix {
		name, _, _ := nameOfLabels(convertLabels(s.Metric), vmLabel) // readMatrix reports a series without a name
		byName[name] = append(byName[name], s)
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		streams := byName[name]

		switch {
		case name == "" || vmLabel == string(p.origin):
			merged = append(merged, streams...)
		case areNamesakes(streams):
			addNote(fmt.Sprintf("Warning: %.100s is left out where several VMs have that name: %s %.200s. Select one with --query.",
				name, p.origin, names.ListFew(p.listOrigins(streams))))
		default:
			merged = append(merged, p.keepHighest(streams)...)
		}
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

func (p preset) keepHighest(streams model.Matrix) (merged model.Matrix) {
	groups := map[model.Fingerprint]model.Matrix{}
	for _, s := range streams {
		delete(s.Metric, p.origin)
		key := s.Metric.Fingerprint()
		groups[key] = append(groups[key], s)
	}

	for _, key := range slices.Sorted(maps.Keys(groups)) {
		group := groups[key]
		highest := &model.SampleStream{Metric: group[0].Metric}
		for at, s := range findSpreads(group) {
			highest.Values = append(highest.Values, model.SamplePair{Timestamp: at, Value: s.highest})
		}

		merged = append(merged, highest)
	}

	return merged
}

// spread describes the values that some series have at one time.
type spread struct {
	lowest, highest model.SampleValue
	count           int
}

func findSpreads(streams model.Matrix) map[model.Time]spread {
	spreads := map[model.Time]spread{}

	for _, stream := range streams {
		for _, v := range stream.Values {
			if math.IsNaN(float64(v.Value)) {
				continue
			}

			s, exists := spreads[v.Timestamp]
			if !exists {
				s = spread{lowest: v.Value, highest: v.Value}
			}

			spreads[v.Timestamp] = spread{lowest: min(s.lowest, v.Value), highest: max(s.highest, v.Value), count: s.count + 1}
		}
	}

	return spreads
}

// areNamesakes reports whether some series have different values for longer than those of one VM can.
func areNamesakes(streams model.Matrix) bool {
	var (
		overlap         time.Duration
		lowest, highest model.SampleValue
	)

	for _, s := range findSpreads(streams) {
		if s.count > 1 {
			overlap += Step
			lowest += s.lowest
			highest += s.highest
		}
	}

	return overlap >= namesakeTime && lowest < sameShare*highest
}
