package display

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/internal/verdict"
)

// Headline says in one sentence how the cluster is, and in another what is done about it.
type Headline struct {
	Verdict string
	Tone    Tone
	// Evidence has the figures behind the verdict, and Unknown what could not be seen. Both may be empty.
	Evidence, Unknown string
	// Step is empty if there is nothing to do. StepDetail follows it.
	Step, StepDetail string
	Choices          []Choice
	// IsProblem says that it only repeats the first of ListFreshAlerts, with its remedy.
	IsProblem bool
	// The verdict is about Resource of Host at a time. All are zero if it names no shortage and no migration.
	Host     string
	Resource api.Resource
	At       time.Time
}

// Tone is the kind of news. It is also a class of the web UI's style.
type Tone string

// The tones.
const (
	ToneGood    Tone = "good"
	ToneNeutral Tone = "neutral"
	ToneWarning Tone = "warning"
	ToneAlarm   Tone = "alarm"
)

// Choice is what an operator can do next: give an order to Host, if that is within reach, or read its decision.
type Choice struct {
	Text   string
	Action ActionName // empty: read the decision What of Host
	Host   string
	// What is a VM or a decision, and To the host that a VM is to move to.
	What, To string
}

// NewHeadline tells the most important thing of the cluster. Whatever that is, it names the guest that suffers most,
// and what is unknown.
func NewHeadline(c *api.Cluster, hosts []Host, now time.Time) Headline {
	capacity := verdict.JudgeCapacity(c)
	h := chooseVerdict(c, capacity, hosts, now)

	if slowed := ListSlowed(c); len(slowed) > 0 {
		worst := slowed[0]
		loss := fmt.Sprintf("%s on %s has recently lost %s.", worst.Name, worst.Host, DescribeLoss(worst.Loss))
		h.Evidence = joinSentences(h.Evidence, loss)
	}

	if m := findSlowingCopy(c, now); m != nil {
		h.Evidence += " The copy of " + m.VMName + " shares the uplink, and is not in the charts."
	}

	unknowns := slices.DeleteFunc(capacity.ListUnknowns(), func(c api.VerdictCause) bool {
		return c.Code == api.CauseHostMissing
	})
	if len(unknowns) > 0 {
		h.Unknown = describeUnknowns(unknowns)
	}

	return h
}

// chooseVerdict puts a critical problem and an unreachable host first, then what the planners foresee or do, then a
// warning, and then what has just ended.
func chooseVerdict(c *api.Cluster, capacity api.Verdict, hosts []Host, now time.Time) Headline {
	problems := ListFreshAlerts(c)
	isCritical := len(problems) > 0 && problems[0].Severity == api.SeverityCritical

	h, isActive := tellActivity(c, hosts, now)
	outage, hasOutage := tellOutage(hosts)

	switch {
	case isActive && isCritical:
		h.prependAlarm(DescribeProblem(shortenForHeadline(c, problems[0])) + ".")
	case isActive && hasOutage:
		h.prependAlarm(outage.Verdict)
	case isActive:
	case isCritical, len(problems) > 0 && !hasOutage:
		h = tellProblem(shortenForHeadline(c, problems[0]))
	case hasOutage:
		h = outage
	default:
		h = tellCalm(c, capacity, hosts, now)
	}

	return h
}

func (h *Headline) prependAlarm(sentence string) {
	h.Verdict, h.Tone = joinSentences(sentence, h.Verdict), ToneAlarm
}

// ListFreshAlerts is ListAlerts without the contention that a host's shortages tell with newer figures.
func ListFreshAlerts(c *api.Cluster) []api.HealthProblem {
	return slices.DeleteFunc(ListAlerts(c), func(p api.HealthProblem) bool {
		i := slices.IndexFunc(c.Hosts, func(h api.ClusterHost) bool { return h.ID == p.HostID && h.Overview != nil })
		if i < 0 || p.Code != string(api.CauseContention) {
			return false
		}

		return slices.ContainsFunc(c.Hosts[i].Overview.Shortages, func(s api.Shortage) bool {
			return s.Resource == cmp.Or(api.Resource(p.Subject), api.ResourceCPU) && !s.IsForeseen()
		})
	})
}

func tellProblem(p api.HealthProblem) Headline {
	return Headline{
		Verdict:    DescribeProblem(p) + ".",
		Tone:       ToneAlarm,
		StepDetail: "Remedy: " + p.Remedy + ".",
		IsProblem:  true,
	}
}

