package storage

import (
	"errors"
	"testing"

	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

// TestRebootVerdicts asks `drain --wait` and `maintain` about one host in each layout. The operator adds each flag that
// a refusal advises, unless it names what the client uses. Then the host's daemons are stopped, whatever the verdict,
// while the client writes to each pool. The daemons are those in PATH, and the OSDs keep their data in memory.
func TestRebootVerdicts(t *testing.T) {
	require.Release(t)
	require.Program(t, "ceph-mds")
	playLayouts(t, false)
}

// TestRebootVerdictsInStretchMode has two sites of two hosts. Each host has a monitor, and a fifth is the tiebreaker.
func TestRebootVerdictsInStretchMode(t *testing.T) {
	playLayouts(t, true)
}

func playLayouts(t *testing.T, isStretched bool) {
	t.Parallel()

	site := startSite(t, verdictHosts)
	testutil.Must(t, prepareVerdictSite(t.Context(), site, isStretched))

	version, err := site.Ceph.Run(t.Context(), "ceph", "version")
	testutil.Must(t, err)
	t.Log(version)

	for _, l := range layouts {
		if l.isStretched != isStretched {
			continue
		}

		isRestored := true

		t.Run(l.name, func(t *testing.T) {
			play := layoutPlay{layout: l, t: t, site: site}
			result, err := play.play(t.Context())
			isRestored = err == nil
			testutil.Must(t, err)

			t.Logf("drain --wait %v; maintain %v", result.Drain, result.Maintain)
			testutil.Must(t, result.judgeLayout(&l))
		})

		if !isRestored {
			t.Fatal("the other layouts are not played, because the cluster's state is unknown")
		}
	}
}

func TestWrongVerdictsFail(t *testing.T) {
	allows := &answer{Allows: true}
	refuses := &answer{}
	accepts := &answer{Allows: true, Flags: []string{"--accept ceph-pool:extra"}}
	lacksEvidence := &answer{LacksEvidence: true}

	for _, c := range []struct {
		layout layout
		result verdictResult
		want   error
	}{
		{layout{isSafe: true}, verdictResult{Drain: allows, Maintain: allows}, nil},
		{layout{}, verdictResult{Maintain: refuses, IsHarmed: true}, nil},
		{layout{isSafe: true, mayNeedAccept: true}, verdictResult{Drain: accepts, Maintain: accepts}, nil},
		{layout{isSafe: true, lacksManager: true}, verdictResult{Drain: lacksEvidence, Maintain: lacksEvidence}, nil},

		{layout{}, verdictResult{Drain: allows, Maintain: refuses, IsHarmed: true}, errUnsafeShutdown},
		{layout{}, verdictResult{Drain: refuses, Maintain: accepts, IsHarmed: true}, errUnsafeShutdown},
		{layout{isSafe: true}, verdictResult{Drain: refuses, Maintain: allows}, errNeedlessRefusal},
		{layout{isSafe: true}, verdictResult{Drain: allows, Maintain: accepts}, errNeedlessRefusal},
		{layout{isSafe: true}, verdictResult{Drain: lacksEvidence, Maintain: allows}, errNeedlessRefusal},
		{layout{}, verdictResult{Drain: allows, Maintain: allows}, errWrongLayout},
	} {
		if err := c.result.judgeLayout(&c.layout); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v, want %v", c.result, err, c.want)
		}
	}
}
