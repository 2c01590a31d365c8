package display

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"headroom/agent/api"
)

// activeStates are those of the shortages that a planner works on, the most urgent first.
var activeStates = []api.ShortageState{
	api.ShortagePresent, api.ShortageRecurring, api.ShortageForecast, api.ShortagePossible,
}

// tellActivity tells what the planners foresee or do. A measured shortage comes before all else, and a running or
// proposed migration before a forecast.
func tellActivity(c *api.Cluster, hosts []Host, now time.Time) (Headline, bool) {
	for _, isMeant := range []func(*api.Overview) bool{
		func(v *api.Overview) bool { return slices.ContainsFunc(v.Shortages, api.Shortage.IsMeasured) },
		func(v *api.Overview) bool { return findRunning(v) != nil },
		func(v *api.Overview) bool { return len(v.Waiting) > 0 },
		func(v *api.Overview) bool { return slices.ContainsFunc(v.Shortages, api.Shortage.IsForeseen) },
		func(v *api.Overview) bool { return v.FindResponse() != nil && v.FindResponse().Action == "stuck" },
	} {
		i := slices.IndexFunc(hosts, func(h Host) bool { return h.Overview != nil && isMeant(h.Overview) })
		if i >= 0 {
			return tellHost(c, &hosts[i], now), true
		}
	}

	return Headline{}, false
}

func tellHost(c *api.Cluster, host *Host, now time.Time) Headline {
	v := host.Overview
	h, isShort := tellShortage(host, now, activeStates...)

	switch m := findRunning(v); {
	case m != nil:
		h.addMigration(m)
		if !isShort {
			h.Host, h.Resource, h.At = host.Name, cmp.Or(findRelieved(m), api.ResourceCPU), now
		}

		h.Evidence = cmp.Or(h.Evidence, describeExpectation(m, now), describeRisk(host))
	case len(v.Waiting) > 0:
		h.addQuestion(host)
	case isShort:
		h.addResponse(c, host, now)
		if comesAndGoes(v) && !c.Pause.Paused {
			h.Step, h.StepDetail = "headroom weighs a migration each time.", joinSentences(
				"At present: "+h.Step,
				h.StepDetail,
			)
		}
	default:
		h.Verdict, h.Tone = "A VM should leave "+host.Name+".", ToneAlarm
		h.addResponse(c, host, now)
	}

	if h.Verdict == "" {
		h.Verdict, h.Tone, h.Step = h.Step, ToneNeutral, ""
	}

	return h
}

// comesAndGoes reports whether the most urgent shortage does. The planner's decisions then alternate with it.
func comesAndGoes(v *api.Overview) bool {
	state := selectShortages(v, activeStates...)[0].State

	return state == api.ShortageRecurring || state == api.ShortagePossible
}

// tellShortage gives the verdict on a host's shortages in some states, and reports whether it has any.
// A forecast is left out beside a measured shortage.
func tellShortage(host *Host, now time.Time, states ...api.ShortageState) (Headline, bool) {
	v := host.Overview
	shortages := selectShortages(v, states...)

	if len(shortages) == 0 {
		return Headline{}, false
	}

	first := shortages[0]
	h := Headline{Tone: ToneWarning, Host: host.Name, Resource: first.Resource, At: FindMoment(first, now)}
	clause := describeShortages(selectShortages(v, first.State), now)

	if recurring := selectShortages(
		v,
		api.ShortageRecurring,
	); first.State == api.ShortagePresent &&
		len(recurring) > 0 {
		clause += ", and " + describeShortages(recurring, now)
	}

	if first.IsMeasured() {
		h.Tone = ToneAlarm
	}

	if c := v.Contention; first.IsForeseen() && c != nil && c.AsShortage().Resource == first.Resource {
		h.At = c.At
	}

	h.Verdict = host.Name + " " + clause + "."
	h.Evidence = joinSentences(describePresentLoad(v, first.Resource), describeReserved(v, first))

	return h, true
}

// describeExpectation tells of the forecast that began a migration, if one did.
func describeExpectation(m *api.Migration, now time.Time) string {
	if m.ContentionAt == nil && m.Relieves != "" {
		return fmt.Sprintf("%s was at risk of running short of %s.", m.From, m.Relieves.Describe())
	}

	if m.ContentionAt == nil {
		return ""
	}

	resource := api.Resource(m.Resource).Describe()

	return fmt.Sprintf("%s was expected to run short of %s at %s.", m.From, resource, Clock(*m.ContentionAt, now))
}

// findRelieved returns the resource that a migration is to free, or "".
func findRelieved(m *api.Migration) api.Resource { return cmp.Or(m.Relieves, api.Resource(m.Resource)) }

// describeRisk returns "" unless the band of a host's chart exceeds its limit.
func describeRisk(host *Host) string {
	if !mayBeShort(host.Overview) {
		return ""
	}

	return "If its VMs need more than expected, " + host.Name + " may run short of CPU."
}

