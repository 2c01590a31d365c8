package e2e

import (
	"testing"
	"time"

	"headroom/tests/lab/faults"
)

// TestFaults causes one fault in each phase of a migration. It also checks that the
// protocol allows every step that the agents took. "make bench-faults" runs many more
// faults.
//
//ci:measured
func TestFaults(t *testing.T) {
	r := newRunner(t, faults.AgentSettings())
	ms := time.Millisecond
	for _, trial := range []faults.Trial{
		{Fault: faults.KillDestAgent, Phase: faults.Bind, Delay: 60 * ms, Duration: 300 * ms},
		{Fault: faults.KillDestQEMU, Phase: faults.Copy, Delay: 1000 * ms, Duration: 100 * ms},
		// libvirt has ended the VM at the source and dies before it has recorded that.
		{Fault: faults.KillSourceLibvirt, Phase: faults.Switch, Delay: 120 * ms, Duration: 300 * ms},
		{Fault: faults.CutLink, Phase: faults.Switch, Delay: 120 * ms, Duration: 2000 * ms},
		{Fault: faults.KillBothAgents, Phase: faults.Commit, Delay: 5 * ms, Duration: 300 * ms},
	} {
		res, err := r.Run(t.Context(), trial)
		if err != nil {
			t.Fatalf("%s at %s: %v", trial.Fault, trial.Phase, err)
		}
		t.Logf("%s at %s: %s, runs on %s, settled after %.1f s", trial.Fault, trial.Phase, res.Outcome, res.Runs, res.SettleS)
		if res.Failed() {
			t.Errorf("%s at %s: %+v", trial.Fault, trial.Phase, res)
		}
	}
	steps, err := r.CheckSteps()
	if err != nil {
		t.Error(err)
	}
	t.Logf("the protocol allows all %d steps of the agents", steps)
	if steps < 50 { // one undisturbed migration has more than ten on each side
		t.Errorf("the agents logged only %d steps of five migrations", steps)
	}
}

// TestFinishReplyLost loses libvirt's reply that the copy is complete. The source then does
// not know that the VM can run at the destination. With headroom's guard the VM must run
// only once, even if the agents cannot reach each other. Without headroom it can run
// twice, which the test only logs.
//
//ci:hosts
func TestFinishReplyLost(t *testing.T) {
	r := newRunner(t, faults.FinishSettings())
	for _, trial := range []faults.Trial{
		{Fault: faults.CutReply, Phase: faults.Finish, Duration: 36 * time.Second}, // longer than libvirt's keep-alive time of 30 s
		{Fault: faults.ResetReply, Phase: faults.Finish, Duration: 2 * time.Second, Bare: true},
	} {
		res, err := r.Run(t.Context(), trial)
		if err != nil {
			t.Fatalf("%s: %v", trial.Fault, err)
		}
		if !res.Hit {
			t.Errorf("%s: the reply was not lost: %+v", trial.Fault, res)
		}
		if !trial.Bare && res.Failed() {
			t.Errorf("%s: %+v", trial.Fault, res)
		}
		t.Logf("%s, bare %v: %s, runs on %s; %d checks found two copies, %d numbers were reported twice; settled %v, %.1f s after the repair",
			trial.Fault, trial.Bare, res.Outcome, res.Runs, res.Doubles, len(res.Forks), res.Settled, res.SettleS)
	}
}

// newRunner returns a runner for trials on a cluster with new agents.
func newRunner(t *testing.T, settings map[string]string) *faults.Runner {
	t.Helper()
	r, err := faults.New(t.Context(), requireCluster(t, "advise", settings))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}
