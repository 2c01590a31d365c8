package recorded

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"headroom/cmd/headroom/series"
)

// One name may have values for the same period in several parts of the input. These are one VM if the exports overlap,
// or if it has migrated back and forth. They are different VMs if both parts cover the period, and disagree. Only a
// second reading of the input tells, because the first one keeps no values.

const (
	// A name that starts over more than maxRuns times in a file has its rows in no order.
	maxRuns = 64
	// Rows of two hosts are compared once a name has changed to each of them leastTurns times.
	leastTurns = 6
	// A part is compared with maxPartners earlier ones, in at most maxBuckets.
	maxPartners = 4
	maxBuckets  = 7 * 24
	// leastBuckets must have values of both parts.
	leastBuckets = 6
	// Means agree within sameTolerance if they are of the same timestamps, and else within otherTolerance.
	sameTolerance, otherTolerance = 0.01, 0.1
)

// inputPart has the values of a name on one host, from one run through time in one file.
type inputPart struct {
	file   *inputFile
	run    int
	host   string
	period series.Period
	turns  int
	// sides are those of its comparisons.
	sides []*comparedSide
}

// inputFile has the parts of each name.
type inputFile struct {
	path  string
	names map[string]*nameInFile
}

type nameInFile struct {
	parts []*inputPart
	// last is the part of the previous value, and run the period of all hosts since the name last started over.
	last *inputPart
	run  series.Period
}

// findPart takes each value of the file in turn.
func (f *inputFile) findPart(v series.Value) *inputPart {
	name := f.names[v.Name]
	if name == nil {
		name = &nameInFile{}
		f.names[v.Name] = name
	}

	run := 0
	if name.last != nil {
		run = name.last.run
	}

	if name.run.Contains(v.At) && run < maxRuns {
		run++
		name.run = series.Period{}
	}

	name.run.Add(v.At)

	isWanted := func(p *inputPart) bool { return p != nil && p.run == run && p.host == v.Host }
	if isWanted(name.last) {
		return name.last
	}

	if i := slices.IndexFunc(name.parts, isWanted); i >= 0 {
		name.last = name.parts[i]
	} else {
		name.last = &inputPart{file: f, run: run, host: strings.Clone(v.Host)}
		name.parts = append(name.parts, name.last)
	}

	name.last.turns++

	return name.last
}

// canReadAgain is false for standard input and other pipes.
func (f *inputFile) canReadAgain() bool {
	info, err := os.Stat(f.path)
	return f.path != "-" && err == nil && info.Mode().IsRegular()
}

// namesakeCheck refuses input in which one name stands for several VMs. The zero value has seen no file.
type namesakeCheck struct{ files []*inputFile }

// addFile returns the function that takes the values of a file.
func (c *namesakeCheck) addFile(path string) func(series.Value) {
	f := &inputFile{path: path, names: map[string]*nameInFile{}}
	c.files = append(c.files, f)

	return func(v series.Value) { f.findPart(v).period.Add(v.At) }
}

// warnOfSpellings names the VMs whose names differ only in case. Some platforms allow that, so they are not merged.
func (c *namesakeCheck) warnOfSpellings() []string {
	first := map[string]string{}

	var pairs []string

	for _, f := range c.files {
		for _, name := range slices.Sorted(maps.Keys(f.names)) {
			key := strings.ToLower(name)
			first[key] = cmp.Or(first[key], name)

			if pair := first[key] + "/" + name; first[key] != name {
				pairs = append(pairs, pair)
			}
		}
	}

	if len(pairs) == 0 {
		return nil
	}

	slices.Sort(pairs)

	return []string{
		"Warning: names that differ only in case are separate series: " + listFew(slices.Compact(pairs)) + ".",
	}
}

// fileReader calls use for each value of a file.
type fileReader func(path string, use func(series.Value) error) (notes []string, err error)

// compareParts reads the files again in which parts overlap.
func (c *namesakeCheck) compareParts(read fileReader) error {
	comparisons := c.listComparisons()
	isCompared := map[*inputFile]bool{}
	for _, k := range comparisons {
		isCompared[k.first.part.file], isCompared[k.second.part.file] = true, true
		if !k.first.part.file.canReadAgain() || !k.second.part.file.canReadAgain() {
			return fmt.Errorf("%s: save the input as files, so that its values can be compared", k.describeOverlap())
		}
	}

	for _, f := range c.files {
		if !isCompared[f] {
			continue
		}

		for _, name := range f.names {
			name.last, name.run = nil, series.Period{}
		}

		_, err := read(f.path, func(v series.Value) error {
			for _, side := range f.findPart(v).sides {
				side.addValue(v)
			}

			return nil
		})
		if err != nil {
			return err
		}
	}

	if i := slices.IndexFunc(comparisons, (*comparison).isConflict); i >= 0 {
		return fmt.Errorf("%s, and they differ: choose the column that tells the VMs apart with --vm-column, "+
			"or make their names unique; if it is one VM, give only one of the exports", comparisons[i].describeOverlap())
	}

	return nil
}