func (h *Headline) addMigration(m *api.Migration) {
	h.Step = fmt.Sprintf("%s is migrating from %s to %s.", m.VMName, m.From, m.To)

	if m.PredictedCopyS != nil && m.PredictedBlackoutMS != nil {
		h.StepDetail = fmt.Sprintf("The migration is expected to take %s, with about %s of downtime.",
			Seconds(*m.PredictedCopyS), Seconds(*m.PredictedBlackoutMS/1000))
	}

	if m.DecisionID != "" {
		h.Choices = []Choice{{Text: "Why " + m.VMName + "?", Host: m.From, What: m.DecisionID}}
	}
}

// addQuestion tells of a decision that an operator can approve.
func (h *Headline) addQuestion(host *Host) {
	d := &host.Overview.Waiting[0]
	h.Step = fmt.Sprintf("Should %s move to %s?", d.VMName, d.To)
	h.StepDetail = joinSentences(h.describeOtherRelief(d), host.Name+" is waiting for your approval.")
	h.Choices = []Choice{
		{Text: "Why " + d.VMName + "?", Host: host.Name, What: d.ID},
		{Text: "Approve…", Action: ActionApprove, Host: host.Name, What: d.ID},
		{Text: "Reject…", Action: ActionReject, Host: host.Name, What: d.ID},
	}
}

// addResponse tells what the planner of a host has decided, while none of its VMs migrates.
func (h *Headline) addResponse(c *api.Cluster, host *Host, now time.Time) {
	h.Step = "headroom is looking for a VM to migrate."

	if m := findRecentCopy(c, host.Name, now); m != nil && m.Ended == nil && h.Resource == api.ResourceNetwork {
		h.Step = fmt.Sprintf("%s is migrating to it from %s.", m.VMName, m.From)
		return
	}

	d := host.Overview.FindResponse()
	if d == nil || d.Ended != "" || d.Answer != "" {
		return
	}

	h.Choices = []Choice{{Text: "Why?", Host: host.Name, What: d.ID}}

	switch {
	case c.Pause.Paused:
		h.Step = "Nothing moves, because migrations are paused."
	case d.Action == "advise":
		h.Step = "Move " + describeProposal(d) + "."
		h.StepDetail = joinSentences(h.describeOtherRelief(d), explainAdvice(d))
		h.Choices = append(
			h.Choices,
			Choice{Text: "Move " + d.VMName + "…", Action: ActionApprove, Host: host.Name, What: d.ID},
		)
	case d.Action == "stuck":
		h.Step, h.StepDetail = "No VM can leave now.", "Reason: "+d.Reason+"."
	case d.Action == "frozen":
		h.Step = "Planning is suspended on this host."
	case d.Action == "stay":
		h.Step = "No migration is worth its cost yet."
	}
}

// explainAdvice says why an advised migration does not start by itself.
func explainAdvice(d *api.Decision) string {
	switch {
	case d.CopiesDisks:
		return "Copying the disks needs your approval in every mode."
	case !d.QuietUntil.IsZero():
		return "Without your approval, " + QuietWait(d.QuietUntil) + "."
	}

	return "In mode advise, headroom migrates nothing automatically."
}

// describeOtherRelief returns "" unless a proposal is mainly for another resource than the chart shows.
func (h *Headline) describeOtherRelief(d *api.Decision) string {
	if d.Relieves == "" || h.Resource == "" || d.Relieves == h.Resource {
		return ""
	}

	return "That mainly frees " + d.Relieves.Describe() + "."
}

// findRunning returns the first migration from a host that has not ended, or nil.
func findRunning(v *api.Overview) *api.Migration {
	i := slices.IndexFunc(v.Migrations, func(m api.Migration) bool { return m.Ended == nil })
	if i < 0 {
		return nil
	}

	return &v.Migrations[i]
}

// findRecentCopy returns the latest migration from or to a host that may show in its guests' loss at a time, or nil.
func findRecentCopy(c *api.Cluster, host string, at time.Time) *api.Migration {
	const lossMemory = 2 * time.Minute

	for _, entry := range ListMigrations(c, at, math.MaxInt) {
		m := entry.Migration
		if m == nil || m.From != host && m.To != host {
			continue
		}

		if m.Ended == nil || m.Outcome == "moved" && at.Sub(*m.Ended) < lossMemory {
			return m
		}
	}

	return nil
}

// findSlowingCopy returns the migration whose traffic may be what slows the worst guest, or nil.
func findSlowingCopy(c *api.Cluster, now time.Time) *api.Migration {
	slowed := ListSlowed(c)
	if len(slowed) == 0 || FindScarcest(slowed[0].Loss) != api.ResourceNetwork {
		return nil
	}

	return findRecentCopy(c, slowed[0].Host, now)
}

// FindLatestRelief returns the last migration against contention that began within an hour, or nil.
func FindLatestRelief(c *api.Cluster, now time.Time) *api.Migration {
	for _, entry := range ListMigrations(c, now, math.MaxInt) {
		m := entry.Migration
		if m != nil && (m.Relieves != "" || m.Resource != "") && now.Sub(m.Started) < time.Hour {
			return m
		}
	}

	return nil
}
