package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"headroom/tests/bench/report"
	"headroom/tests/storage"
)

// outcome is how a case has ended.
type outcome struct {
	Name, Part string
	Seconds    int
	Notes      []string `json:",omitzero"`
	// Moved counts the VMs that are intact on the destination.
	Moved        int  `json:",omitzero"`
	NeededAdvice bool `json:",omitzero"`
	// Losses has an entry for each VM that has failed a check.
	Losses []string `json:",omitzero"`
	// Failure is why the case could not be played to its end.
	Failure string `json:",omitzero"`
	// These say that the failure of a history is headroom's.
	HasHarmedGuest, HasBrokenDryRun bool `json:",omitzero"`
	// IsRepeated means that the case has failed in an earlier run.
	IsRepeated bool `json:",omitzero"`

	Race    *race           `json:",omitzero"`
	Links   *linkSpeeds     `json:",omitzero"`
	History *storage.Counts `json:",omitzero"`
}

func (o *outcome) hasPassed() bool { return o.Failure == "" && len(o.Losses) == 0 }

func (o *outcome) String() string {
	text := strings.Join(o.Notes, "; ")
	if o.IsRepeated {
		text += " (repeated after a failure)"
	}
	if o.Failure != "" {
		text += " FAILED: " + o.Failure
	}
	for _, loss := range o.Losses {
		text += " LOST: " + loss
	}
	return joinLines(text)
}

// entry is a line of the results file: a case, or the duration of a run.
type entry struct {
	Case *outcome      `json:",omitzero"`
	Run  time.Duration `json:",omitzero"`
}

// results has the latest outcome of each case, including those of earlier runs if there is a file.
type results struct {
	file        string
	earlierRuns time.Duration

	mu       sync.Mutex
	outcomes map[string]*outcome
}

func (r *results) load() error {
	r.file = cmp.Or(r.file, os.DevNull)
	r.outcomes = map[string]*outcome{}
	entries, err := report.ReadResults[entry](r.file)
	for _, e := range entries {
		r.earlierRuns += e.Run
		if e.Case != nil {
			r.outcomes[e.Case.Name] = e.Case
		}
	}
	return err
}

func (r *results) add(o outcome) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	o.IsRepeated = r.outcomes[o.Name] != nil
	r.outcomes[o.Name] = &o
	return report.AppendResult(r.file, entry{Case: &o})
}

func (r *results) addRun(took time.Duration) error {
	return report.AppendResult(r.file, entry{Run: took})
}

// find returns nil if the case has not been played.
func (r *results) find(name string) *outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outcomes[name]
}

// isOpen reports whether a case is missing or has failed. No later run can erase a loss, a harm or a broken dry run.
func (r *results) isOpen(name string) bool {
	o := r.find(name)
	return o == nil || o.Failure != "" && len(o.Losses) == 0 && !o.HasHarmedGuest && !o.HasBrokenDryRun
}

func (r *results) checkPassed() (err error) {
	for _, name := range slices.Sorted(maps.Keys(r.outcomes)) {
		if o := r.outcomes[name]; !o.hasPassed() {
			err = errors.Join(err, fmt.Errorf("%s: %s", name, o))
		}
	}
	return err
}
