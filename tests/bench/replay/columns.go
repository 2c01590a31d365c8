package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"headroom/tests/bench/workload"
)

// column is one kind of demand. Package traces merges the directions of traffic, so this file reads them itself.
type column int

const (
	cpuColumn    column = iota // cores
	memoryColumn               // MiB
	readColumn                 // bytes/s, like the following
	writeColumn
	receiveColumn
	sendColumn
	columnCount
)

// recording is one file of a Bitbrains trace.
type recording struct {
	vcpus   int
	samples []sample
}

type sample struct {
	unixTime float64
	values   [columnCount]float32
}

func readRecordings(dir string) (all []recording, _ error) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.csv"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		r, err := parseRecording(string(text))
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		if len(r.samples) > 0 {
			all = append(all, r)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no Bitbrains files; unpack the trace there", dir)
	}
	return all, nil
}

func parseRecording(text string) (r recording, err error) {
	const timestamp, cores, cpuPercent, usedKiB, readKB, fields = 0, 1, 4, 6, 7, 11
	_, text, _ = strings.Cut(text, "\n")
	for line := range strings.Lines(strings.TrimSpace(text)) {
		var v [fields]float64
		for i := range v {
			var cell string
			cell, line, _ = strings.Cut(line, ";")
			if v[i], err = strconv.ParseFloat(strings.TrimSpace(cell), 64); err != nil {
				return r, fmt.Errorf("column %d: %w", i+1, err)
			}
		}
		if v[cores] == 0 { // the VM was off
			continue
		}
		s := sample{unixTime: v[timestamp]}
		s.values[cpuColumn] = float32(v[cores] * min(1, v[cpuPercent]/100))
		s.values[memoryColumn] = float32(v[usedKiB] / 1024)
		for i, kb := range v[readKB:] {
			s.values[readColumn+column(i)] = float32(1000 * kb)
		}
		r.vcpus, r.samples = max(r.vcpus, int(v[cores])), append(r.samples, s)
	}
	return r, nil
}

// recordedDay has the steps of a VM for one day and the week before it.
type recordedDay struct {
	vcpus   int
	columns [columnCount][]float32
}

// cutDay leaves out large VMs, and those that lack a tenth of the steps. A missing step repeats the one before.
func cutDay(all []recording, day int) (days []recordedDay) {
	const steps = workload.HistorySteps + workload.DaySteps + 1
	begin := math.Inf(1)
	for _, r := range all {
		begin = min(begin, r.samples[0].unixTime)
	}
	for _, r := range all {
		byStep := map[int]sample{}
		for _, s := range r.samples {
			if step := int(math.Round((s.unixTime-begin)/workload.StepSeconds)) - day*workload.DaySteps + workload.HistorySteps; step >= 0 && step < steps {
				byStep[step] = s
			}
		}
		if r.vcpus > workload.MaxVCPUs || len(byStep) < steps*9/10 {
			continue
		}
		d, last := recordedDay{vcpus: r.vcpus}, sample{}
		for step := range steps {
			if s, isRecorded := byStep[step]; isRecorded {
				last = s
			}
			for c, value := range last.values {
				d.columns[c] = append(d.columns[c], value)
			}
		}
		days = append(days, d)
	}
	return days
}
