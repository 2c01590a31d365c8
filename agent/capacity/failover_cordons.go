package capacity

import (
	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/planner"
	"headroom/planner/packing"
)

// cordonedHosts count as no capacity, but no purchase is advised while they would do.
type cordonedHosts struct {
	ids   []planner.HostID
	names []string
}

func (s *FailoverChecker) findCordoned(reports []*packing.HostReport) (cordoned cordonedHosts) {
	hosts := s.opts.Hosts.List()

	for _, report := range reports {
		if h, _ := cluster.Find(hosts, string(report.ID)); h.Admission == api.AdmissionCordoned {
			cordoned.ids = append(cordoned.ids, report.ID)
			cordoned.names = append(cordoned.names, report.Name)
		}
	}

	return cordoned
}

// findUncordon returns the cordoned hosts if N+1 holds with them, at least after some migrations; nil: it does not.
func (s *remedySearch) findUncordon() *api.FailoverRemedy {
	if len(s.cordoned.ids) == 0 {
		return nil
	}

	remedy := &api.FailoverRemedy{Uncordons: s.cordoned.names}

	opened := s.present.WithHostsOpen(s.cordoned.ids).Apply(s.scenario)
	if opened.ToleratesOnceSettled(s.present, s.isLate) {
		return remedy
	}

	_, repair := opened.RepairFailover(packing.RepairLimits{IsLate: s.isLate})
	if len(repair) == 0 {
		return nil
	}

	remedy.Migrations = s.describeRepair(repair)

	return remedy
}

// withoutCordons returns the forecast in which the cordoned hosts take VMs.
func (f *forecast) withoutCordons() *forecast {
	if len(f.Cordoned.ids) == 0 {
		return f
	}

	opened := *f
	opened.Cluster.Cluster = f.Cluster.WithHostsOpen(f.Cordoned.ids)
	opened.AddHosts = func(model *packing.HostReport, count int) packing.Changed {
		extended := f.AddHosts(model, count)
		extended.Cluster = extended.WithHostsOpen(f.Cordoned.ids)

		return extended
	}

	return &opened
}
