package planner

import (
	"cmp"
	"slices"
	"time"

	"headroom/planner/internal/lists"
)

// A source does not know why a migration failed, but the pattern tells. One failure counts against
// its pair of VM and host. Failures of one VM at several hosts count against the VM, and failures
// of several VMs at one host against the host. Whoever is blamed rests, twice as long after each
// further failure, and all others go on. A success clears its VM and its host.

// failuresOf returns the failures of a VM, or else those at a host, since its last success.
func (l *Learned) failuresOf(vm VMID, to HostID) (out []PastMigration) {
	for i := range l.Recent {
		switch m := &l.Recent[i]; {
		case vm != "" && m.VM != vm, vm == "" && m.To != to, m.Cancelled:
		case m.OK:
			out = nil
		default:
			out = append(out, *m)
		}
	}
	return out
}

// restOf returns why a VM may not be sent to a host now; an empty host: to any. nil: it may.
func (l *Learned) restOf(vm VMID, to HostID, now time.Time, p *Policy) []Refusal {
	own := l.failuresOf(vm, "")
	if to == "" {
		if !slices.ContainsFunc(own, func(m PastMigration) bool { return m.To != own[0].To }) {
			return nil
		}
		return restAfter(own, len(own)-1, now, p)
	}
	there := l.failuresOf("", to)
	if slices.ContainsFunc(there, func(m PastMigration) bool { return m.VM != there[0].VM }) {
		if r := restAfter(there, max(1, countIncidents(there)-1), now, p); r != nil {
			return r
		}
	}
	own = slices.DeleteFunc(own, func(m PastMigration) bool { return m.To != to })
	return restAfter(own, len(own), now, p)
}

// restAfter returns the n-th rest after some failures, if it is not over.
func restAfter(failures []PastMigration, n int, now time.Time, p *Policy) []Refusal {
	if n == 0 {
		return nil
	}
	last := failures[len(failures)-1]
	left := maxBackoffFactor*p.RefusalBackoff<<min(n-1, 12) - max(0, now.Sub(last.At))
	if left <= 0 {
		return nil
	}
	return []Refusal{refuse(RefuseBackoff, "will be retried in %s, after %s%s: %s",
		roundDuration(left), plural(len(failures), "failed migration"), prefixed(", the last of ", last.Name), cmp.Or(last.Why, "no reason given"))}
}

// countIncidents counts failures. Concurrent migrations that fail together count once.
func countIncidents(failures []PastMigration) (n int) {
	const together = 5 * time.Second
	for i := range failures {
		if i == 0 || failures[i].At.Sub(failures[i-1].At) > together {
			n++
		}
	}
	return n
}

// cancellationOf refuses a VM whose latest migration an operator has cancelled, for as long as that is remembered.
func (l *Learned) cancellationOf(vm VMID) []Refusal {
	for _, m := range slices.Backward(l.Recent) {
		if m.VM != vm {
			continue
		}
		if !m.Cancelled {
			break
		}
		return []Refusal{refuse(RefuseRejected,
			"stays for 24 hours, because an operator cancelled its migration; a new `headroom migrate` or `headroom drain` moves it")}
	}
	return nil
}

// noteRestart remembers a migration that may have stopped its guest in vain, until that guest has migrated.
func (l *Learned) noteRestart(m PastMigration, method Method) {
	if !m.OK && method != MethodRestart {
		return
	}
	l.FailedRestarts = slices.DeleteFunc(slices.Clone(l.FailedRestarts), func(old PastMigration) bool { return old.VM == m.VM })
	if !m.OK {
		l.FailedRestarts = lists.Last(append(l.FailedRestarts, m), maxPastMigrations)
	}
}

// RestartRefusals refuses a guest whose migration with a restart has failed since an operator's command.
// Each attempt is an outage, so one command causes at most one.
func (l *Learned) RestartRefusals(vm VMID, commandAt time.Time) []Refusal {
	for _, m := range l.FailedRestarts {
		if m.VM == vm && m.At.After(commandAt) {
			return []Refusal{refuse(RefuseRejected, "is not restarted again until a new `headroom migrate` or `headroom drain`, "+
				"because its migration failed: %s", cmp.Or(m.Why, "no reason given"))}
		}
	}
	return nil
}
