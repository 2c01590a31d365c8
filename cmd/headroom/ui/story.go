package ui

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// headline says in one sentence what is coming, and in another what is done about it.
type headline struct {
	Trouble string // empty: there is none
	Action  string
	Detail  string
	Links   []link
}

// link is a link or button of a page.
type link struct{ Text, To string }

// outlook is one host with what matters about it now.
type outlook struct {
	api.ClusterHost
	// Concern ranks hosts: the greatest is shown first, and 0 is calm.
	Concern int
	State   string // a few words
	Alarm   bool   // the state is bad
}

// Degrees of concern.
const (
	calm = iota
	noted
	moving
	short
	silent
)

// link returns the address of a host's page.
func (h outlook) Link() string { return hostLink(h.Name) }

func hostLink(name string) string { return "/hosts/" + url.PathEscape(name) }

func vmLink(host, vm string) string { return hostLink(host) + "/vms/" + url.PathEscape(vm) }

func decisionLink(host, id string) string { return hostLink(host) + "/decisions/" + url.PathEscape(id) }

// newOutlooks says of each host what matters now. Hosts that have left are not shown.
func newOutlooks(c *api.Cluster, now time.Time) []outlook {
	arriving := map[string]string{}
	for _, h := range c.Hosts {
		if h.Overview == nil {
			continue
		}
		for _, m := range h.Overview.Planned {
			arriving[m.To] = fmt.Sprintf("takes %s %s", m.VMName, words.When(m.StartAt, now))
		}
		for _, m := range h.Overview.Migrations {
			if m.Ended == nil {
				arriving[m.To] = fmt.Sprintf("takes %s now", m.VMName)
			}
		}
	}
	var out []outlook
	for _, h := range c.Hosts {
		if h.Status != "left" {
			out = append(out, newOutlook(h, arriving[h.Name], now))
		}
	}
	return out
}

func newOutlook(h api.ClusterHost, arriving string, now time.Time) outlook {
	o, v := outlook{ClusterHost: h}, h.Overview
	if v == nil {
		o.Concern, o.State, o.Alarm = silent, "does not answer", true
		return o
	}
	leaving := ""
	for _, m := range v.Planned {
		leaving = fmt.Sprintf("gives %s away %s", m.VMName, words.When(m.StartAt, now))
	}
	for _, m := range v.Migrations {
		if m.Ended == nil {
			leaving = fmt.Sprintf("gives %s away now", m.VMName)
		}
	}
	switch {
	case v.Contention != nil:
		o.Concern, o.State, o.Alarm = short, "full "+words.When(v.Contention.At, now), true
	case leaving != "":
		o.Concern, o.State = moving, leaving
	case arriving != "":
		o.Concern, o.State = moving, arriving
	case v.Draining && v.VMCount == 0:
		o.Concern, o.State = noted, "drained and empty"
	case v.Draining:
		o.Concern, o.State = noted, "is being emptied"
	case v.Decision != nil && v.Decision.Action == "stuck":
		o.Concern, o.State = noted, "finds no host for a VM"
	case len(v.NotReady) > 0:
		o.Concern, o.State = noted, "plans nothing now"
	case mayBeShort(v):
		o.Concern, o.State = noted, "may run short soon"
	default:
		o.State = "calm " + calmUntil(v, now)
	}
	return o
}

// mayBeShort reports whether the VMs could need more than the host has, although that is
// not likely.
func mayBeShort(v *api.Overview) bool {
	return slices.ContainsFunc(slices.Concat(v.Soon.P90, v.Day.P90), func(cores *float64) bool { return cores != nil && *cores > v.UsableCores })
}

// calmUntil says how far the host's forecasts look.
func calmUntil(v *api.Overview, now time.Time) string {
	for _, c := range []api.Curve{v.Day, v.Soon} {
		if len(c.Cores) == 0 {
			continue
		}
		end := c.From.Add(time.Duration(float64(len(c.Cores)) * c.StepS * float64(time.Second)))
		if d := end.Sub(now); d < 10*time.Minute {
			return fmt.Sprintf("for the next %.0f s", d.Round(10*time.Second).Seconds())
		}
		return "until " + words.Clock(end, now)
	}
	return "now"
}

