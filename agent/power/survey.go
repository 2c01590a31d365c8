package power

import (
	"context"

	"headroom/agent/capacity"
	"headroom/agent/state"
	"headroom/planner/packing"
)

// clusterSurvey is what the awake hosts report.
type clusterSurvey struct {
	capacity.Reports
	// Cluster asks the hosts until the context of the survey ends.
	Cluster *packing.Cluster
}

// surveyCluster asks all hosts. With asSleepingHost this one counts as one that may sleep, whatever its mode.
func (s *Service) surveyCluster(ctx context.Context, asSleepingHost bool) (clusterSurvey, error) {
	reports, err := s.opts.Surveyor.Gather(ctx, s.opts.Hosts.ListPeers(), packing.Query{Profiles: true, Devices: true})
	if err != nil {
		return clusterSurvey{}, err
	}
	var source capacity.Source
	for _, report := range reports.Received {
		if asSleepingHost && report.ID == s.opts.ID && report.Power != nil {
			report.Power.MaySleep = true
			source = s.opts.Drainer.NewSource(state.Drain{ForSleep: true})
		}
	}
	return clusterSurvey{Reports: reports, Cluster: s.opts.Surveyor.NewComparer(&reports, source).NewCluster(ctx).AsExpected()}, nil
}
