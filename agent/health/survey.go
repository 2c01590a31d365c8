package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/internal/ha"
	"headroom/internal/names"
	"headroom/planner"
)

// maxClockSkew is well above the time that a call may take.
const maxClockSkew = 10 * time.Second

// clusterSurvey finds the problems that no host can see by itself.
type clusterSurvey struct {
	members       []cluster.Host
	answers       []answer // the first is this host's
	sleepingHosts []api.Sleeper
}

func newMemberProblem(code Code, h cluster.Host, text string) Problem {
	return Problem{Code: code, HostID: h.ID, Host: h.Name, Text: text}
}

func listSorted(list []string) string { return names.ListFew(slices.Sorted(slices.Values(list))) }

func (s *clusterSurvey) findProblems() []Problem {
	return slices.Concat(findAbsentHosts(s.members), s.findFailedWakes(), s.findFailedConnections(), s.findClockSkew(), s.findDifferentSettings(),
		s.findDuplicateVMs(), s.findSecondWriters(), s.findDegradedCeph(), s.findLostFailover(), s.findLostZoneFailover(), s.findUnsafeRecovery(),
		s.findShortRunway(),
		s.findNeededVoters(), s.findUnknownRunway(), s.findStorageProblems(), s.findLateHosts(), s.findOldAgents())
}

func (s *clusterSurvey) findOldAgents() (found []Problem) {
	const text = "its agent is older than 0.9.0, so the others exchange no VMs with it, and cannot check it"

	for _, h := range s.members {
		if h.CanAnswer() && h.Gossip.Tags.IsUnsupported() {
			found = append(found, newMemberProblem(EarlierRelease, h, text))
		}
	}
	return found
}

// listLocalProblems lets each host speak only for itself.
func (s *clusterSurvey) listLocalProblems() []Problem {
	var all []Problem
	for _, a := range s.answers {
		all = append(all, normalizeProblems(attributeToHost(a.Local, a.id, a.name))...)
	}
	return normalizeProblems(all)
}

func (s *clusterSurvey) listUnchecked() []string {
	var unchecked []string
	for _, h := range s.members {
		hasAnswered := slices.ContainsFunc(s.answers, func(a answer) bool { return a.id == h.ID })
		if !hasAnswered && h.MayRunVMs() && len(unchecked) < maxProblems {
			unchecked = append(unchecked, h.Name)
		}
	}
	return unchecked
}

func (s *clusterSurvey) findFailedWakes() []Problem {
	var found []Problem
	for _, sleepingHost := range s.sleepingHosts {
		if sleepingHost.Problem != "" {
			found = append(found, Problem{Code: HostNotWaking, HostID: planner.HostID(sleepingHost.ID), Host: sleepingHost.Name, Text: sleepingHost.Problem})
		}
	}
	return found
}

func (s *clusterSurvey) findFailedConnections() []Problem {
	var found []Problem
	for _, h := range s.members {
		var callers []string
		var first callFailure
		for i := range s.answers {
			if failure, hasFailed := s.answers[i].findFailure(h.ID); hasFailed {
				callers = append(callers, s.answers[i].name)
				first = cmp.Or(first, failure)
			}
		}
		switch {
		case len(callers) == 0 || !h.CanAnswer():
		case first.HasExpired:
			found = append(found, newMemberProblem(CertificateExpired, h, "its certificate has expired"))
		default:
			text := fmt.Sprintf("%s cannot connect to it at %s (%s)", listSorted(callers), h.Gossip.Tags.RPCAddr, first.Cause)
			found = append(found, newMemberProblem(ConnectionFailed, h, text))
		}
	}
	return found
}

// findClockSkew compares with the median, so that a reporter with a wrong clock does not blame all others.
func (s *clusterSurvey) findClockSkew() []Problem {
	sorted := slices.SortedFunc(slices.Values(s.answers), func(a, b answer) int { return cmp.Compare(a.clockOffset, b.clockOffset) })
	median := sorted[len(sorted)/2]
	var found []Problem
	for _, a := range sorted {
		skew, direction := a.clockOffset-median.clockOffset, "ahead of"
		if skew < 0 {
			direction = "behind"
		}
		if skew.Abs() > maxClockSkew {
			text := fmt.Sprintf("its clock is %v %s that of %s", skew.Abs().Round(time.Second), direction, median.name)
			found = append(found, Problem{Code: ClockSkew, HostID: a.id, Host: a.name, Text: text})
		}
	}
	return found
}

