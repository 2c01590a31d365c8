package ui

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

const vmIncidents = 10

// vmBody is the page of one VM.
type vmBody struct {
	Host, HostLink string
	VM             api.VM
	Reference      string
	Incidents      incidentView
	// Holds say why it cannot be migrated.
	Holds []string
	// Findings are about its size, and about the incidents that it caused.
	Findings []link
	// SizeNote says why it has no finding about its size.
	SizeNote   string
	Gaps       []gap
	Rules      []ruleLine
	NewRule    string // the address of the form
	Load       *loadView
	Quality    string // how good its forecasts are
	Why        *api.Explanation
	Migrations []migrationLine
	Actions    []action
}

// DescribeLoss gives each resource its own share of the present loss.
func (b vmBody) DescribeLoss() string { return display.DescribeLoss(b.VM.Loss) }

func (s *Server) showVM(r *http.Request) (page, error) {
	host, vm, err := s.locateVM(r.Context(), r.PathValue("host"), r.PathValue("vm"))
	if err != nil {
		return page{}, err
	}
	client, frame, err := s.clientOf(r.Context(), host)
	if err != nil {
		return page{}, err
	}

	body := vmBody{Host: host, HostLink: hostLink(host), VM: vm}
	for _, listed := range display.ListVMs(frame.Cluster) {
		if listed.ID == vm.ID {
			body.Reference = listed.Reference
		}
	}

	uniqueName := vm.Name
	if len(listNamesakes(frame.Cluster, vm.Name)) > 1 {
		uniqueName = cmp.Or(body.Reference, vm.ID)
	}
	body.NewRule = "/rules?vm=" + url.QueryEscape(uniqueName) + "#new"

	ctx, cancel := limitPatience(r)
	defer cancel()
	s.addHistory(ctx, &body, frame.Cluster, r.URL.Query())
	if s.assessment == nil {
		s.addPlanning(r.Context(), &body, client, frame.Cluster)
	}

	frame.Section = "vms"
	return page{name: "vm", Title: vm.Name, Frame: frame, Body: body}, nil
}

// addHistory adds the incidents, the findings, the rules and the chart.
func (s *Server) addHistory(ctx context.Context, body *vmBody, c *api.Cluster, query url.Values) {
	vm, period := &body.VM, s.chooseIncidentPeriod()
	own, all, sizes, rules := s.askIncidents(vm.ID, period.back), s.askIncidents("", period.back), s.askSizes([]string{vm.ID}), s.askRules()
	body.Incidents = s.awaitIncidents(ctx, own, vm.Name, period, vmIncidents)
	findings, withoutSizes := awaitSizes(ctx, sizes)

	incidents := body.Incidents.list.Incidents
	f := s.chooseGuestFocus(c, vm, incidents, findings[vm.ID]).withQuery(query)
	loads := s.askLoads(api.LoadQuery{Span: f.span, VM: vm.ID}, "#"+body.Host)
	request := loadRequest{focus: f, query: query, answer: alignWithGuest(ctx, loads, vm)}
	body.Load = request.await(ctx, incidents)

	ofCluster, _ := all.await(ctx) // its own list reports the gap
	if caused := countCaused(ofCluster.Incidents)[vm.ID]; caused > 0 {
		text := fmt.Sprintf("%s slowed other guests in %s.", vm.Name, display.Count(caused, "incident"))
		body.Findings = append(body.Findings, link{text, "/incidents"})
	}

	for _, finding := range findings[vm.ID] {
		body.Findings = append(body.Findings, link{finding.Text, sizeEvidenceLink(vm.ID, finding)})
	}
	if found, err := sizes.await(ctx); err == nil && withoutSizes.Text == "" && len(findings[vm.ID]) == 0 {
		body.SizeNote = display.ExplainNoSizeFinding(&found, vm)
	}

	report, errRules := rules.await(ctx)
	body.Rules = listRules(report.Rules, vm.ID, vm.Name, s.newReach(c))
	body.Gaps = []gap{withoutSizes, newGap("The list of rules", errRules)}
	for _, problem := range report.Silent {
		body.Gaps = append(body.Gaps, gap{Text: "Its rules are checked without the VMs of " + problem + "."})
	}
}

