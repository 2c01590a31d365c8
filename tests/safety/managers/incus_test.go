package managers

import (
	"errors"
	"flag"
	"slices"
	"testing"

	"headroom/tests/lab/labtest"
	"headroom/tests/machines"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

var incusRelease = flag.String("incus", string(machines.TrixieIncus), "the `release` of the machines with Incus")

// startPair returns a cluster of two members with the package, and one guest.
func startPair(t *testing.T) *pair {
	require.Release(t)
	require.Available(t, require.Machines, machines.Available())

	p := &pair{release: machines.Release(*incusRelease)}
	labtest.Cleanup(t, p.stopMachines)
	testutil.Must(t, p.replaceMachines(t.Context()))

	return p
}

// TestIncusOperation begins with what needs an idle cluster: a copy would count as a host's own load.
func TestIncusOperation(t *testing.T) {
	p := startPair(t)

	t.Run("an idle agent makes few calls", p.checkIdleCalls)
	t.Run("the commands of every platform work", p.checkCommands)
	t.Run("a busy container is demand", p.checkContainer)

	testutil.Must(t, p.avoidFirstCPU(t.Context()))

	for _, s := range settings {
		hasPassed := t.Run(s.name, func(t *testing.T) {
			output, err := p.from.Run(t.Context(), "other="+p.to.Name()+"; "+scriptHead+s.script)
			t.Log(output)
			testutil.Must(t, err)
		})
		if !hasPassed {
			t.Fatal("the other cases are not played, because the cluster is not as they expect it")
		}
	}
}

func (p *pair) checkIdleCalls(t *testing.T) {
	own, ofOthers, err := p.countCalls(t.Context())
	testutil.Must(t, err)

	t.Logf("%d calls are from the member's agent, and %d from the other member", own, ofOthers)
	limit.AtMost(t, "calls in a minute", float64(own+ofOthers), maxIdleCalls)
}

func (p *pair) checkCommands(t *testing.T) {
	for _, command := range []string{
		"doctor", "cluster", "plan", "explain web", "rules", "place --like web", "capacity", "drain --dry-run", "report",
	} {
		output, err := p.from.Run(t.Context(), "headroom "+command)
		t.Logf("$ headroom %s\n%s", command, output)

		if err != nil {
			t.Error(err)
		}
	}
}

// checkContainer starts a container that uses a whole CPU.
func (p *pair) checkContainer(t *testing.T) {
	const leastCores = 0.5

	ctx := t.Context()
	before, err := p.from.Status(ctx)
	testutil.Must(t, err)

	testutil.Must(t, p.from.RunQuietly(ctx, "incus launch busy busy"+containerOptions+" && sleep 60"))

	after, err := p.from.Status(ctx)
	testutil.Must(t, err)
	testutil.Must(t, p.from.RunQuietly(ctx, "incus delete --force busy"))

	limit.AtLeast(t, "added demand in cores", after.Host.DemandCores-before.Host.DemandCores, leastCores)
}

// removeInstance also waits until the agent has forgotten the instance.
const removeInstance = `incus delete --force x
	while [ $SECONDS -lt 90 ] && { headroom vms --json; headroom status --json; } | grep -q '"name": *"x"'; do
		sleep 2
	done`

// TestIncusAdvice runs each command that headroom suggests for a guest, which must be running afterwards.
//
// KVM has crashed emulated machines on which two guests ran, so the pair's guest is paused meanwhile. It keeps its
// process and its UUID, and a command that strikes it still shows.
func TestIncusAdvice(t *testing.T) {
	p := startPair(t)
	ctx := t.Context()

	counts, err := p.from.WaitTinyCount(ctx, p.guest, 0)
	testutil.Must(t, err)
	testutil.Must(t, p.from.RunQuietly(ctx, "incus pause "+p.guest))

	for _, c := range adviceCases {
		var errCase error

		t.Run(c.name, func(t *testing.T) {
			errCase = p.followCase(t, c)
			_ = p.from.RunQuietly(ctx, removeInstance) // it may be gone

			testutil.Must(t, errCase)
		})

		if errors.Is(errCase, errMachineLost) {
			t.Fatal("the other cases are not played")
		}
	}

	if err := p.resumeGuest(ctx, counts[len(counts)-1]); err != nil {
		t.Error("the paused VM does not continue its work:", err)
	}
}

// TestIncusMigrations migrates a guest with its disk there and back, and then once for each daemon that is killed.
// The faults of incusd come last, because they may leave Incus unable to go on.
func TestIncusMigrations(t *testing.T) {
	p := startPair(t)
	testutil.Must(t, p.avoidFirstCPU(t.Context()))

	needsNewGuest := false

	for _, f := range slices.Concat([]fault{{}, {}}, agentFaults, incusdFaults) {
		var err error

		t.Run("kill "+f.String(), func(t *testing.T) {
			if needsNewGuest {
				err = p.replaceGuest(t.Context())
				testutil.Must(t, err)
			}

			needsNewGuest = f.daemon == "incus"
			err = p.playMove(t, f)
		})

		if err != nil {
			t.Fatal("the other cases are not played, because the cluster's state is unknown")
		}
	}
}

// playMove fails the test for each finding. It also returns the error of a migration that could not be played.
func (p *pair) playMove(t *testing.T, f fault) error {
	m, err := p.moveDespiteCrashes(t, f)
	if err != nil {
		t.Error(err)
	}

	if m.outcome != "" {
		t.Logf("%s after %.0f s: %s; Incus has left %v", m.outcome, m.took.Seconds(), m.reason, m.leftover)

		if finding := m.judgeMove(); finding != nil {
			t.Error(finding)
		}
	}

	if t.Failed() {
		p.printLogs(t)
	}

	return err
}