// chooseHosts returns the hosts to draw and the calm ones to fold into one line. A small
// cluster is shown whole, in the order of the names.
func chooseHosts(all []outlook) (shown, folded []outlook) {
	const (
		wholeCluster = 8
		mostShown    = 12
	)
	if len(all) <= wholeCluster {
		return all, nil
	}
	sorted := slices.Clone(all)
	slices.SortStableFunc(sorted, func(a, b outlook) int { return cmp.Compare(b.Concern, a.Concern) })
	n := 0
	for n < mostShown && n < len(sorted) && sorted[n].Concern > calm {
		n++
	}
	n = max(n, 3) // something to compare with
	return sorted[:n], sorted[n:]
}

// newHeadline tells the most important thing of the cluster.
func newHeadline(c *api.Cluster, hosts []outlook, now time.Time) headline {
	for _, tell := range []func(*api.Cluster, *outlook, time.Time) (headline, bool){tellContention, tellMigration, tellWaiting, tellStuck, tellPlan} {
		for i := range hosts {
			if hosts[i].Overview == nil {
				continue
			}
			if h, ok := tell(c, &hosts[i], now); ok {
				return h
			}
		}
	}
	quiet := 0
	var name string
	for _, h := range hosts {
		if h.Overview == nil {
			quiet++
			name = h.Name
		}
	}
	switch {
	case quiet == 1:
		return headline{Trouble: name + " does not answer.", Action: "The other hosts have room for their VMs.",
			Detail: "Nothing is known of its VMs. Other hosts never start them by themselves."}
	case quiet > 1:
		return headline{Trouble: words.Count(quiet, "host") + " do not answer.", Action: "The others have room for their VMs."}
	}
	return headline{Action: "All hosts have room for what their VMs will need.", Detail: describeCalm(hosts, now)}
}

func describeCalm(hosts []outlook, now time.Time) string {
	for _, h := range hosts {
		switch {
		case len(h.Overview.NotReady) > 0:
			return h.Name + " plans nothing now: " + h.Overview.NotReady[0] + "."
		case mayBeShort(h.Overview):
			return "Only if its VMs need more than expected, " + h.Name + " runs short."
		}
	}
	if len(hosts) == 0 {
		return ""
	}
	return "The forecasts see no shortage " + calmUntil(hosts[0].Overview, now) + ". If they see one, headroom moves a VM before it comes."
}

// resourceWord names a resource of the API for people. Older agents name none, and mean CPU.
func resourceWord(resource string) string {
	switch resource {
	case "memory":
		return "memory"
	case "disk", "network":
		return resource + " bandwidth"
	}
	return "CPU"
}

// willBeShort says when a host runs short of a resource if nothing moves.
func willBeShort(host, resource string, at, now time.Time) string {
	if !at.After(now.Add(5 * time.Second)) {
		return host + " is short of " + resourceWord(resource) + "."
	}
	return host + " would run short of " + resourceWord(resource) + " " + words.When(at, now) + "."
}

// tellContention tells of a host for which nothing is done yet.
func tellContention(c *api.Cluster, h *outlook, now time.Time) (headline, bool) {
	v := h.Overview
	if v.Contention == nil || len(v.Planned)+len(v.Waiting) > 0 || slices.ContainsFunc(v.Migrations, func(m api.Migration) bool { return m.Ended == nil }) {
		return headline{}, false
	}
	out := headline{Trouble: willBeShort(h.Name, v.Contention.Resource, v.Contention.At, now), Action: "headroom is looking for a way out.",
		Detail: fmt.Sprintf("This is %.0f %% likely.", 100*v.Contention.Probability)}
	if v.DemandCores > v.UsableCores {
		out.Detail = fmt.Sprintf("Its VMs need %.1f cores, and %s are there.", v.DemandCores, words.RoughCores(v.UsableCores))
	}
	d := v.Decision
	if d == nil {
		return out, true
	}
	out.Links = []link{{"Why?", decisionLink(h.Name, d.ID)}}
	switch {
	case c.Pause.Paused:
		out.Action = "Nothing moves, because migrations are paused."
	case d.Action == "advise":
		out.Action = fmt.Sprintf("Move %s to %s.", d.VMName, d.To)
		out.Detail += " headroom only advises: it is in mode advise and moves nothing by itself."
		if h.Self {
			out.Links = append(out.Links, link{"Move " + d.VMName + "…", orderLink("migrate", d.VMName, d.To)})
		}
	case d.Action == "stuck":
		out.Action = "No other host can help now."
	case d.Action == "frozen":
		out.Action = "headroom plans nothing on this host now."
	case d.Action == "stay":
		out.Action = "No move is worth its cost yet."
	}
	return out, true
}

