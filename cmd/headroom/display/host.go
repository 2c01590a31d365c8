package display

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/verdict"
)

// Concern ranks what can be said of a host. The greater, the sooner an operator should know.
type Concern int

// Degrees of concern.
const (
	Calm        Concern = iota
	Noted               // nothing is short or moves, but something is unusual
	Moving              // a VM leaves or arrives, or is planned to
	Short               // contention is measured or foreseen
	Unreachable         // the host does not answer, or does not wake
)

// IsAlarm reports whether the state is bad.
func (c Concern) IsAlarm() bool { return c >= Short }

// Note is one thing that is special about a host.
type Note struct {
	Concern Concern
	Text    string // a few words, which fit below the host's name in a chart
	Detail  string // for where there is room; may be empty
}

// String returns the text with its detail.
func (n Note) String() string {
	if n.Detail == "" {
		return n.Text
	}
	return n.Text + " (" + n.Detail + ")"
}

// Host is a host with what matters about it now.
type Host struct {
	api.ClusterHost
	// Notes has the most important first. A calm host has none.
	Notes []Note
	// Concern and StateText are those of the first note. Without one, StateText says how long the host stays calm.
	Concern   Concern
	StateText string
	// IsLoadUnknown is true if the verdict on its capacity has an unknown cause.
	IsLoadUnknown bool
	// Absence says why there is no Overview.
	Absence string
}

// DescribeHosts says of each host of a cluster what matters now, in the cluster's order.
func DescribeHosts(c *api.Cluster, now time.Time) []Host {
	leaving, arriving := describeMigrations(c, now)
	capacity := verdict.JudgeCapacity(c)
	out := make([]Host, len(c.Hosts))
	for i, host := range c.Hosts {
		h := Host{ClusterHost: host}
		switch v := h.Overview; {
		case h.IsAsleep():
			h.Notes = []Note{describeSleep(h.Sleep, now)}
			h.Absence = cmp.Or(h.Notes[0].Detail, "powered off until it is needed")
		case v == nil && !h.State.CanAnswer():
			h.Notes, h.Absence = []Note{DescribeState(h.State)}, describeOutage(h.State, findFailure(c, h.Name))
		case v == nil:
			h.Notes, h.Absence = []Note{{Unreachable, "unreachable", h.Problem}}, h.Problem
		default:
			h.Notes = slices.Concat(noteShortages(v, now), leaving[h.Name], arriving[h.Name], describeUnusual(v, h.State))
			slices.SortStableFunc(h.Notes, func(a, b Note) int { return cmp.Compare(b.Concern, a.Concern) })
			h.addBlindSpots(capacity)
		}
		if len(h.Notes) == 0 {
			h.StateText = "OK " + calmUntil(h.Overview, now)
		} else {
			h.Concern, h.StateText = h.Notes[0].Concern, h.Notes[0].Text
		}
		out[i] = h
	}
	return out
}

// addBlindSpots keeps a host from being called OK while the verdict on its capacity is unknown.
func (h *Host) addBlindSpots(capacity api.Verdict) {
	for _, c := range capacity.ListUnknowns() {
		if c.Host != h.Name && c.Host != "" {
			continue
		}

		h.IsLoadUnknown = true
		if c.Code != api.CausePlanningSuspended || len(h.Overview.NotReady) == 0 { // that has its note
			h.Notes = append(h.Notes, Note{Noted, "load unknown", string(c.Code)})
			return
		}
	}
}

// describeOutage is short enough for a narrow chart.
func describeOutage(s api.HostState, failure api.HostFailure) string {
	switch {
	case s.Presence == api.PresenceMaintenance:
		return "stopped during a drain"
	case failure.Cause == api.FailureFenced:
		return "fenced by HA"
	case failure.Cause == api.FailurePoweredOff:
		return "powered off"
	}
	return "its VMs may still be running"
}

// describeSleep tells of a host that has switched itself off. That is no alarm unless it fails to come back.
func describeSleep(s *api.Sleeper, now time.Time) Note {
	switch {
	case s == nil: // it has gone to sleep while the answer was put together
		return Note{Noted, "asleep", ""}
	case s.Problem != "":
		return Note{Unreachable, "failed to wake", "power it on manually"}
	case s.WakingSince != nil:
		return Note{Moving, "being woken", s.Reason}
	}
	return Note{Noted, "asleep since " + Clock(s.Since, now), ""}
}

