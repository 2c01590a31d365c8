package display

import (
	"cmp"
	"slices"

	"headroom/agent/api"
)

// Failure says what becomes of the guests of a failed host or zone. All tables and charts of N+1 render it.
type Failure struct {
	State api.VerdictState
	// Text is a clause, and Word stands for it in the column FIT.
	Text, Word string
}

// JudgeFailure is OK only if nothing about this host speaks against N+1. l is one of the hosts or zones of c.
func JudgeFailure(c *api.Capacity, l *api.Loss) Failure {
	recovery := describeRecovery(l)
	homeless := "no place for " + Count(countStranded(l), "guest")
	isHost := l.Memory != nil || !slices.ContainsFunc(c.Zones, func(zone api.Loss) bool { return zone.Name == l.Name })

	switch {
	case isHost && slices.Contains(c.NeededForQuorum, l.Name):
		return Failure{api.VerdictNotOK, "the quorum is lost", "no quorum"}
	case l.HasTimedOut, l.IsAssumed:
		return Failure{api.VerdictUnknown, "unknown", "unknown"}
	case !l.Fits && lacksCapacityData(c):
		return Failure{api.VerdictUnknown, "unknown: it depends on the hosts that have not answered", "unknown"}
	case l.FitsAtMeasuredUse:
		return Failure{api.VerdictNotOK, "they fit only at measured use", "at measured use"}
	case !l.Fits:
		return Failure{api.VerdictNotOK, homeless, "no"}
	case recovery == unknownRecovery:
		return Failure{api.VerdictUnknown, "all guests fit elsewhere, but HA's choice is unknown", recovery}
	case recovery != "":
		return Failure{api.VerdictNotOK, "all guests fit elsewhere, but " + recovery, recovery}
	}

	return Failure{api.VerdictOK, "all guests fit elsewhere", "yes"}
}

// lacksCapacityData reports whether a host that has not answered may be able to take guests.
func lacksCapacityData(c *api.Capacity) bool {
	return slices.ContainsFunc(c.Silent, func(h api.SilentHost) bool {
		isDown := slices.ContainsFunc(c.Failures, func(f api.HostFailure) bool {
			return f.Host == h.Host && f.Cause.IsProven()
		})

		return !isDown && h.Reason != api.MissingMaintenance
	})
}

// countStranded agrees with the list of fates, which also has the guests that HA sends where they cannot start.
func countStranded(l *api.Loss) int {
	stranded := 0

	for _, guest := range l.Fates {
		if guest.Fate == api.FateStranded {
			stranded++
		}
	}

	return cmp.Or(stranded, len(l.Homeless))
}
