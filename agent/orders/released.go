package orders

import "time"

// Drain orders this host to be emptied. A second order does not begin anew.
//
// Deprecated: use [Store.BeginDrain].
func (s *Store) Drain(now time.Time, reason string, withDisks bool) error {
	return s.BeginDrain(Drain{At: now, Reason: reason, WithDisks: withDisks})
}

// PlanDrain orders this host to be empty by a time. It replaces an earlier such order.
//
// Deprecated: use [Store.ScheduleDrain].
func (s *Store) PlanDrain(emptyBy time.Time, reason string, withDisks bool) error {
	return s.ScheduleDrain(Drain{At: emptyBy, OrderedAt: time.Now(), Reason: reason, WithDisks: withDisks})
}
