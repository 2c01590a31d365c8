package analysis

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
)

const (
	// kindDiagnosis is that of the records with an incidentDiagnosis.
	kindDiagnosis = "diagnosis"
	// One request begins diagnoses for diagnosisTime, and at most maxNewDiagnoses. The next request continues with the rest.
	diagnosisTime   = time.Second
	maxNewDiagnoses = 40
	// firstDiagnoses after its start, an agent knows its host's resources.
	firstDiagnoses = 5 * time.Minute
	// maxCachedDiagnoses take about 4 MiB.
	maxCachedDiagnoses = 2000
	// A diagnosis covers calmLead before an incident, and at most its first examinedTime.
	calmLead     = 30 * time.Minute
	examinedTime = 6 * time.Hour
)

// diagnosisCache keeps the diagnoses of incidents, each of which reads a week of up to 20 guests. It stores those of
// incidents that have ended.
type diagnosisCache struct {
	mu    sync.Mutex // held during diagnoses, so that each is made once
	known map[diagnosisKey]incidentDiagnosis
}

type diagnosisKey struct {
	vm       string
	resource api.Resource
	from, to int64
	guests   int // grows if a slowed guest becomes known later
	// isFinal is true once the incident has ended, and its history has settled.
	isFinal bool
}

func (k diagnosisKey) formatID() string {
	return fmt.Sprintf("%s/%s/%d/%d/%d", k.vm, k.resource, k.from, k.to, k.guests)
}

// incidentDiagnosis is a diagnosis with the revisions of the baselines that it has used. Its JSON form is stored.
type incidentDiagnosis struct {
	Diagnosis *api.Incident               `json:"diagnosis"`
	Revisions map[string]history.Revision `json:"revisions"`
}

// isCurrent is false after an import into a baseline. A guest whose history was deleted remains the cause.
func (d incidentDiagnosis) isCurrent(store Store) bool {
	for id, revision := range d.Revisions {
		if present := store.FindSettled(id).Revision; present != revision && present != 0 {
			return false
		}
	}
	return d.Diagnosis != nil
}

// prepareDiagnoses stores those of the last week, so that no report or page waits for them. A request reports the errors.
func (s *Service) prepareDiagnoses(ctx context.Context) {
	now := time.Now()
	_, _ = incidentsMethod.answerLocally(ctx, s, request{Grid: newTimeGrid(now.Add(-api.IncidentAge), now, coarseStep)})
}

// addDiagnoses sets those that are known, and as many more as its limits allow. The list has the worst incident first.
func (c *diagnosisCache) addDiagnoses(ctx context.Context, s *Service, list []api.ClusterIncident) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil || len(c.known) > maxCachedDiagnoses {
		c.known = map[diagnosisKey]incidentDiagnosis{}
	}

	settled := s.opts.Store.FindSettled(history.HostKey).Until
	knowsCapacity := s.opts.View().Resources.Processor.Cores > 0 // not just after a start
	began, made := time.Now(), 0
	for i := range list {
		incident := &list[i]
		g := newTimeGrid(incident.From.Add(-calmLead), incident.From.Add(min(incident.To.Sub(incident.From), examinedTime)), coarseStep)
		isFinal := knowsCapacity && !incident.To.After(settled)
		key := diagnosisKey{incident.Guests[0].VM, incident.Resource, g.From.Unix(), g.End().Unix(), incident.GuestCount, isFinal}

		found := c.findDiagnosis(s.opts.Store, key)
		hasTime := s.opts.Recorded != nil || time.Since(began) < diagnosisTime // no caller of an assessment has a deadline
		if !found.isCurrent(s.opts.Store) && hasTime && made < maxNewDiagnoses {
			var err error
			found, err = s.diagnoseIncident(ctx, incident, g)
			if err != nil {
				return err
			}

			c.saveDiagnosis(s.opts.Store, key, found)
			made++
		}
		incident.Diagnosis = found.Diagnosis
	}
	return nil
}

// findDiagnosis returns an empty one if none is cached or stored.
func (c *diagnosisCache) findDiagnosis(store Store, key diagnosisKey) incidentDiagnosis {
	found, isCached := c.known[key]
	if isCached || !key.isFinal {
		return found
	}

	record, _, err := store.Record(kindDiagnosis, key.formatID())
	if err != nil || json.Unmarshal(record.Value, &found) != nil {
		return incidentDiagnosis{}
	}
	c.known[key] = found
	return found
}

func (c *diagnosisCache) saveDiagnosis(store Store, key diagnosisKey, found incidentDiagnosis) {
	c.known[key] = found
	if value, err := json.Marshal(found); err == nil && key.isFinal {
		_ = store.PutRecord(kindDiagnosis, time.Unix(key.to, 0), key.formatID(), value) // the history reports its own failures
	}
}

// diagnoseIncident returns what `explain` finds for the guest that has lost most.
func (s *Service) diagnoseIncident(ctx context.Context, incident *api.ClusterIncident, g timeGrid) (incidentDiagnosis, error) {
	c, baselines, err := s.readCase(ctx, g)
	if err != nil {
		return incidentDiagnosis{}, err
	}
	c.Copies, err = s.listCopies(ctx, g)
	if err != nil {
		return incidentDiagnosis{}, err
	}

	best := &api.Incident{Cause: api.IncidentUnexplained, Resource: incident.Resource, From: incident.From, To: incident.To, Consumers: []api.Neighbour{}}
	if s.opts.Recorded != nil { // its pressure counts only on a full host
		best.Cause = api.IncidentOverload
	}

	victim := slices.IndexFunc(c.Guests, func(guest diagnosedGuest) bool { return guest.Entry.ID == incident.Guests[0].VM })
	if victim < 0 {
		return incidentDiagnosis{Diagnosis: best}, nil
	}

	c.Victim = c.Guests[victim]
	for _, found := range c.FindIncidents() {
		isSame := found.Resource == incident.Resource && found.Cause != api.IncidentOwnLimit && found.To.After(incident.From)
		if isSame && found.AffectedS > best.AffectedS {
			best = &found
		}
	}
	return incidentDiagnosis{Diagnosis: best, Revisions: baselines.revisions}, baselines.err
}
