package compat

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"headroom/agent/history"
)

// addDroppedBuckets corrects what a release has read from its data. After a restart, releases up to 0.3.0 dropped
// the current coarse buckets of cpu_demand and cpu_unserved. Today's code must restore them from the stored samples.
func addDroppedBuckets(t *testing.T, content []byte) []byte {
	var hosts map[string]map[string]json.RawMessage
	must(t, json.Unmarshal(content, &hosts))
	for _, host := range hosts {
		var series map[string][]json.RawMessage
		var points map[string][]history.Point
		must(t, json.Unmarshal(host["series"], &series))
		must(t, json.Unmarshal(host["series"], &points))
		for name, samples := range points {
			prefix, isFinest := strings.CutSuffix(name, " by 1s")
			if !isFinest || len(samples) == 0 {
				continue
			}
			for _, step := range []time.Duration{10 * time.Second, 5 * time.Minute} {
				coarseName := prefix + " by " + step.String()
				coarse := points[coarseName]
				last := summarizeLastBucket(samples, step)
				if len(coarse) == 0 || coarse[len(coarse)-1].At.Before(last.At) {
					series[coarseName] = append(series[coarseName], encodeJSON(t, last))
				}
			}
		}
		host["series"] = encodeJSON(t, series)
	}
	return encodeJSON(t, hosts)
}

// bucket has the fields of history.Point that follow from the samples without rounding.
type bucket struct {
	At       time.Time
	Min, Max float64
	N        int
}

func summarizeLastBucket(samples []history.Point, step time.Duration) bucket {
	last := samples[len(samples)-1]
	b := bucket{At: last.At.Truncate(step), Min: last.Min, Max: last.Max}
	for _, p := range samples {
		if !p.At.Before(b.At) {
			b.Min = min(b.Min, p.Min)
			b.Max = max(b.Max, p.Max)
			b.N += p.N
		}
	}
	return b
}
