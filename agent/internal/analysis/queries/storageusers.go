package queries

import (
	"context"
	"slices"

	"headroom/agent/api"
	"headroom/agent/internal/analysis/diagnosis"
	"headroom/agent/internal/analysis/usage"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/cluster/hosts"
)

// maxStorageIncidents is for how many incidents a request gets the users.
const maxStorageIncidents = 10

var storageUsersMethod = method[storageUsers]{"history-storage", (*Service).answerStorageUsers}

// storageUsers has a list for each incident of the request.
type storageUsers [][]diagnosis.StorageUser

func (s *Service) answerStorageUsers(ctx context.Context, r request) (users storageUsers, err error) {
	if err := checkDiagnosisGrid(r.Grid); err != nil {
		return nil, err
	}
	// The calm just before the period would otherwise fall between it and the baseline.
	from := r.Grid.From.Truncate(usage.CoarseStep).Add(-usage.CoarseStep)
	c, baselines, err := s.readCase(ctx, usage.NewGrid(from, r.Grid.End(), r.Grid.Step))
	if err != nil {
		return nil, err
	}
	for i := range r.Incidents[:min(len(r.Incidents), maxStorageIncidents)] {
		users = append(users, c.ListStorageUsers(&r.Incidents[i]))
	}
	return users, baselines.err
}

// addStorageUsers asks all hosts who has loaded a shared storage while it was slow.
func (s *Service) addStorageUsers(ctx context.Context, d *api.Diagnosis, g usage.Grid) {
	r := request{Grid: g}
	var incidents []*api.Incident
	for i := range d.Incidents {
		if incident := &d.Incidents[i]; incident.Cause == api.IncidentOverload && len(incident.Storages) > 0 {
			incidents = append(incidents, incident)
			r.Incidents = append(r.Incidents, *incident)
		}
	}
	if len(incidents) == 0 {
		return
	}
	reachable := hosts.Filter(s.listHosts(), func(h hosts.Host) bool {
		return !slices.ContainsFunc(d.Missing, func(missing api.SilentHost) bool { return missing.Host == h.Name })
	})
	replies := storageUsersMethod.askHosts(ctx, s, r, reachable...)
	d.Missing = append(d.Missing, replies.ListMissing()...)
	for i, incident := range incidents {
		var users []diagnosis.StorageUser
		for _, reply := range replies {
			if i >= len(reply.Answer) {
				continue
			}
			for _, user := range diagnosis.KeepLargestUsers(reply.Answer[i]) {
				user.Name = hostcall.CleanText(user.Name, hostcall.MaxName)
				user.Host = reply.Host.Name
				users = append(users, user)
			}
		}
		diagnosis.BlameStorageUsers(incident, d.VM, users)
	}
}
