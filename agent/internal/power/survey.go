package power

import (
	"context"

	"headroom/agent/internal/capacity/survey"
	"headroom/agent/orders"
	"headroom/planner/room"
)

// clusterSurvey is what the awake hosts report.
type clusterSurvey struct {
	survey.Reports
	// Cluster asks the hosts until the context of the survey ends.
	Cluster *room.Cluster
}

// surveyCluster asks all hosts. With asSleepingHost this one counts as one that may sleep, whatever its mode.
func (s *Service) surveyCluster(ctx context.Context, asSleepingHost bool) (clusterSurvey, error) {
	reports, err := s.opts.Surveyor.Gather(ctx, s.opts.Hosts.ListPeers(), room.Query{Profiles: true, Devices: true})
	if err != nil {
		return clusterSurvey{}, err
	}
	var source survey.Source
	for _, report := range reports.Received {
		if asSleepingHost && report.ID == s.opts.ID && report.Power != nil {
			report.Power.MaySleep = true
			source = s.opts.Drainer.NewSource(orders.Drain{ForSleep: true})
		}
	}
	return clusterSurvey{Reports: reports, Cluster: s.opts.Surveyor.NewComparer(&reports, source).NewCluster(ctx)}, nil
}
