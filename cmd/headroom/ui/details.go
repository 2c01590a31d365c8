package ui

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/actions"
	"headroom/cmd/headroom/internal/text/clustertext"
	"headroom/cmd/headroom/internal/text/display"
	"headroom/internal/measure"
	"headroom/internal/ruletext"
)

// vmBody is the page of one VM.
type vmBody struct {
	Host, HostLink string
	VM             api.VM
	Chart          []vmChart
	Quality        string // how good its forecasts are
	Why            *api.Explanation
	Rules          []ruleLine
	Migrations     []migrationLine
	Actions        []action
	Span           span
	Spans          []span
}

// ruleLine is a rule with its buttons.
type ruleLine struct {
	*api.CheckedRule
	Actions []action
}

// vmChart is the demand of a VM and its forecast, below the line of its virtual CPUs.
type vmChart struct {
	curves
	Narrow        bool
	Width, Height float64
	NowX          float64
	Ticks         []tick
	Capacity      string
	About         string
	Unserved      string // the path of the demand that was not served
}

func (s *Server) showVM(r *http.Request) (page, error) {
	host, vm, err := s.locateVM(r.Context(), r.PathValue("host"), r.PathValue("vm"))
	if err != nil {
		return page{}, err
	}
	client, frame, err := s.clientOf(r.Context(), host)
	if err != nil {
		return page{}, err
	}
	name := vm.Name
	f, err := client.Forecast(r.Context(), name)
	if err != nil {
		return page{}, err
	}
	chosen := chooseSpan(r, f.Far != nil && f.Far.CPU.Ready)
	step := chosen.Back / 120
	if chosen.Day {
		step = api.ImportStep // imports and the history from earlier hosts exist only at this resolution
	}
	history, err := client.History(r.Context(), name, chosen.Back, step)
	if err != nil {
		return page{}, err
	}
	body := vmBody{Host: host, HostLink: hostLink(host), VM: vm, Quality: describeQuality(f.CPU), Span: chosen, Spans: []span{spanMinutes, spanDay}}
	now := time.Now()
	next := curveOf(f.CPU, now)
	if !chosen.Day {
		chosen = chosen.upTo(next)
	} else {
		next = api.Curve{}
		if f.Far != nil {
			next = curveOf(f.Far.CPU, f.Far.From)
		}
	}
	body.Chart = []vmChart{newVMChart(false, vm, history, next, chosen, now), newVMChart(true, vm, history, next, chosen, now)}
	if e, err := client.Explain(r.Context(), name); err == nil { // before the first planning round there is none
		body.Why = &e
	}
	rules, _ := s.opts.Client.CheckRules(r.Context(), host) // an older agent cannot tell
	reach, target := s.newReach(frame.Cluster), actions.Arguments{Host: host, What: name}
	body.Rules = listRules(rules.Rules, vm.ID, reach, target)
	for _, m := range listMigrationLines(frame.Cluster, reach, now, math.MaxInt) {
		if m.Migration != nil && m.Migration.VM == vm.ID {
			body.Migrations = append(body.Migrations, m)
		}
	}
	if !vm.IsContainer { // that action is a live migration
		body.Actions = offerAction(reach, "Move it…", actions.Migrate, target)
	}
	body.Actions = slices.Concat(body.Actions,
		offerAction(reach, "Add a rule…", actions.AddRule, target), offerAction(reach, "Reserve cores…", actions.Reserve, target))
	return page{name: "vm", Title: name, Frame: frame, Body: body}, nil
}

// listRules returns the rules of the VM with a UUID.
func listRules(all []api.CheckedRule, vm string, reach actions.Reach, target actions.Arguments) (out []ruleLine) {
	for _, r := range ruletext.JoinAlternatives(all) {
		if r.VM != vm {
			continue
		}

		line := ruleLine{CheckedRule: &r.CheckedRule}
		for _, part := range r.Parts {
			label := "Remove…"
			if len(r.Parts) > 1 {
				label = "Remove " + part.Value + "…"
			}
			target.Rule = part
			line.Actions = append(line.Actions, offerAction(reach, label, actions.RemoveRule, target)...)
		}
		out = append(out, line)
	}
	return out
}

// curveOf returns the median and P90 of a forecast.
func curveOf(f api.Forecast, from time.Time) api.Curve {
	c := api.Curve{From: from, StepS: f.StepS}
	median, high := slices.Index(f.Levels, 0.5), slices.Index(f.Levels, 0.9)
	if !f.Ready || median < 0 || high < 0 {
		return c
	}
	for _, q := range f.Steps {
		if len(q) == len(f.Levels) {
			c.Cores, c.P90 = append(c.Cores, &q[median]), append(c.P90, &q[high])
		}
	}
	return c
}

