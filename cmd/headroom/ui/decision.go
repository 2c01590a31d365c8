package ui

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
)

// decisionBody is the page of one decision.
type decisionBody struct {
	Host, HostLink string
	api.Explanation
	Title      string
	Load       *loadView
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
	body := decisionBody{Host: host, HostLink: hostLink(host), Explanation: e, Title: display.TitleOf(d)}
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
	case d.Answer != "", d.Ended != "":
	case d.ExpiresAt != nil && d.ExpiresAt.After(time.Now()):
		body.Actions = append(offerAction(reach, "Approve…", display.ActionApprove, target), offerAction(reach, "Reject…", display.ActionReject, target)...)
	case d.Action == "plan":
		body.Actions = offerAction(reach, "Cancel the migration…", display.ActionReject, target)
	case d.Action == "advise":
		body.Actions = offerAction(reach, "Move "+d.VMName+"…", display.ActionApprove, target)
	}

	ctx, cancel := limitPatience(r)
	defer cancel()
	body.Load = s.askDecisionCharts(r, frame.Cluster, host, d).await(ctx, nil)
	return page{name: "decision", Title: body.Title, Frame: frame, Body: body}, nil
}

// askDecisionCharts returns the charts of a decision's hosts, with its effect unless the VM has left.
func (s *Server) askDecisionCharts(r *http.Request, c *api.Cluster, host string, d *api.Decision) *loadRequest {
	f := focus{cmp.Or(d.Relieves, api.Resource(d.Resource)), s.chooseSpan(c, time.Time{})}
	if d.ContentionAt != nil {
		f.span = s.chooseSpan(c, *d.ContentionAt)
	}
	if d.Purpose == "balance" || d.Purpose == "memory" {
		f.resource = api.ResourceMemory
	}

	hosts, moves := []string{host}, []plannedMove(nil)
	if slices.ContainsFunc(c.Hosts, func(h api.ClusterHost) bool { return h.Name == d.To }) {
		hosts, moves = append(hosts, d.To), []plannedMove{{api.LoadMove{VM: d.VM, To: d.To}, host}}
	}
	return s.askHostCharts(c, f.withQuery(r.URL.Query()), r.URL.Query(), hosts, moves)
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
