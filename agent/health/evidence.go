package health

import (
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/planner"
)

// A problem ends only on evidence. It stays while a host that has shown it cannot be asked, or lacks the data.

// witnesses are the first hosts whose reports have shown a problem. Release 0.7.0 stored none, and every host then counts as one.
type witnesses [4]planner.HostID

func (w witnesses) includes(id planner.HostID) bool {
	return w == witnesses{} || slices.Contains(w[:], id)
}

func (w *witnesses) addHost(id planner.HostID) {
	free := slices.Index(w[:], "")
	if free >= 0 && !slices.Contains(w[:], id) {
		w[free] = id
	}
}

func (w witnesses) cleanIDs() (cleaned witnesses) {
	for i, id := range w {
		cleaned[i] = cleanName(id)
	}
	return cleaned
}

// weighEvidence returns the findings with their witnesses, and marks the known problems whose end cannot be observed.
func (s *clusterSurvey) weighEvidence(findings []Problem, known tracker) []Problem {
	for i := range findings {
		p := &findings[i]
		if p.Code == FailoverLost && known.hasBegun(p.trackingKey()) { // no host can answer for the VMs of another
			for _, id := range s.listMissingWitnesses(known[p.trackingKey()].Problem) {
				p.Witnesses.addHost(id)
			}
		}
		for j := range s.answers {
			if s.isWitness(&s.answers[j], p) {
				p.Witnesses.addHost(s.answers[j].id)
			}
		}
	}

	for _, p := range known.listBegun() {
		if !s.canObserveEnd(p) {
			p.IsUnknown = true
			findings = append(findings, p)
		}
	}
	return findings
}

func (s *clusterSurvey) isWitness(a *answer, p *Problem) bool {
	switch p.Code {
	case FailoverLost:
		return p.Subject == "" && a.UnprotectedVMs > 0 || p.Subject == subjectZones && len(a.ShortZones) > 0 ||
			p.Subject == api.SubjectHARecovery && len(a.EndangeredVMs) > 0 || p.Subject == api.SubjectHACrowding && a.OverfilledHost != ""
	case VMRunsTwice:
		_, runsVM := a.RunningVMs[p.Subject]
		return runsVM
	case DiskWrittenTwice:
		return a.writesTo(p.Subject)
	case SettingsDiffer:
		return a == &s.answers[0] || a.Settings[p.Subject] != s.answers[0].Settings[p.Subject]
	case ConnectionFailed:
		_, hasFailed := a.findFailure(p.HostID)
		return hasFailed
	case StorageHung, StorageSlow:
		return slices.ContainsFunc(a.SharedStorages, func(f StorageFacts) bool {
			return cleanName(f.Name) == cleanName(p.Subject) && (f.State == StorageIsHung || f.State == StorageIsSlow)
		})
	case RunwayShort, RunwayUnknown:
		return a.ShortRunway != "" || a.HasRunwayTimedOut || a.UnknownRunway != ""
	}
	return a.seesWhole(p)
}

// seesWhole reports whether this one answer is enough to tell whether a problem exists.
func (a *answer) seesWhole(p *Problem) bool {
	switch p.Code {
	case CephDegraded:
		return a.Ceph != nil && a.Ceph.FSID == p.Subject
	case StorageFull, StorageFilling, SharedSpaceLow:
		return slices.ContainsFunc(a.SharedPools, func(pool api.StoragePool) bool { return cleanName(pool.Name) == cleanName(p.Subject) })
	}
	return false
}

func (s *clusterSurvey) canObserveEnd(p Problem) bool {
	switch {
	case isAbsence(p.Code), p.Code == HostNotWaking, p.Code == EarlierRelease: // the inventory is the evidence
		return true
	case slices.ContainsFunc(s.answers, func(a answer) bool { return a.seesWhole(&p) }):
		return true
	case len(s.answers) == 1 && len(s.listUnchecked()) > 0 && (p.Code == FailoverLost || p.Code == ClockSkew):
		return false // a single host cannot check these
	}
	return len(s.listMissingWitnesses(p)) == 0
}

// listMissingWitnesses leaves out the hosts that sleep or have left the cluster.
func (s *clusterSurvey) listMissingWitnesses(p Problem) (missing []planner.HostID) {
	for _, h := range cluster.Filter(s.members, cluster.Host.MayRunVMs) {
		if !p.dependsOn(h.ID) {
			continue
		}
		canTell := slices.ContainsFunc(s.answers, func(a answer) bool { return a.id == h.ID && a.hasFactsFor(p.Code) })
		if !canTell {
			missing = append(missing, h.ID)
		}
	}
	return missing
}

// dependsOn reports whether the end of the problem needs the answer of a host.
func (p Problem) dependsOn(id planner.HostID) bool {
	if p.HostID != "" {
		return p.HostID == id || slices.Contains(p.Witnesses[:], id)
	}
	return p.Witnesses.includes(id)
}

func (f *HostFacts) hasFactsFor(code Code) bool {
	switch code {
	case SettingsDiffer, ClockSkew, ConnectionFailed, CertificateExpired, HostLate:
		return true
	case FailoverLost:
		return !f.IsIncomplete && !f.IsFailoverUnknown
	}
	return !f.IsIncomplete
}

// handOverProblems settles what this host has published as a reporter, as on its side of a partition. It forgets the
// problems that the present reporter lists, and returns those that have ended.
func (m *Monitor) handOverProblems(next *snapshot) (ended []Problem) {
	for key, known := range m.shared {
		isTakenOver := slices.ContainsFunc(next.Shared, func(p Problem) bool {
			return p.trackingKey() == key && (known.IsPartOfIsolation || !p.IsPartOfIsolation)
		})
		if isTakenOver || !known.hasBegun {
			delete(m.shared, key)
			continue
		}

		if m.noteUnlisted(known, next.Unchecked) {
			ended = append(ended, known.Problem)
			delete(m.shared, key)
		}
	}
	return ended
}

// noteUnlisted reports whether a problem that the reporter does not list has ended. The reporter needs time to find it.
func (m *Monitor) noteUnlisted(p *trackedProblem, unchecked []string) (hasEnded bool) {
	members := m.opts.Hosts.List()
	if isAbsence(p.Code) {
		return !slices.ContainsFunc(findAbsentHosts(members), func(absent Problem) bool { return absent.HostID == p.HostID })
	}

	p.absent++
	if slices.ContainsFunc(members, func(h cluster.Host) bool { return p.dependsOn(h.ID) && slices.Contains(unchecked, h.Name) }) {
		p.absent = 0
	}
	kind := p.Code.findKind()
	return p.absent > kind.beginDelay+kind.endDelay+startupChecks
}

// measuredCodes are the local problems that a host finds only with the data of its platform.
var measuredCodes = []Code{VMHung, Contention, MemoryLow, OvercommitTooLow, RuleBroken, BackupLost, ReplicationBroken, SamplerLimit,
	VMTiedToHost, HACannotRecover, StorageFull, StorageFilling, SpaceLow, MetadataLow, GuestsUnmeasured, PoolUnmeasured, ModeLowered}

func (m *Monitor) lacksData() bool {
	return time.Since(m.openedAt) < startupChecks*m.opts.Interval || m.opts.LacksData()
}

// listUnobservable returns a finding for each local problem whose end this host could not observe now.
func (m *Monitor) listUnobservable() (found []Problem) {
	for _, p := range m.local.listBegun() {
		if slices.Contains(measuredCodes, p.Code) && m.opts.LacksData() {
			p.IsUnknown = true
			found = append(found, p)
		}
	}
	return found
}