func newVMChart(isNarrow bool, vm api.VM, h api.History, next api.Curve, s span, now time.Time) vmChart {
	c := vmChart{Narrow: isNarrow, Width: 1160, Height: 250, Capacity: display.Count(vm.VCPUs, "virtual CPU")}
	p := plot{From: now.Add(-s.Back), To: now.Add(s.Ahead), Left: 28, Right: 1160, Top: 26, Bottom: 246}
	ticks := 12
	if isNarrow {
		c.Width, p.Right, ticks = 380, 380, 4
	}
	demand, served := historyOf(h)
	c.curves = newCurves(p, demand, next, math.Max(1, float64(vm.VCPUs)), now)
	c.Unserved = c.band(c.runs(served, served.Cores), c.runs(demand, demand.Cores))
	c.NowX, c.Ticks = p.x(now), p.ticks(ticks)
	c.About = fmt.Sprintf("Demand of %s, and its forecast", vm.Name)
	return c
}

// historyOf returns the demand of the history, and the part that was served, as curves with gaps.
func historyOf(h api.History) (demand, served api.Curve) {
	if len(h.Points) == 0 || h.StepS <= 0 {
		return demand, served
	}
	from := h.Points[0].At
	demand, served = api.Curve{From: from, StepS: h.StepS}, api.Curve{From: from, StepS: h.StepS}
	for i := range h.Points {
		p := &h.Points[i]
		at := int(math.Round(p.At.Sub(from).Seconds() / h.StepS))
		for len(demand.Cores) < min(at, 10_000) {
			demand.Cores, served.Cores = append(demand.Cores, nil), append(served.Cores, nil)
		}
		got := p.Cores - p.Waited
		demand.Cores, served.Cores = append(demand.Cores, &p.Cores), append(served.Cores, &got)
	}
	return demand, served
}

// describeQuality says how good the forecasts of a VM were.
func describeQuality(f api.Forecast) string {
	if !f.Ready {
		return "There is no forecast yet: " + f.Why + "."
	}
	var parts []string
	if f.Coverage != nil {
		parts = append(parts, fmt.Sprintf("The demand stayed below the forecast's 95th percentile in %s of the cases.", measure.Percent(*f.Coverage)))
	}
	if f.Skill != nil {
		switch {
		case *f.Skill > 0.02:
			parts = append(parts, fmt.Sprintf("The forecast error is %s smaller than with the assumption of constant demand.", measure.Percent(*f.Skill)))
		default:
			parts = append(parts, "The forecasts are about as accurate as the assumption of constant demand.")
		}
	}
	return strings.Join(parts, " ")
}

// decisionBody is the page of one decision.
type decisionBody struct {
	Host, HostLink string
	api.Explanation
	Title      string
	Terms      []termBar // of the chosen move's cost
	Others     []api.Considered
	Actions    []action
	Gain, Cost float64
}

// termBar is a term of the cost as a bar.
type termBar struct {
	api.CostTerm
	Width float64 // in percent of the greatest
}

func (s *Server) showDecision(r *http.Request) (page, error) {
	host := r.PathValue("host")
	client, frame, err := s.clientOf(r.Context(), host)
	if err != nil {
		return page{}, err
	}
	e, err := client.Explain(r.Context(), r.PathValue("id"))
	if err != nil {
		return page{}, err
	}
	d := &e.Decision
	body := decisionBody{Host: host, HostLink: hostLink(host), Explanation: e, Title: clustertext.TitleOf(d)}
	for _, c := range d.Considered {
		if c.Chosen && c.Host != "" {
			body.Terms = newTermBars(c.Terms)
			continue
		}
		if !c.Chosen {
			body.Others = append(body.Others, c)
		}
	}
	if d.GainCS != nil && d.CostCS != nil {
		body.Gain, body.Cost = *d.GainCS, *d.CostCS
	}
	reach, target := s.newReach(frame.Cluster), actions.Arguments{Host: host, What: d.ID}
	switch {
	case d.Answer != "":
	case d.ExpiresAt != nil && d.ExpiresAt.After(time.Now()):
		body.Actions = append(offerAction(reach, "Approve…", actions.Approve, target), offerAction(reach, "Reject…", actions.Reject, target)...)
	case d.Action == "plan":
		body.Actions = offerAction(reach, "Cancel the migration…", actions.Reject, target)
	case d.Action == "advise":
		body.Actions = offerAction(reach, "Move "+d.VMName+"…", actions.Approve, target)
	}
	return page{name: "decision", Title: body.Title, Frame: frame, Body: body}, nil
}

func newTermBars(terms []api.CostTerm) []termBar {
	most := 0.0
	for _, t := range terms {
		most = max(most, math.Abs(t.CoreSeconds))
	}
	out := []termBar{}
	for _, t := range terms {
		if most > 0 && t.CoreSeconds != 0 {
			out = append(out, termBar{t, tenth(100 * math.Abs(t.CoreSeconds) / most)})
		}
	}
	slices.SortStableFunc(out, func(a, b termBar) int { return cmp.Compare(b.Width, a.Width) })
	return out
}
