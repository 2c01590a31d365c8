package sites

import (
	"slices"
	"time"
)

const (
	// noticeMinutes is how long a problem may last without a message.
	noticeMinutes = 5

	codeUnreachable = "host_unreachable"
	codeDegraded    = "host_degraded"
	codeFailover    = "n_plus_1_lost"
	codeSettings    = "settings_differ"
	subjectIsolated = "isolated"
)

// judgeMessages knows the truth from the incident alone, and asks no agent.
func (inc *AlertIncident) judgeMessages(messages []message, began time.Time) (r AlertResult) {
	var all []alert
	latest := map[alert]alert{}
	for _, m := range messages {
		if m.arrivedAt.After(began) {
			r.Messages = append(r.Messages, m.Text)
		}
		for _, a := range m.Problems {
			all = append(all, a)
			latest[alert{Code: a.Code, Host: a.Host, Subject: a.Subject}] = a
		}
	}

	for _, due := range inc.listDueAlerts() {
		r.Due++
		if !slices.ContainsFunc(all, due.isMetBy) {
			r.Lost = append(r.Lost, due.code+" "+due.host)
		}
	}

	for _, a := range all {
		// A check at the very moment of a change may see either state.
		before := int((a.At.Sub(began) - time.Second).Minutes())
		if a.State == "resolved" && inc.hasProblem(a, before) && inc.hasProblem(a, int(a.At.Sub(began).Minutes())) {
			r.FalseAllClears = append(r.FalseAllClears, a.Summary)
		}
	}

	end := inc.countMinutes()
	for _, a := range latest {
		isDead := inc.hasOutage(inc.findIndex(a.Host), end, HostCrash)
		if a.Code == codeUnreachable && a.State == "resolved" && a.Subject == "" && isDead {
			r.FalseAllClears = append(r.FalseAllClears, "the last message about "+a.Summary)
		}
		isAlone := a.Subject == subjectIsolated && !inc.hasPeer(inc.findIndex(a.Host), end)
		if (a.Code == codeUnreachable || a.Code == codeDegraded) && a.State == "firing" && !isDead && !isAlone {
			r.MissingEnds = append(r.MissingEnds, a.Summary)
		}
	}
	return r
}

func (inc *AlertIncident) anyHost(holds func(host int) bool) bool {
	for host := range inc.Hosts {
		if holds(host) {
			return true
		}
	}
	return false
}

func (inc *AlertIncident) findIndex(name string) int {
	for host := range inc.Hosts {
		if nameAlertHost(host) == name {
			return host
		}
	}
	return -1
}

func (inc *AlertIncident) reaches(a, b, minute int) bool {
	return inc.findSide(a, minute) == inc.findSide(b, minute)
}

func (inc *AlertIncident) hasPeer(host, minute int) bool {
	return inc.anyHost(func(other int) bool { return other != host && inc.reaches(host, other, minute) })
}

// hasProblem reports whether the problem of an alert exists in a minute.
func (inc *AlertIncident) hasProblem(a alert, minute int) bool {
	host := inc.findIndex(a.Host)
	switch a.Code {
	case codeUnreachable:
		if a.Subject == subjectIsolated {
			return !inc.hasPeer(host, minute)
		}
		return !inc.reaches(inc.findIndex(a.Sender), host, minute)
	case codeDegraded:
		return inc.hasOutage(host, minute, LibvirtDown)
	case codeFailover:
		return len(inc.LargeHosts) > 0
	case codeSettings:
		return true // no host gets a target later
	case "notification_failed":
		return inc.hasOutage(host, minute, TargetBlocked)
	}
	return false
}

// isObserved reports whether something holds for noticeMinutes while a host runs, and that host or a peer survives to tell.
func (inc *AlertIncident) isObserved(observer int, holds func(minute int) bool) bool {
	end := inc.countMinutes()
	lasted := 0
	for minute := range end {
		lasted++
		if !holds(minute) || inc.hasOutage(observer, minute, HostCrash) {
			lasted = 0
		}
		canTell := func(host int) bool {
			return inc.reaches(observer, host, minute) && !inc.hasOutage(host, end, HostCrash)
		}
		if lasted >= noticeMinutes && inc.anyHost(canTell) {
			return true
		}
	}
	return false
}

// dueAlert is a problem that some message must name.
type dueAlert struct {
	code, host string
	// isOnlyAlone is true if no group of hosts has missed the host. It may then name either itself or the peers that it has lost.
	isOnlyAlone bool
	// staysDown is true if the host's own word of an earlier isolation is not enough.
	staysDown bool
}

func (d dueAlert) isMetBy(a alert) bool {
	switch {
	case a.Code != d.code:
		return false
	case d.isOnlyAlone:
		return a.Host == d.host || a.Sender == d.host
	}
	return a.Host == d.host && (!d.staysDown || a.Subject == "")
}

func (inc *AlertIncident) listDueAlerts() (due []dueAlert) {
	if len(inc.LargeHosts) > 0 {
		due = append(due, dueAlert{code: codeFailover})
	}

	for host := range inc.Hosts {
		name := nameAlertHost(host)
		isMissed := inc.anyHost(func(observer int) bool {
			return inc.isObserved(observer, func(minute int) bool { return inc.hasPeer(observer, minute) && !inc.reaches(observer, host, minute) })
		})
		if isMissed || inc.isObserved(host, func(minute int) bool { return !inc.hasPeer(host, minute) }) {
			staysDown := inc.hasOutage(host, inc.countMinutes(), HostCrash)
			due = append(due, dueAlert{code: codeUnreachable, host: name, isOnlyAlone: !isMissed, staysDown: staysDown})
		}
		if inc.isObserved(host, func(minute int) bool { return inc.hasOutage(host, minute, LibvirtDown) }) {
			due = append(due, dueAlert{code: codeDegraded, host: name})
		}
	}
	return due
}