func (c *namesakeCheck) listComparisons() (all []*comparison) {
	parts := map[string][]*inputPart{}
	for _, f := range c.files {
		for name, found := range f.names {
			parts[name] = append(parts[name], found.parts...)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(parts)) {
		for i, part := range parts[name] {
			partners := 0
			for _, earlier := range parts[name][:i] {
				if partners < maxPartners && mayBeNamesakes(name, earlier, part) {
					all = append(all, newComparison(name, earlier, part))
					partners++
				}
			}
		}
	}

	return all
}

func mayBeNamesakes(name string, a, b *inputPart) bool {
	_, overlap := a.period.FindOverlap(b.period)
	if overlap <= 0 || a.file != b.file {
		return overlap > 0
	}

	hasOrder := a.file.names[name].last.run < maxRuns
	takeTurns := min(a.turns, b.turns) >= leastTurns
	isRepeatedHour := overlap < time.Hour // when daylight saving time ends

	return hasOrder && (a.run != b.run || takeTurns) && !isRepeatedHour && a.file.canReadAgain()
}

// comparison has the means of two parts in the same intervals.
type comparison struct {
	name          string
	first, second *comparedSide
}

type comparedSide struct {
	part    *inputPart
	from    time.Time
	width   time.Duration
	buckets []bucket
}

type bucket struct {
	sum    float64
	count  int
	period series.Period
}

func newComparison(name string, first, second *inputPart) *comparison {
	from, overlap := first.period.FindOverlap(second.period)
	width := min(time.Hour, max(series.Step, (overlap/24).Truncate(series.Step)))

	addSide := func(part *inputPart) *comparedSide {
		buckets := make([]bucket, min(maxBuckets, overlap/width+1))
		side := &comparedSide{part: part, from: from, width: width, buckets: buckets}
		part.sides = append(part.sides, side)

		return side
	}

	return &comparison{name: name, first: addSide(first), second: addSide(second)}
}

func (s *comparedSide) addValue(v series.Value) {
	i := v.At.Sub(s.from) / s.width
	if v.At.Before(s.from) || i >= time.Duration(len(s.buckets)) || math.IsNaN(v.Number) {
		return
	}

	b := &s.buckets[i]
	b.sum += v.Number
	b.count++
	b.period.Add(v.At)
}

// isConflict reports whether one part has values for most of the time in which the other has, and many of them differ.
func (k *comparison) isConflict() bool {
	var ofFirst, ofSecond, shared, different int
	for i, a := range k.first.buckets {
		b := k.second.buckets[i]
		ofFirst += min(1, a.count)
		ofSecond += min(1, b.count)

		_, overlap := a.period.FindOverlap(b.period)
		isHandedOver := overlap < 0 && min(a.count, b.count) > 1
		if a.count == 0 || b.count == 0 || isHandedOver {
			continue
		}

		shared++
		if !a.agreesWith(b) {
			different++
		}
	}

	return shared >= leastBuckets && 4*shared >= 3*min(ofFirst, ofSecond) && 4*different >= shared
}

func (b bucket) agreesWith(other bucket) bool {
	tolerance := otherTolerance
	if b.count == other.count && b.period.Equal(other.period) {
		tolerance = sameTolerance
	}

	own, others := b.sum/float64(b.count), other.sum/float64(other.count)

	return math.Abs(own-others) <= tolerance*max(math.Abs(own), math.Abs(others))
}

func (k *comparison) describeOverlap() string {
	describePart := func(p *inputPart) string {
		if p.host == "" {
			return p.file.path
		}

		return fmt.Sprintf("%s (host %.60q)", p.file.path, p.host)
	}

	first, second := describePart(k.first.part), describePart(k.second.part)
	places := "in " + first + " and in " + second
	if first == second {
		places = "twice in " + first
	}

	name := cmp.Or(k.name, nameOfFile(k.first.part.file.path))

	return fmt.Sprintf("%.40q has values for the same period %s", name, places)
}