// chooseGuestFocus returns the chart of what matters most: a present loss, an incident of the last day,
// a risk of its size, or an older incident.
func (s *Server) chooseGuestFocus(c *api.Cluster, vm *api.VM, incidents []api.ClusterIncident, findings []display.SizeFinding) focus {
	switch {
	case display.IsSlowed(vm.Loss):
		return focus{display.FindScarcest(vm.Loss), s.chooseSpan(c, time.Now())}
	case len(incidents) > 0 && time.Since(incidents[0].From) < units.Day && s.assessment == nil:
		return focus{incidents[0].Resource, s.chooseSpan(c, incidents[0].From)}
	case len(findings) > 0 && findings[0].IsRisk:
		return focus{findings[0].Resource, api.SpanWeek}
	case len(incidents) > 0:
		return focus{incidents[0].Resource, s.chooseSpan(c, incidents[0].From)}
	case len(findings) > 0:
		return focus{findings[0].Resource, api.SpanWeek}
	}
	return focus{api.ResourceCPU, s.chooseSpan(c, time.Time{})}
}

// alignWithGuest awaits a guest's curves, which may be a minute old, and gives them the present of the rest of its page.
func alignWithGuest(ctx context.Context, asked *answer[api.Loads], vm *api.VM) *answer[api.Loads] {
	aligned := &answer[api.Loads]{done: make(chan struct{})}
	defer close(aligned.done)
	aligned.value, aligned.err = asked.await(ctx)

	presents := map[api.Resource]*float64{api.ResourceCPU: vm.DemandCores, api.ResourceMemory: vm.RSSMiB}
	aligned.value.Items = slices.Clone(aligned.value.Items)
	for i := range aligned.value.Items {
		item := &aligned.value.Items[i]
		item.Curves = slices.Clone(item.Curves)
		for r, curve := range item.Curves {
			item.Curves[r].Present = cmp.Or(presents[curve.Resource], curve.Present)
		}
	}
	return aligned
}

// sizeEvidenceLink leads to the history on which a finding rests.
func sizeEvidenceLink(vm string, finding display.SizeFinding) string {
	last := "30d"
	if finding.Days >= api.SettledSizeDays {
		last = "90d"
	}
	return vmHistoryLink(vm) + "?last=" + last + "#" + string(finding.Resource)
}

// countCaused returns in how many incidents each guest slowed others, by its UUID.
func countCaused(incidents []api.ClusterIncident) map[string]int {
	counts := map[string]int{}
	for i := range incidents {
		incident := &incidents[i]
		for _, culprit := range verdict.ListCulprits(incident) {
			if incident.GuestCount > 1 || incident.Guests[0].VM != culprit.VM {
				counts[culprit.VM]++
			}
		}
	}
	return counts
}

// addPlanning adds what only running agents know.
func (s *Server) addPlanning(ctx context.Context, body *vmBody, host *api.Client, c *api.Cluster) {
	vm := &body.VM
	if f, err := host.Forecast(ctx, vm.Name); err == nil { // the page stands without it
		body.Quality = describeQuality(f.CPU)
	}
	if e, err := host.Explain(ctx, vm.Name); err == nil { // before the first planning round there is none
		body.Why = &e
	}

	reach, target := s.newReach(c), actions.Arguments{Host: body.Host, What: vm.Name}
	body.Migrations = slices.DeleteFunc(listMigrationLines(c, reach, time.Now(), math.MaxInt), func(m migrationLine) bool {
		return m.Migration == nil || m.Migration.VM != vm.ID
	})

	body.Holds = display.DescribeHolds(vm)
	if !vm.IsContainer && len(body.Holds) == 0 { // that action is a live migration
		body.Actions = offerAction(reach, "Move it…", display.ActionMigrate, target)
	}
	body.Actions = append(body.Actions, offerAction(reach, "Reserve cores…", display.ActionReserve, target)...)
}

// describeQuality says how good the forecasts of a VM were.
func describeQuality(f api.Forecast) string {
	if !f.Ready {
		return "There is no forecast yet: " + f.Why + "."
	}
	var parts []string
	if f.Coverage != nil {
		parts = append(parts, fmt.Sprintf("The CPU demand stayed below the forecast's 95th percentile, a little above the chart's band, in %s of the cases.",
			units.FormatPercent(*f.Coverage)))
	}
	if f.Skill != nil {
		switch {
		case *f.Skill > 0.02:
			parts = append(parts, fmt.Sprintf("The forecast error is %s smaller than with the assumption of constant demand.", units.FormatPercent(*f.Skill)))
		default:
			parts = append(parts, "The forecasts are about as accurate as the assumption of constant demand.")
		}
	}
	return strings.Join(parts, " ")
}
