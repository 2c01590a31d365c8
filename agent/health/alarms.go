package health

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// alarm is an incident with the code Alarm or VMDied, and what ends it. Only the Problem leaves this host.
type alarm struct {
	Problem
	VM    planner.VMID       `json:"vm,omitempty"`
	Until negotiate.AlarmEnd `json:"until,omitempty"`
}

func (m *Monitor) listAlarms() []Problem { return listProblems(m.alarms.Load()) }

func listProblems(alarms map[problemKey]alarm) (problems []Problem) {
	for _, a := range alarms {
		problems = append(problems, a.Problem)
	}
	return problems
}

// addAlarm lists an incident. Beyond the limit, it replaces the oldest one.
func (m *Monitor) addAlarm(raised negotiate.Alarm) {
	problem := Problem{Code: Alarm, HostID: m.opts.ID, Host: m.opts.Name, Since: time.Now().UTC()}
	problem.Text = cluster.CleanText(raised.Text, cluster.MaxText)
	problem.Subject = fmt.Sprintf("%.4x", sha256.Sum256([]byte(raised.Text)))
	m.addIncident(alarm{Problem: problem, VM: raised.VM, Until: raised.Until})
}

func (m *Monitor) addIncident(incident alarm) {
	m.alarms.Edit(func(all map[problemKey]alarm) {
		all[incident.trackingKey()] = incident

		alike := slices.DeleteFunc(listProblems(all), func(p Problem) bool { return p.Code != incident.Code })
		if len(alike) > maxOfOneCode {
			oldest := slices.MinFunc(alike, func(a, b Problem) int { return a.Since.Compare(b.Since) })
			delete(all, oldest.trackingKey())
		}
	})
}

// endAlarms removes the alarms of a VM that have waited for an end, unless they were raised after it was observed.
func (m *Monitor) endAlarms(vm planner.VMID, end negotiate.AlarmEnd, observedAt time.Time) {
	if m == nil {
		return
	}
	hasEnded := func(_ problemKey, a alarm) bool { return a.VM == vm && a.Until == end && !a.Since.After(observedAt) }
	for key, a := range m.alarms.Load() {
		if hasEnded(key, a) {
			m.alarms.Edit(func(all map[problemKey]alarm) { maps.DeleteFunc(all, hasEnded) })
			return
		}
	}
}

// AcknowledgeAlarms removes alarms and deaths of this host, and returns them.
func (m *Monitor) AcknowledgeAlarms(which api.Acknowledgement) api.Health {
	if m == nil {
		return m.Health()
	}
	var removed []Problem
	m.alarms.Edit(func(all map[problemKey]alarm) {
		for key, a := range all {
			if which.Covers(a.renderForAPI()) {
				removed = append(removed, a.Problem)
				delete(all, key)
			}
		}
	})
	m.saveState()
	return api.Health{Problems: append(renderAll(removed), m.acknowledgeLeftOff(which)...)}
}

// acknowledgeLeftOff needs the problem's own code, so that an acknowledgement of all alarms leaves it. The next check ends it.
func (m *Monitor) acknowledgeLeftOff(which api.Acknowledgement) []api.HealthProblem {
	if which.Code != string(GuestsLeftOff) {
		return nil
	}

	isOther := func(p api.HealthProblem) bool { return p.Code != which.Code || p.HostID != string(m.opts.ID) }

	problems := slices.DeleteFunc(slices.Clone(m.Health().Problems), isOther)
	if len(problems) > 0 {
		m.opts.AcknowledgeLeftOff()
	}
	return problems
}
