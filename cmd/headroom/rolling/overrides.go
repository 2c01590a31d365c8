package rolling

import (
	"cmp"
	"slices"

	"headroom/agent/api"
	"headroom/internal/finding"
	"headroom/internal/shell"
)

// Baseline has the obstacles that existed when a drain or a run began.
type Baseline []string

// describeForBaseline includes the risk, so that an obstacle is new once it becomes harmful.
func describeForBaseline(o api.ShutdownObstacle) string {
	return string(o.Risk) + " " + cmp.Or(string(o.ID), o.Text)
}

// Add notes the obstacles of a verdict, apart from guests.
func (b *Baseline) Add(verdict api.ShutdownVerdict) {
	for _, o := range verdict.Without(api.NeededByGuests).Obstacles {
		if !b.has(o) {
			*b = append(*b, describeForBaseline(o))
		}
	}
}

func (b Baseline) has(o api.ShutdownObstacle) bool { return slices.Contains(b, describeForBaseline(o)) }

// Overrides are the operator's exceptions from the verdict, for `drain --wait` and `maintain`.
type Overrides struct {
	// Accepted obstacles pass at any time. The other overrides cover only the Baseline.
	Accepted                      []finding.ID
	IgnoresQuorum, IgnoresStorage bool
	Baseline                      Baseline
}

// Covers reports whether the operator has overridden an obstacle.
func (v Overrides) Covers(o api.ShutdownObstacle) bool {
	return slices.Contains(v.Accepted, o.ID) || v.findWideFlag(o) != "" && v.Baseline.has(o)
}

// findWideFlag returns the given flag that applies to all obstacles of this sort, or "".
func (v Overrides) findWideFlag(o api.ShutdownObstacle) string {
	switch {
	case v.IgnoresQuorum && o.Cause == api.NeededByQuorum:
		return "--ignore-quorum"
	case v.IgnoresStorage && o.Cause == api.NeededByStorage:
		return "--ignore-storage"
	}
	return ""
}

// DescribeRefusal returns an obstacle with its remedy. It advises no override that would accept anything else.
func (v Overrides) DescribeRefusal(o api.ShutdownObstacle) string {
	flag := v.findWideFlag(o)
	if flag != "" && o.ID.Kind() != finding.CephRecovery {
		o.Text += " (this is new since the start, so " + flag + " does not cover it)"
	}

	return o.String() + AdviseAcceptance(o)
}

// AdviseAcceptance continues the remedy of an obstacle; empty: it should not be accepted.
func AdviseAcceptance(o api.ShutdownObstacle) string {
	if o.AcceptIf == "" {
		return ""
	}
	return ", or add --accept " + shell.Quote(string(o.ID)) + " if " + o.AcceptIf
}
