// Package labtest gives tests a lab with agents. It builds the program once for each test binary, and removes every
// lab again, also after Ctrl-C.
//
// A package that uses it must call [Main] from TestMain. A test then calls [Start], creates its VMs and storage, and
// calls [StartAgents]. [Up] and [Down] are for a lab that several tests share.
package labtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/testutil/require"
)

// ampleQuota is far more than guests without a demand use. With a quota, an agent does not take other load on the
// machine for that of its host.
const ampleQuota = 1.9

// Options describe a lab.
type Options struct {
	Hosts int
	// Quota is the CPU capacity of each host in cores. The default suits tests that are not about CPU.
	Quota float64
	// HasDemands measures the speed of a guest, which takes some seconds once. Only demand scripts need that.
	HasDemands bool
	// Program is the path of another build of headroom than the current code.
	Program string
}

// Start returns a lab that lasts until the end of the test. Its agents are installed, and do not run yet.
func Start(t testing.TB, o Options) *cluster.Cluster {
	t.Helper()
	require.Time(t)
	require.Available(t, require.Lab, lab.Available())

	c, err := Up(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if t.Failed() {
			ShowLogs(t, c)
		}

		if err := Down(c); err != nil {
			t.Error(err)
		}
	})

	return c
}

// StartAgents starts all agents. mode and settings are as for [cluster.Cluster.Configure].
func StartAgents(t testing.TB, c *cluster.Cluster, mode string, settings map[string]string) {
	t.Helper()

	if err := c.Configure(mode, settings); err != nil {
		t.Fatal(err)
	}

	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// Up is Start for a lab that lasts until Down, or until all tests have ended. It is safe for concurrent use.
func Up(ctx context.Context, o Options) (*cluster.Cluster, error) {
	program, err := chooseProgram(o)
	if err != nil {
		return nil, err
	}

	changing.RLock()
	defer changing.RUnlock()

	labOptions := lab.Options{
		Name:  fmt.Sprintf("test%d-%d", os.Getpid(), startedLabs.Add(1)),
		Hosts: o.Hosts,
		Quota: cmp.Or(o.Quota, ampleQuota),
		Rate:  chooseRate(o),
	}

	l, err := lab.Up(ctx, labOptions)
	if err != nil {
		return nil, fmt.Errorf("start the lab: %w", err)
	}

	if o.HasDemands {
		measuredRate.Store(new(l.Rate()))
	}

	c, err := cluster.New(ctx, l, program)
	if err != nil {
		return nil, errors.Join(err, l.Down(context.Background()))
	}

	running.Store(c, struct{}{})

	return c, nil
}

func chooseProgram(o Options) (string, error) {
	if o.Program != "" {
		return o.Program, nil
	}

	return buildProgram()
}

// measuredRate is the speed of a guest in the first lab with demands. Later labs need not measure it again.
var measuredRate atomic.Pointer[float64]

// chooseRate returns 0 if the lab is to measure it.
func chooseRate(o Options) float64 {
	if !o.HasDemands {
		return 1
	}

	if rate := measuredRate.Load(); rate != nil {
		return *rate
	}

	return 0
}

// Down kills the agents, and removes their lab.
func Down(c *cluster.Cluster) error {
	changing.RLock()
	defer changing.RUnlock()

	return remove(c)
}

func remove(c *cluster.Cluster) error {
	running.Delete(c)

	return errors.Join(c.Kill(), c.Lab.Down(context.Background()))
}
