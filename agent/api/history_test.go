package api

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"
)

func (f *fakeSource) VMTimeline(_ context.Context, name string, p Period) (Timeline, error) {
	if name == "nosuch" {
		return Timeline{}, ErrNotFound
	}
	values := Values{0.25, math.NaN(), 12345678}
	return Timeline{Name: name, From: p.From, To: p.To, StepS: p.Step.Seconds(), Series: []Series{{MetricCPU, values, values}},
		Segments: []Segment{{}}, Migrations: []PastMigration{{}}, Missing: []SilentHost{}}, nil
}

func (f *fakeSource) HostTimeline(ctx context.Context, name string, p Period) (Timeline, error) {
	return f.VMTimeline(ctx, name, p)
}

func (f *fakeSource) Consumers(context.Context, Period) Consumers {
	return Consumers{VMs: []Consumer{{Hosts: []string{}}}, Missing: []SilentHost{}}
}

func (f *fakeSource) Diagnose(ctx context.Context, name string, p Period) (Diagnosis, error) {
	_, err := f.VMTimeline(ctx, name, p)
	return Diagnosis{Incidents: []Incident{{Consumers: []Neighbour{{}}}}, Hosts: []DiagnosedHost{}, Missing: []SilentHost{}}, err
}

func TestTimelineKeepsNamesPeriodsAndGaps(t *testing.T) {
	c, _ := startServer(t, &fakeSource{})
	now := time.Now()
	period := Period{From: now.Add(-2 * time.Hour), To: now.Add(-time.Hour), Step: time.Minute}
	got, err := c.VMTimeline(t.Context(), "project/web 1?", period)
	if err != nil || got.Name != "project/web 1?" || !got.From.Equal(period.From) || !got.To.Equal(period.To) || got.StepS != 60 {
		t.Fatalf("%+v, %v", got, err)
	}
	if values := fmt.Sprint(got.Series[0].Mean); values != "[0.25 NaN 1.23457e+07]" {
		t.Error(values)
	}
	for name, wrong := range map[string]Period{
		"reversed": {From: period.To, To: period.From},
		"future":   {From: now.Add(time.Hour), To: now.Add(2 * time.Hour)},
		"too long": {From: now.AddDate(-2, 0, 0), To: now},
	} {
		if _, err := c.Consumers(t.Context(), wrong); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func (f *fakeSource) Incidents(context.Context, string, Period) (IncidentList, error) {
	incident := ClusterIncident{Hosts: []string{"alpha"}, Guests: []SlowedGuest{{}}, Responses: []IncidentResponse{{Action: ResponseAdvised}}}
	return IncidentList{Incidents: []ClusterIncident{incident}, Guests: []SlowedGuest{}, Missing: []SilentHost{}}, nil
}

func (f *fakeSource) Loads(context.Context, LoadQuery) (Loads, error) {
	curve := LoadCurve{Past: Values{1, math.NaN()}, Relief: &PeakChange{Timing: PeakDaily}}
	return Loads{Items: []Load{{Curves: []LoadCurve{curve}, Migrations: []PastMigration{}}}, Missing: []SilentHost{}}, nil
}

func (f *fakeSource) SizeFindings(context.Context, []string) SizeFindings {
	return SizeFindings{Oversized: []OversizedVM{{}}, Growing: []GrowingVM{}, Missing: []SilentHost{}}
}

func (f *fakeSource) FindRuleCommand(name string, _ RuleChange) (RuleCommand, error) {
	_, err := f.VMTimeline(context.Background(), name, Period{})
	return RuleCommand{IsRequired: true, Command: "qm set 100 --delete tags"}, err
}
