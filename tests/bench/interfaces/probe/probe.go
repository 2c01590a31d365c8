// Package probe measures what requests and starts cost in a cluster of whole agents. Begin at Main.
//
// The benchmark also builds it in the tree of the reference release, so it may only use what exists there.
package probe

import (
	"context"
	"encoding/json"
	"flag"
	"io"
	"os"
	"testing"

	"headroom/agent/api"
	"headroom/tests/bench/runner"
)

// Size is that of a cluster and its history.
type Size struct {
	Hosts      int
	VMsPerHost int
	Days       int
	// IsImported leaves out all that `headroom import` cannot bring: the hosts' own history, lost time and records.
	IsImported bool
}

// Options describe a run of the probe.
type Options struct {
	Size
	Seed uint64
	// Dir has a history for each host.
	Dir string
	// Prepares writes these histories, and measures nothing.
	Prepares bool
	// SkipsTraining is for large clusters. Their agents have no far forecasts, sample less often, and do not restart.
	SkipsTraining bool
	// HasTabs measures pages that stay open, in place of single requests.
	HasTabs bool
	// Requests is a regular expression that selects the requests by name.
	Requests string
	// Profiles is the directory for a CPU profile of each measurement; empty: none is written.
	Profiles string
}

// RunCommand runs headroom with some arguments.
type RunCommand func(ctx context.Context, client *api.Client, out io.Writer, args []string) error

// CostsFile is the descriptor to which Main writes each Cost as JSON.
const CostsFile = 3

// Main replaces the main function of headroom, and takes Options as JSON. It reads one byte from its input before each
// measurement, so that two probes can take turns.
func Main(runCommand RunCommand) {
	runner.MainAsTest(func() {
		var o Options

		flag.Func("options", "the options as JSON", func(text string) error { return json.Unmarshal([]byte(text), &o) })
		flag.Parse()

		m := &meter{turns: os.Stdin, costs: os.NewFile(CostsFile, "costs"), profiler: startProfiler(o.Profiles)}

		hasPassed := runner.RunTest("probe", func(t *testing.T) {
			if o.Prepares {
				prepareHistory(t, o)
				return
			}

			runCluster(t, o, m, func(c *cluster) {
				c.measureStarts()
				c.checkAnswers()
				c.measureRequests(runCommand)
			})
		})
		if !hasPassed {
			os.Exit(1)
		}
	})
}