// tellStuck tells of a VM that has to leave and cannot, also where no contention is foreseen.
func tellStuck(_ *api.Cluster, h *outlook, _ time.Time) (headline, bool) {
	d := h.Overview.Decision
	if d == nil || d.Action != "stuck" {
		return headline{}, false
	}
	return headline{Trouble: "A VM should leave " + h.Name + ".", Action: "No other host can help now.", Detail: "The reason: " + d.Reason + ".",
		Links: []link{{"Why?", decisionLink(h.Name, d.ID)}}}, true
}

// tellMigration tells of a migration that runs.
func tellMigration(_ *api.Cluster, h *outlook, now time.Time) (headline, bool) {
	for _, m := range h.Overview.Migrations {
		if m.Ended != nil {
			continue
		}
		out := headline{Action: fmt.Sprintf("%s moves from %s to %s now.", m.VMName, m.From, m.To)}
		if m.ContentionAt != nil {
			out.Trouble = willBeShort(m.From, m.Resource, *m.ContentionAt, now)
		}
		if m.PredictedCopyS != nil && m.PredictedBlackoutMS != nil {
			still := *m.PredictedBlackoutMS / 1000
			out.Detail = fmt.Sprintf("The move takes about %s, and %s stands still for %s of it.",
				words.Seconds(*m.PredictedCopyS), m.VMName, words.Seconds(still))
		}
		if m.DecisionID != "" {
			out.Links = []link{{"Why " + m.VMName + "?", decisionLink(h.Name, m.DecisionID)}}
		}
		return out, true
	}
	return headline{}, false
}

// tellWaiting tells of a decision that an operator can approve.
func tellWaiting(_ *api.Cluster, h *outlook, now time.Time) (headline, bool) {
	if len(h.Overview.Waiting) == 0 {
		return headline{}, false
	}
	d := h.Overview.Waiting[0]
	out := headline{Action: fmt.Sprintf("Shall %s move to %s?", d.VMName, d.To), Detail: "headroom waits for your answer.",
		Links: []link{{"Why " + d.VMName + "?", decisionLink(h.Name, d.ID)}}}
	if d.ContentionAt != nil {
		out.Trouble = willBeShort(h.Name, d.Resource, *d.ContentionAt, now)
	}
	if h.Self {
		out.Links = append(out.Links, link{"Approve…", orderLink("approve", d.ID, "")}, link{"Reject…", orderLink("reject", d.ID, "")})
	} else {
		out.Detail = "headroom waits for your answer, on " + h.Name + "."
	}
	return out, true
}

// tellPlan tells of a move that starts later.
func tellPlan(_ *api.Cluster, h *outlook, now time.Time) (headline, bool) {
	if len(h.Overview.Planned) == 0 {
		return headline{}, false
	}
	m := h.Overview.Planned[0]
	out := headline{Trouble: willBeShort(h.Name, m.Resource, m.ContentionAt, now),
		Action: fmt.Sprintf("%s moves to %s %s, while it is calm.", m.VMName, m.To, words.When(m.StartAt, now)),
		Detail: fmt.Sprintf("Without the move a shortage is %.0f %% likely. The move takes about %s.", 100*m.Probability, words.Seconds(m.CopySeconds))}
	if d := h.Overview.Decision; d != nil && d.VM == m.VM {
		out.Links = []link{{"Why " + m.VMName + "?", decisionLink(h.Name, d.ID)}}
		if h.Self {
			out.Links = append(out.Links, link{"Cancel the move…", orderLink("reject", d.ID, "")})
		}
	}
	return out, true
}
