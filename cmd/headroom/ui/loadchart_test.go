package ui

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
)

// newDayChart returns a day of CPU demand at 10 of 32 cores, and a forecast of the same.
func newDayChart(now time.Time) (*api.Loads, *api.LoadCurve) {
	step, count := api.SpanDay.Steps()
	steady := func(steps int) api.Values { return slices.Repeat(api.Values{10}, steps) }
	curve := &api.LoadCurve{
		Resource:    api.ResourceCPU,
		Limit:       32,
		Present:     new(10.0),
		Past:        steady(count + 1),
		Expected:    steady(count + 1),
		High:        steady(count + 1),
		Yesterday:   steady(2*count + 1),
		RepeatsFrom: now.Add(units.Day),
	}

	return &api.Loads{At: now, From: now.Truncate(step).Add(-units.Day), StepS: step.Seconds()}, curve
}

func TestReadingsHaveTheirDateTheirStepAndYesterday(t *testing.T) {
	loads, curve := newDayChart(time.Date(2026, 3, 4, 13, 5, 0, 0, time.Local))
	curve.Past[1], curve.Past[96], curve.High[4], curve.Yesterday[100] = math.NaN(), 15, 70, 40
	chart := drawLoad(loads, &api.Load{Name: "hv1"}, curve, nil)

	const calm = "24 hours earlier 10 cores (31 %)"
	readings := strings.Split(chart.Values, "\n")
	for step, want := range map[int]string{
		0:   "Tue 3 Mar 13:00: 10 cores (31 %), busiest 5 minutes of 15 minutes; " + calm,
		1:   "Tue 3 Mar 13:15: no data; " + calm,
		96:  "Wed 4 Mar 13:00: forecast 10 cores (31 %); so far 15 cores (47 %), busiest 5 minutes of 15 minutes; " + calm,
		100: "Wed 4 Mar 14:00: forecast 10 cores (31 %), up to 70 cores; 24 hours earlier 40 cores (125 %)",
	} {
		if readings[step] != want {
			t.Errorf("got  %s\nwant %s", readings[step], want)
		}
	}

	if top := chart.Levels[0].Label; top != "80 cores" || chart.Yesterday == "" {
		t.Errorf("a band up to 70 cores has a scale up to %s, and yesterday the path %q", top, chart.Yesterday)
	}
}

func TestNarrowChartOfADayKeepsItsDates(t *testing.T) {
	for hour := range 24 {
		loads, curve := newDayChart(time.Date(2026, 2, 4, hour, 5, 0, 0, time.Local))
		ticks := drawLoad(loads, &api.Load{}, curve, nil).Ticks

		hidden := slices.DeleteFunc(slices.Clone(ticks), func(mark tick) bool { return !mark.IsMinor })
		hidesDate := slices.ContainsFunc(hidden, func(mark tick) bool { return strings.HasPrefix(mark.Label, "Feb") })
		if hidesDate || len(ticks)-len(hidden) > 4 {
			t.Errorf("at %d:05: %+v", hour, ticks)
		}
	}
}

func TestGuestPageOpensOnItsLeakAndHasOnePresent(t *testing.T) {
	vm := &api.VM{ID: "wiki", RSSMiB: new(6144.0)}
	sizes := startAnswer(func(context.Context) (api.SizeFindings, error) {
		return api.SizeFindings{Growing: []api.GrowingVM{{VM: vm.ID}}}, nil
	})
	findings, _ := awaitSizes(t.Context(), sizes)

	earlier := []api.ClusterIncident{{Resource: api.ResourceCPU}}
	opening := new(Server).chooseGuestFocus(&api.Cluster{}, vm, earlier, findings[vm.ID])
	evidence := sizeEvidenceLink(vm.ID, findings[vm.ID][0])
	if opening != (focus{api.ResourceMemory, api.SpanWeek}) || evidence != "/history/vms/wiki?last=30d#memory" {
		t.Errorf("it opens on %v, and links to %s", opening, evidence)
	}

	cached := []api.LoadCurve{{Resource: api.ResourceMemory, Present: new(1024.0)}}
	asked := startAnswer(func(context.Context) (api.Loads, error) {
		return api.Loads{Items: []api.Load{{Curves: cached}}}, nil
	})

	loads, err := alignWithGuest(t.Context(), asked, vm).await(t.Context())
	if err != nil || *loads.Items[0].Curves[0].Present != 6144 || *cached[0].Present != 1024 {
		t.Errorf("%+v, %v", loads, err)
	}
}

func TestEvidenceHasTheIncidentsOneLengthAndTheGuestsOwnLoss(t *testing.T) {
	at := func(minute time.Duration) time.Time {
		return time.Date(2026, 3, 4, 13, 0, 0, 0, time.Local).Add(minute * time.Minute)
	}
	incident := api.ClusterIncident{
		From: at(50), To: at(85), Hosts: []string{"hv1"}, Resource: api.ResourceCPU, WorstShare: 0.23, GuestCount: 2,
		Guests: []api.SlowedGuest{{VM: "1", Name: "web1", WorstShare: 0.23}, {VM: "2", Name: "db1", WorstShare: 0.11}},
	}
	finding := api.Incident{From: at(53), To: at(83), Host: "hv1", Resource: api.ResourceCPU}
	d := api.Diagnosis{VM: "2", Name: "db1", From: at(40), To: at(95), Incidents: []api.Incident{finding}}

	charts := newTimeAxis(at(0), at(100), 7)
	charts.Charts = []timelineChart{{ID: "cpu"}, {ID: "memory"}, {ID: lossChartID}}
	v := newDiagnosisView(&d, []api.ClusterIncident{incident}, &charts)

	const want = "db1 lost up to 11 % of its time to CPU contention, which slowed 2 guests on hv1 for 35 minutes."
	if v.Incidents[0].Text != want || len(v.Incidents[0].Guests.Rows) != 2 {
		t.Errorf("%+v", v.Incidents)
	}

	if !strings.HasPrefix(v.Findings[1], "During the incident") || charts.Selected.Width != 35 {
		t.Errorf("%q, above %+v", v.Findings, charts.Selected)
	}

	if len(v.Charts.Charts) != 2 || v.Charts.Charts[0].ID != lossChartID || len(charts.Charts) != 1 {
		t.Errorf("%+v, and then %+v", v.Charts.Charts, charts.Charts)
	}
}

func TestChartExplainsARepeatedWeekThatDiffersFromThePast(t *testing.T) {
	step, count := api.SpanWeek.Steps()
	now := time.Date(2026, 3, 4, 13, 0, 0, 0, time.UTC)
	loads := &api.Loads{At: now, From: now.Add(-7 * units.Day), StepS: step.Seconds()}

	for repeated, wantsNote := range map[float64]bool{1.5: false, 9: true} {
		curve := &api.LoadCurve{Resource: api.ResourceCPU, Limit: 10, Present: new(1.0), RepeatsFrom: now}
		curve.Past = slices.Repeat(api.Values{1}, count+1)
		curve.Expected = slices.Repeat(api.Values{repeated}, count+1)

		notes := drawLoad(loads, &api.Load{}, curve, nil).Notes
		if strings.Contains(strings.Join(notes, " "), "wherever they ran") != wantsNote {
			t.Errorf("with %g cores after 1: %q", repeated, notes)
		}
	}
}