// CountAlive says how many hosts are alive, and how many are deliberately off.
func CountAlive(m api.MeshStatus) string {
	text := fmt.Sprintf("%d of %d hosts alive", m.Alive, m.Members)
	if m.Asleep > 0 {
		text += fmt.Sprintf(", %d asleep", m.Asleep)
	}
	if m.InMaintenance > 0 {
		text += fmt.Sprintf(", %d in maintenance", m.InMaintenance)
	}
	return text
}

// describeMigrations returns notes by the names of hosts. Moves that run come before those that are planned.
func describeMigrations(c *api.Cluster, now time.Time) (leaving, arriving map[string][]Note) {
	leaving, arriving = map[string][]Note{}, map[string][]Note{}
	add := func(vm, from, to, when string) {
		leaving[from] = append(leaving[from], Note{Moving, "sends " + vm + " " + when, "to " + cmp.Or(to, "another host")})
		arriving[to] = append(arriving[to], Note{Moving, "receives " + vm + " " + when, "from " + from})
	}
	answered := slices.DeleteFunc(slices.Clone(c.Hosts), func(h api.ClusterHost) bool { return h.Overview == nil })
	for _, h := range answered {
		for _, m := range h.Overview.Migrations {
			if m.Ended == nil {
				add(m.VMName, h.Name, m.To, "now")
			}
		}
	}
	return leaving, arriving
}

// describeUnusual returns the notes of the concern Noted.
func describeUnusual(v *api.Overview, state api.HostState) (notes []Note) {
	add := func(text, detail string) { notes = append(notes, Note{Noted, text, detail}) }
	switch {
	case v.ForSleep:
		add("going to sleep", "")
	case state.IsDraining() && v.VMCount == 0 && len(v.OfflineGuests) > 0:
		add("drained, except for shut-off guests or containers", state.Reason)
	case state.IsDraining() && v.VMCount == 0:
		add("drained and empty", state.Reason)
	case state.Admission != api.AdmissionOpen:
		add(string(state.Admission), state.Reason)
	}
	if v.EmptyBy != nil && !state.IsDraining() {
		add("drain planned", "to be empty by "+v.EmptyBy.Local().Format("Mon 2 Jan 15:04"))
	}
	for _, d := range v.Waiting {
		add("waits for approval", "to move "+d.VMName+" to "+d.To)
	}
	if d := v.FindResponse(); d != nil && d.Action == "stuck" {
		add("no destination for a VM", "")
	}
	if len(v.NotReady) > 0 {
		add("planning suspended", v.NotReady[0])
	}
	if len(noteShortages(v, v.At)) == 0 && mayBeShort(v) {
		add("overload possible", "")
	}
	return notes
}

// mayBeShort reports whether the VMs could need more than the host has, although that is
// not likely.
func mayBeShort(v *api.Overview) bool {
	if slices.ContainsFunc(v.Loads, func(load api.PresentLoad) bool { return load.MayExceed }) {
		return true
	}

	return slices.ContainsFunc(slices.Concat(v.Soon.P90, v.Day.P90), func(cores *float64) bool { return cores != nil && *cores > v.UsableCores })
}

// forecastEnd returns the end of the host's longest forecast, or zero if it has none.
func forecastEnd(v *api.Overview) time.Time {
	for _, c := range []api.Curve{v.Day, v.Soon} {
		if len(c.Cores) > 0 {
			return c.From.Add(time.Duration(float64(len(c.Cores)) * c.StepS * float64(time.Second)))
		}
	}
	return time.Time{}
}

// calmUntil says how far the host's forecasts look.
func calmUntil(v *api.Overview, now time.Time) string {
	end := forecastEnd(v)
	if end.IsZero() {
		return "now"
	}
	if d := end.Sub(now); d < 10*time.Minute {
		return fmt.Sprintf("for the next %.0f s", d.Round(10*time.Second).Seconds())
	}
	return "through " + Clock(end, now)
}

// Peak returns the highest demand that a host's VMs are forecast to have in the next minutes (P90), or nil.
func Peak(v *api.Overview) *float64 {
	var highest *float64
	for _, cores := range v.Soon.P90 {
		if cores != nil && (highest == nil || *cores > *highest) {
			highest = cores
		}
	}
	return highest
}