// tellOutage tells of the hosts that should answer, and do not.
func tellOutage(hosts []Host) (Headline, bool) {
	missing := slices.DeleteFunc(slices.Clone(hosts), func(h Host) bool { return h.Concern != Unreachable })
	h := Headline{Tone: ToneAlarm}

	switch {
	case len(missing) == 0:
		return Headline{}, false
	case len(missing) > 1:
		h.Verdict = Count(len(missing), "host") + " are unreachable."
	case missing[0].Sleep != nil:
		h.Verdict, h.Evidence = missing[0].Name+" failed to wake.", missing[0].Sleep.Problem+"."
		h.Step = "Power it on manually."
	default:
		h.Verdict = missing[0].Name + " is unreachable."
		h.Evidence = "The state of its VMs is unknown. headroom does not restart them on other hosts."
	}

	return h, true
}

// tellCalm renders the verdict on the hosts' capacity, while all answer and no planner acts.
func tellCalm(c *api.Cluster, capacity api.Verdict, hosts []Host, now time.Time) Headline {
	answered := slices.DeleteFunc(slices.Clone(hosts), func(h Host) bool { return h.Overview == nil })
	if h, ok := tellAftermath(c, answered, now); ok {
		return h
	}

	switch capacity.State {
	case api.VerdictNotOK:
		return Headline{Verdict: capacity.Causes[0].Text, Tone: ToneAlarm}
	case api.VerdictUnknown:
		return Headline{Verdict: "It is not known whether all hosts have enough capacity.", Tone: ToneWarning}
	}

	h := Headline{Verdict: "All hosts have enough capacity for the forecast demand.", Tone: ToneGood}
	h.Evidence = describeCalm(answered, now)

	if m := FindLatestRelief(c, now); m != nil && m.Outcome == "moved" {
		relief := fmt.Sprintf("%s migrated to %s at %s, to free %s on %s.",
			m.VMName, m.To, Clock(m.Started, now), findRelieved(m).Describe(), m.From)
		h.Evidence = joinSentences(h.Evidence, relief)
	}

	return h
}

// tellAftermath tells of guests that were slowed although no planner acts, of a shortage that has just ended, or of a copy.
func tellAftermath(c *api.Cluster, hosts []Host, now time.Time) (Headline, bool) {
	for _, state := range []api.ShortageState{api.ShortageSlowed, api.ShortageEnded} {
		for i := range hosts {
			h, isAffected := tellShortage(&hosts[i], now, state)
			if !isAffected {
				continue
			}

			if m := findRecentCopy(c, h.Host, h.At); m != nil && m.Ended != nil {
				h.Tone, h.Step = ToneNeutral, describeArrival(m)
			}

			return h, true
		}
	}

	if m := findSlowingCopy(c, now); m != nil {
		return Headline{Verdict: describeArrival(m), Tone: ToneNeutral}, true
	}

	return Headline{}, false
}

func describeArrival(m *api.Migration) string {
	return fmt.Sprintf("%s has migrated from %s to %s.", m.VMName, m.From, m.To)
}

func describeCalm(hosts []Host, now time.Time) string {
	for _, h := range hosts {
		switch peaks := listBursts(h.Overview); {
		case len(peaks) > 0:
			return h.Name + " has a short peak. " + describePresentLoad(h.Overview, peaks[0])
		case len(h.Overview.NotReady) > 0: // it is paused, or stands alone
			return h.Name + " is not planning migrations: " + h.Overview.NotReady[0] + "."
		case mayBeShort(h.Overview):
			return describeRisk(&h)
		}
	}

	forecasting := slices.DeleteFunc(slices.Clone(hosts), func(h Host) bool { return h.Overview.CountGuests() == 0 })
	if len(forecasting) == 0 {
		return ""
	}

	shortest := slices.MinFunc(forecasting, func(a, b Host) int {
		return forecastEnd(a.Overview).Compare(forecastEnd(b.Overview))
	})

	return "No overload is forecast " + calmUntil(shortest.Overview, now) + "."
}

// joinSentences leaves out empty ones.
func joinSentences(sentences ...string) string {
	return strings.Join(slices.DeleteFunc(sentences, func(s string) bool { return s == "" }), " ")
}

// JoinDetails returns all that follows the verdict and the step.
func (h *Headline) JoinDetails() string { return joinSentences(h.Unknown, h.Evidence, h.StepDetail) }
