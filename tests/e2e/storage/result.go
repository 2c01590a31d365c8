package storage

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// violation is the kind of a failure.
type violation string

const (
	wrongContent      violation = "wrong content"
	lastCopyDestroyed violation = "last copy destroyed"
	notDefinedOnce    violation = "libvirt's VMs differ from the model"
	notListedOnce     violation = "headroom's VMs differ from the model"
	notEmpty          violation = "a drained host is not empty"
	guestHarmed       violation = "a guest was changed"
	writesStalled     violation = "a guest's writes have stalled"
	brokenDryRun      violation = "an action differs from its dry run"
	ranTwice          violation = "a VM runs on two hosts"
	slowCancel        violation = "a cancelled migration holds up its source"
	noProgress        violation = "no progress"
)

func (v violation) Error() string { return string(v) }

// wrap returns nil if err is nil.
func (v violation) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", v, err)
}

// Counts says how much a history has exercised.
type Counts struct {
	// Steps were played and checked. Those whose precondition failed do not count.
	Steps int
	// Migrations counts how often libvirt had a VM on another host after a step.
	Migrations int
	// Deletions counts the stale top images that headroom has deleted.
	Deletions int
	// GuestSteps counts the steps that have any Kind. One step can have several.
	GuestSteps  int
	StepsByKind map[Kind]int
	// DryRuns were compared with their action.
	DryRuns int
	// WriteStall is the longest write of a guest whose destination had vanished.
	WriteStall time.Duration
}

// Result is the outcome of a history.
type Result struct {
	Counts
	// Played has the steps whose precondition held, including a failed one.
	Played History
	// Trace has a line for each of them, with its outcome.
	Trace []string
	Err   error
	// AgentLogs is set after a failure.
	AgentLogs string
}

// violation is empty if the history has passed, or if a command of the test itself has failed.
func (r Result) violation() violation {
	kind, _ := errors.AsType[violation](r.Err)
	return kind
}

// DescribeFailure returns the error, the steps and the command that repeats them.
func (r Result) DescribeFailure(seed uint64) string {
	var numbers []string
	for _, step := range r.Played {
		numbers = append(numbers, strconv.Itoa(step.Number))
	}
	return fmt.Sprintf("%v\n%s\nrepeat it with: go test ./tests/e2e/storage -run TestSeeds -v -seeds %d -steps %s",
		r.Err, strings.Join(r.Trace, "\n"), seed, strings.Join(numbers, ","))
}
