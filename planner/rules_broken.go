package planner

import "time"

// HasBrokenRule reports whether a placement rule asks one of the host's VMs to leave.
func HasBrokenRule(now time.Time, h *Host) bool {
	s := source{now: now, h: h}

	return len(s.listBrokenRules()) > 0
}
