package runner

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"regexp"
	"sync"
	"time"

	"headroom/tests/bench/report"
)

// Cases has the latest result of each named case of a long benchmark, including those of earlier runs with the same file.
// After [Cases.Load] it is safe for concurrent use.
type Cases[T any] struct {
	// File keeps the results; empty: none does.
	File  string
	Match regexp.Regexp
	// Limit is the time after which no case begins.
	Limit time.Duration
	// MayRepeat reports whether a later run may replace a result; nil: none may.
	MayRepeat func(*T) bool

	begun  time.Time
	commit string

	mu     sync.Mutex
	latest map[string]*T
}

// caseEntry is a line of the file: the result of a case, or the duration of a run.
type caseEntry[T any] struct {
	Name, Commit string        `json:",omitzero"`
	Result       *T            `json:",omitzero"`
	Run          time.Duration `json:",omitzero"`
}

// DefineFlags defines -match, -out and -limit.
func (c *Cases[T]) DefineFlags() {
	flag.TextVar(&c.Match, "match", regexp.MustCompile(""), "play only the cases whose name matches this regular `expression`")
	flag.StringVar(&c.File, "out", "", "add the results to this `file`, and play only the cases that are missing there or could not be played")
	flag.DurationVar(&c.Limit, "limit", 24*time.Hour, "begin no case after this time")
}

// Load begins a run. It reads the earlier results, and adds their duration and commits to the page.
func (c *Cases[T]) Load(page *report.Page) error {
	c.commit = page.Commit()
	entries, err := c.readEntries()
	for _, e := range entries {
		if e.Result == nil {
			page.AddEarlierRuns(e.Run)
		} else {
			page.AddEarlierCommit(e.Commit)
		}
	}
	return err
}

func (c *Cases[T]) readEntries() ([]caseEntry[T], error) {
	c.File = cmp.Or(c.File, os.DevNull)
	c.begun = time.Now()
	c.latest = map[string]*T{}

	entries, err := report.ReadResults[caseEntry[T]](c.File)
	for _, e := range entries {
		if e.Result != nil {
			c.latest[e.Name] = e.Result
		}
	}
	return entries, err
}

// EndRun stores the duration of this run.
func (c *Cases[T]) EndRun() error {
	return report.AppendResult(c.File, caseEntry[T]{Run: time.Since(c.begun)})
}

// Add stores the result of a case.
func (c *Cases[T]) Add(name string, result T) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest[name] = &result
	return report.AppendResult(c.File, caseEntry[T]{Name: name, Commit: c.commit, Result: &result})
}

// ByName returns the results of the cases that have been played.
func (c *Cases[T]) ByName() map[string]*T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.latest)
}

// IsOpen reports whether a case lacks a final result.
func (c *Cases[T]) IsOpen(name string) bool {
	c.mu.Lock()
	result := c.latest[name]
	c.mu.Unlock()
	return result == nil || c.MayRepeat != nil && c.MayRepeat(result)
}

// IsDue reports whether a case is to begin now.
func (c *Cases[T]) IsDue(name string) bool {
	return c.Match.MatchString(name) && c.IsOpen(name) && time.Since(c.begun) < c.Limit
}
