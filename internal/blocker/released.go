package blocker

// Released has the fields in which planner.VM and platform.Domain held the blockers up to release 0.8.0. Each shows the
// first blocker of its sort. Only these fields travel between hosts, and other programs may set nothing else.
type Released struct {
	Unmovable string
	// CanFailOver is true if no blocker of that sort prevents a failover, and LacksRestartConsent if Container is the only one.
	CanFailOver, LacksRestartConsent bool

	LocalDisks, Busy, AdviseOnly, Held, FailoverBlocker string
	LacksGuard                                          bool
}

// NewNoGuard returns the blocker of a VM without a guard.
func NewNoGuard() Blocker {
	return New(NoGuard, "has no guard that keeps it from running on two hosts")
}

// ToReleased derives the released fields.
func (l List) ToReleased() (r Released) {
	for i := len(l) - 1; i >= 0; i-- { // so that the first blocker of a field remains
		b := l[i]
		switch b.Code.findRow().field {
		case fieldUnmovable:
			r.CanFailOver = !b.PreventsFailover() && (r.Unmovable == "" || r.CanFailOver)
			r.Unmovable, r.LacksRestartConsent = b.String(), b.Code == Container
		case fieldLocalDisks:
			r.LocalDisks = b.String()
		case fieldGuard:
			r.LacksGuard = true
		case fieldBusy:
			r.Busy = b.String()
		case fieldAdviseOnly:
			r.AdviseOnly = b.String()
		case fieldHeld:
			r.Held = b.String()
		case fieldFailover:
			r.FailoverBlocker = b.String()
		}
	}
	return r
}

// Reconcile returns the list that agrees with the released fields. A field that was not derived from the list comes from
// a peer, or from a program that does not know the list. It replaces the blockers of its sort.
func (l List) Reconcile(actual Released) List {
	derived := l.ToReleased()
	if derived == actual {
		return l
	}

	for f := range fieldCount {
		if wanted := actual.toBlocker(f); wanted != derived.toBlocker(f) {
			l = l.Keep(func(b Blocker) bool { return b.Code.findRow().field != f }).Add(wanted)
		}
	}
	return l
}

// toBlocker returns the most general blocker that a field can stand for, and the zero value for an empty field.
func (r *Released) toBlocker(f field) Blocker {
	var code Code
	var text string

	switch f {
	case fieldUnmovable:
		code, text = r.findUnmovableCode(), r.Unmovable
	case fieldLocalDisks:
		code, text = LocalDisks, r.LocalDisks
	case fieldGuard:
		if r.LacksGuard {
			return NewNoGuard()
		}
	case fieldBusy:
		code, text = Job, r.Busy
		if text == MonitorText {
			code = Monitor
		}
	case fieldAdviseOnly:
		code, text = AdviseOnly, r.AdviseOnly
	case fieldHeld:
		code, text = Held, r.Held
		if text == BalancerText {
			code = Balancer
		}
	case fieldFailover:
		code, text = NoFailover, r.FailoverBlocker
	}

	if text == "" {
		return Blocker{}
	}
	return New(code, text)
}

func (r *Released) findUnmovableCode() Code {
	switch {
	case r.LacksRestartConsent:
		return Container
	case r.CanFailOver:
		return CannotMigrate
	}
	return TiedToHost
}