func (s *clusterSurvey) findDifferentSettings() []Problem {
	var found []Problem
	for key := range s.answers[0].Settings {
		hostsByValue := map[string][]string{}
		for _, a := range s.answers {
			if value, isKnown := a.Settings[key]; isKnown {
				hostsByValue[value] = append(hostsByValue[value], a.name)
			}
		}
		if len(hostsByValue) == 1 {
			continue
		}
		var parts []string
		for _, value := range slices.Sorted(maps.Keys(hostsByValue)) {
			parts = append(parts, value+" on "+listSorted(hostsByValue[value]))
		}
		found = append(found, Problem{Code: SettingsDiffer, Subject: key, Text: key + " is " + strings.Join(parts, "; ")})
	}
	return found
}

func (s *clusterSurvey) findDuplicateVMs() []Problem {
	var found []Problem
	firstHost := map[string]string{}
	for _, a := range s.answers {
		for id, name := range a.RunningVMs {
			if other, runsElsewhere := firstHost[id]; runsElsewhere {
				found = append(found, Problem{Code: VMRunsTwice, Subject: id, Text: fmt.Sprintf("VM %s runs on both %s and %s", name, other, a.name)})
			} else {
				firstHost[id] = a.name
			}
		}
	}
	return found
}

func (s *clusterSurvey) findLostFailover() []Problem {
	var hosts []string
	fitsAtMeasuredUse := true
	for _, a := range s.answers {
		if a.UnprotectedVMs > 0 {
			hosts = append(hosts, a.name)
			fitsAtMeasuredUse = fitsAtMeasuredUse && a.FitsAtMeasuredUse
		}
	}
	if len(hosts) == 0 || len(s.answers) == 1 {
		return nil
	}
	if fitsAtMeasuredUse {
		text := "N+1 holds only at measured use: guests cannot boot at full size after the failure of " + listSorted(hosts)
		return []Problem{{Code: FailoverLost, Text: text}}
	}
	return []Problem{{Code: FailoverLost, Text: "N+1 is not met: the cluster cannot tolerate the failure of " + listSorted(hosts)}}
}

const subjectZones = "zones"

// findLostZoneFailover has its own subject, so that a site can silence it and still learn of a shortage for single hosts.
func (s *clusterSurvey) findLostZoneFailover() []Problem {
	for _, a := range s.answers {
		var zones []string
		for _, zone := range a.ShortZones {
			zones = append(zones, "zone "+zone)
		}
		if len(zones) > 0 {
			text := "N+1 is not met for zones: the cluster cannot tolerate the failure of " + listSorted(zones)
			return []Problem{{Code: FailoverLost, Subject: subjectZones, Text: text}}
		}
	}
	return nil
}

func (s *clusterSurvey) findUnsafeRecovery() (found []Problem) {
	var endangered, crowding []string
	for _, a := range s.answers {
		endangered = append(endangered, a.EndangeredVMs...)
		if a.OverfilledHost != "" {
			crowding = append(crowding, a.name)
		}
	}

	if len(endangered) > 0 {
		slices.Sort(endangered)
		text := "N+1 is not met: after a failure, HA may choose a node that cannot start " + names.ListFew(endangered)
		found = append(found, Problem{Code: FailoverLost, Subject: api.SubjectHARecovery, Text: text})
	}
	if len(crowding) > 0 {
		text := "N+1 is at risk: HA would overfill the memory of a node after the failure of " + listSorted(crowding)
		found = append(found, Problem{Code: FailoverLost, Subject: api.SubjectHACrowding, Text: text})
	}
	return found
}

const subjectQuorum = "quorum"

func (s *clusterSurvey) findNeededVoters() []Problem {
	var voters []ha.Voter
	for _, a := range s.answers {
		voters = append(voters, ha.Voter{Name: a.name, Votes: a.Votes})
	}
	needed := ha.ListNeededVoters(voters)
	if len(needed) == 0 || len(s.answers) == 1 {
		return nil
	}
	text := "N+1 is not met: the quorum is lost if one of these hosts fails: " + names.ListFew(needed)
	return []Problem{{Code: FailoverLost, Subject: subjectQuorum, Text: text}}
}

func (s *clusterSurvey) findShortRunway() []Problem {
	for _, a := range s.answers {
		if a.ShortRunway != "" {
			return []Problem{{Code: RunwayShort, Text: a.ShortRunway}}
		}
	}
	return nil
}

func (s *clusterSurvey) findUnknownRunway() []Problem {
	for _, a := range s.answers {
		if a.HasRunwayTimedOut {
			return []Problem{{Code: RunwayUnknown, Text: "the runway of CPU and memory is unknown: " + a.name + " has reached the time limit for computing it"}}
		}
		if a.UnknownRunway != "" {
			return []Problem{{Code: RunwayUnknown, Text: "the runway of CPU and memory stays unknown: " + a.UnknownRunway}}
		}
	}
	return nil
}
