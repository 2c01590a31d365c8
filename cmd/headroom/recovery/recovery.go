// Package recovery restarts the guests of a failed node of Proxmox VE from an operator's machine. It runs the same
// checks as the script that `headroom health --powered-off` prints, and builds that script itself. Begin at Runner.Run.
package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/internal/guestcmd"
	"headroom/internal/names"
	"headroom/internal/shell"
)

const (
	// longestValidity bounds for how long an agent may call a statement current.
	longestValidity = 15 * time.Minute
	// startsPerNode run at the same time. That is the default of Proxmox VE's own bulk start.
	startsPerNode = 4
	// startTime is for the command of one guest, and runningTime for the guest to be listed as running afterwards.
	startTime   = 10 * time.Minute
	runningTime = time.Minute
	pollPause   = 2 * time.Second
)

// Statement is the operator's word that a host is powered off.
type Statement struct {
	Host string
	// At is just before it was sent.
	At time.Time
}

// Runner makes the restarts that follow from one Statement. It never repeats that.
type Runner struct {
	Statement
	// RunAsRoot runs a script with "sh -eu" on the node with a name, and writes its standard output to out.
	RunAsRoot func(ctx context.Context, node, script string, out io.Writer) error
	// Report gets each result as soon as it is known, from one goroutine at a time.
	Report func(Result)
}

// Result is what has become of one guest.
type Result struct {
	Name string `json:"name"`
	VMID string `json:"vmid"`
	Node string `json:"node"`
	// Error is empty if the guest runs.
	Error string `json:"error,omitempty"`
}

// Run returns the results in the order of the guests. It starts none if the agent's answer has an unfit value.
func (r Runner) Run(ctx context.Context, restarts guestcmd.Restarts) ([]Result, error) {
	restarts, err := r.bindToStatement(restarts)
	if err != nil {
		return nil, fmt.Errorf("no guest was started, because the agent's answer is not usable: %w", err)
	}

	byNode := map[string][]int{}
	for i, guest := range restarts.Guests {
		byNode[guest.Node] = append(byNode[guest.Node], i)
	}

	var (
		results   = make([]Result, len(restarts.Guests))
		nodes     sync.WaitGroup
		reporting sync.Mutex
	)

	restartOne := func(i int) error {
		results[i] = r.restartGuest(ctx, restarts, restarts.Guests[i])

		reporting.Lock()
		defer reporting.Unlock()

		r.Report(results[i])

		return nil
	}

	for _, guests := range byNode {
		nodes.Go(func() {
			var starts errgroup.Group

			starts.SetLimit(startsPerNode)

			for _, i := range guests {
				starts.Go(func() error { return restartOne(i) })
			}

			_ = starts.Wait() // the results have the errors
		})
	}

	nodes.Wait()

	return results, ctx.Err()
}

// bindToStatement keeps an agent from naming another node, or from weakening the checks that go by time.
func (r Runner) bindToStatement(restarts guestcmd.Restarts) (guestcmd.Restarts, error) {
	if !names.SameHost(restarts.FailedNode, r.Host) {
		return restarts, fmt.Errorf("it is about the node %.70q", restarts.FailedNode)
	}

	if r.At.Before(restarts.StatedAt) {
		restarts.StatedAt = r.At
	}

	if latest := r.At.Add(longestValidity); latest.Before(restarts.ValidUntil) {
		restarts.ValidUntil = latest
	}

	_, err := restarts.FormatScript()

	return restarts, err
}

func (r Runner) restartGuest(ctx context.Context, all guestcmd.Restarts, guest guestcmd.Restart) Result {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()

	all.Guests = []guestcmd.Restart{guest}
	lines, _ := all.FormatScript() // bindToStatement has checked it

	result := Result{Name: guest.Name, VMID: guest.Reference, Node: guest.Node}

	var output scriptOutput

	err := r.RunAsRoot(ctx, guest.Node, "bash -c "+shell.Enclose(strings.Join(lines, "\n"))+" 2>&1", &output)
	if err != nil {
		result.Error = cmp.Or(output.joinMessages(), err.Error())
		return result
	}

	// pvesh also succeeds if the task of the start fails, and only prints its error.
	err = r.awaitRunning(ctx, guest)
	if errors.Is(err, errNotRunning) {
		cause := cmp.Or(output.joinMessages(), err.Error())
		result.Error = fmt.Sprintf("%s; fix that, and run `%s` on %s", cause, guest.FormatStart(), guest.Node)
	} else if err != nil {
		result.Error = "it is not known whether it runs: " + err.Error()
	}

	return result
}

var errNotRunning = errors.New("it does not run, and its last task may say why")

func (r Runner) awaitRunning(ctx context.Context, guest guestcmd.Restart) error {
	for deadline := time.Now().Add(runningTime); ; time.Sleep(pollPause) {
		var output bytes.Buffer

		err := r.RunAsRoot(ctx, guest.Node, guest.FormatStatus()+" | head -c 100", &output)

		switch {
		case err == nil && guestcmd.ReadStatus(output.String()) == guestcmd.Running:
			return nil
		case ctx.Err() != nil || time.Now().After(deadline):
			return cmp.Or(err, errNotRunning)
		}
	}
}

// scriptOutput keeps the end of what is written to it, which has the error.
type scriptOutput []byte

func (o *scriptOutput) Write(text []byte) (int, error) {
	const keptBytes = 600

	all := append(*o, text...)
	*o = all[max(0, len(all)-keptBytes):]

	return len(text), nil
}

// joinMessages returns one line, without the ID of the task.
func (o *scriptOutput) joinMessages() string {
	var messages []string

	for line := range strings.Lines(string(*o)) {
		message := strings.TrimSpace(line)
		if message != "" && !strings.HasPrefix(message, "UPID:") {
			messages = append(messages, message)
		}
	}

	return strings.Join(messages, "; ")
}
