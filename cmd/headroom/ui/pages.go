package ui

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// chooseSpan returns the span that the address names. Without one it is a day if the next
// day is forecast.
func chooseSpan(r *http.Request, hasDay bool) span {
	switch r.URL.Query().Get("span") {
	case spanDay.Name:
		return spanDay
	case spanMinutes.Name:
		return spanMinutes
	}
	if hasDay {
		return spanDay
	}
	return spanMinutes
}

// clusterBody is the first page.
type clusterBody struct {
	Headline headline
	Span     span
	Spans    []span
	Charts   []clusterChart
	Folded   []outlook
	Moves    []move
	Pause    string // empty: migrations are not paused
	NoDay    bool   // the next day is to be shown, and no host has forecast it yet
	Orders   []link
}

func (s *Server) showCluster(r *http.Request) (page, error) {
	c, chosen, err := s.clusterFor(r)
	if err != nil {
		return page{}, err
	}
	return page{name: "cluster", Title: "Cluster", Frame: s.newFrame(c, "cluster"), Body: newClusterBody(c, chosen, s.opts.ReadOnly, time.Now())}, nil
}

func newClusterBody(c *api.Cluster, chosen span, readOnly bool, now time.Time) clusterBody {
	all := newOutlooks(c, now)
	shown, folded := chooseHosts(all)
	body := clusterBody{Headline: newHeadline(c, all, now), Span: chosen, Spans: []span{spanMinutes, spanDay}, Folded: folded,
		Moves: listMoves(c, now, 8), Pause: describePause(c.Pause, now)}
	body.NoDay = chosen.Day && !foreseesDay(c)
	for _, l := range []layout{wide, narrow} {
		body.Charts = append(body.Charts, newClusterChart(l, shown, chosen, now))
	}
	switch {
	case readOnly:
		body.Headline.Links = slices.DeleteFunc(body.Headline.Links, func(l link) bool { return strings.HasPrefix(l.To, "/do/") })
	case c.Pause.Paused:
		body.Orders = []link{{"Resume migrations…", orderLink("resume", "", "")}}
	default:
		body.Orders = []link{{"Pause all migrations…", orderLink("pause", "", "")}}
	}
	return body
}

// clusterFor asks the agent for the cluster with as much of the past as the page shows.
func (s *Server) clusterFor(r *http.Request) (*api.Cluster, span, error) {
	chosen := chooseSpan(r, false)
	c, err := s.clusters.get(r.Context(), chosen.Back)
	if err != nil {
		return nil, chosen, err
	}
	if better := chooseSpan(r, foreseesDay(c)); better != chosen {
		chosen = better
		c, err = s.clusters.get(r.Context(), chosen.Back)
	}
	if err == nil && !chosen.Day {
		for _, h := range c.Hosts {
			if h.Overview != nil {
				chosen = chosen.upTo(h.Overview.Soon)
			}
		}
	}
	return c, chosen, err
}

// foreseesDay reports whether any host has a forecast of its next day.
func foreseesDay(c *api.Cluster) bool {
	return slices.ContainsFunc(c.Hosts, func(h api.ClusterHost) bool { return h.Overview != nil && len(h.Overview.Day.Cores) > 0 })
}

func describePause(p api.Pause, now time.Time) string {
	if !p.Paused {
		return ""
	}
	text := "Migrations are paused"
	if p.Until != nil {
		text += " until " + words.Clock(*p.Until, now)
	}
	if p.Reason != "" {
		text += ": " + p.Reason
	}
	return text + "."
}

// move is a migration that is planned, runs or has ended, as a line of a table.
type move struct {
	At                time.Time
	VM, From, To, Why string
	Link              string // to the decision; may be empty
	Effect            verdict
	Migration         *api.Migration // nil: it is only planned
}

// listMoves lists the moves of all hosts, the latest first.
func listMoves(c *api.Cluster, now time.Time, most int) []move {
	var out []move
	for _, h := range c.Hosts {
		if h.Overview == nil {
			continue
		}
		for _, m := range h.Overview.Planned {
			out = append(out, move{At: m.StartAt, VM: m.VMName, From: h.Name, To: m.To, Effect: verdict{"plain", "planned", ""},
				Why: willBeShort(h.Name, m.Resource, m.ContentionAt, now)})
		}
		for i := range h.Overview.Migrations {
			m := &h.Overview.Migrations[i]
			line := move{At: m.Started, VM: m.VMName, From: m.From, To: m.To, Why: m.Why, Effect: describeEffect(*m), Migration: m}
			switch {
			case m.Cause == "operator":
				line.Why = "an operator asked for it"
			case m.Cause == "other":
				line.Why = "the manager or one of its users moved it"
			case m.ContentionAt != nil && !m.ContentionAt.After(m.Started):
				line.Why = m.From + " was short of " + resourceWord(m.Resource)
			case m.ContentionAt != nil:
				line.Why = m.From + " would have run short of " + resourceWord(m.Resource) + " at " + words.Clock(*m.ContentionAt, now)
			case strings.HasPrefix(m.Why, "moving "): // only numbers, which the page of the decision explains
				line.Why = m.From + " was at risk of running short"
			}
			if m.DecisionID != "" && m.Why != "" {
				line.Link = decisionLink(h.Name, m.DecisionID)
			}
			out = append(out, line)
		}
	}
	slices.SortStableFunc(out, func(a, b move) int { return b.At.Compare(a.At) })
	return out[:min(most, len(out))]
}

// migrationsBody is the page of all migrations.
type migrationsBody struct {
	Moves  []move
	Charts []clusterChart
}

func (s *Server) showMigrations(r *http.Request) (page, error) {
	c, _, err := s.clusterFor(r)
	if err != nil {
		return page{}, err
	}
	now := time.Now()
	body := migrationsBody{Moves: listMoves(c, now, 200)}
	if len(body.Moves) > 0 {
		latest := body.Moves[:min(12, len(body.Moves))]
		back := max(10*time.Minute, now.Sub(latest[len(latest)-1].At)*21/20)
		ahead := max(back/20, latest[0].At.Sub(now)*21/20)
		for _, l := range []layout{wideLanes, narrowLanes} {
			body.Charts = append(body.Charts, newClusterChart(l, hostsOf(latest, newOutlooks(c, now)), span{Back: back, Ahead: ahead}, now))
		}
	}
	return page{name: "migrations", Title: "Migrations", Frame: s.newFrame(c, "migrations"), Body: body}, nil
}

// hostsOf returns the hosts that took part in moves.
func hostsOf(moves []move, hosts []outlook) []outlook {
	return slices.DeleteFunc(hosts, func(h outlook) bool {
		return !slices.ContainsFunc(moves, func(m move) bool { return m.From == h.Name || m.To == h.Name })
	})
}

// vmLine is a VM in a list.
type vmLine struct {
	api.OverviewVM
	Host, Link string
	Share      float64 // of its virtual CPUs that it needs, in percent
}

func newVMLine(host string, vm api.OverviewVM) vmLine {
	v := vmLine{OverviewVM: vm, Host: host, Link: vmLink(host, vm.Name)}
	if vm.DemandCores != nil && vm.VCPUs > 0 {
		v.Share = tenth(min(100, 100**vm.DemandCores/float64(vm.VCPUs)))
	}
	return v
}

// vmsBody is the page of all VMs.
type vmsBody struct {
	Search string
	VMs    []vmLine
	Found  int
}

const mostVMs = 200 // on one page

func (s *Server) showVMs(r *http.Request) (page, error) {
	c, err := s.clusters.get(r.Context(), 0)
	if err != nil {
		return page{}, err
	}
	body := vmsBody{Search: r.URL.Query().Get("search")}
	for _, h := range c.Hosts {
		if h.Overview == nil {
			continue
		}
		for _, vm := range h.Overview.VMs {
			if strings.Contains(vm.Name, body.Search) || strings.Contains(h.Name, body.Search) || vm.ID == body.Search {
				body.VMs = append(body.VMs, newVMLine(h.Name, vm))
			}
		}
	}
	slices.SortStableFunc(body.VMs, func(a, b vmLine) int { return cmp.Compare(b.Share, a.Share) })
	body.Found = len(body.VMs)
	body.VMs = body.VMs[:min(mostVMs, body.Found)]
	return page{name: "vms", Title: "VMs", Frame: s.newFrame(c, "vms"), Body: body}, nil
}

// hostBody is the page of one host.
type hostBody struct {
	Host   outlook
	Charts []clusterChart
	VMs    []vmLine
	Moves  []move
	Notes  []string
	Orders []link
	Span   span
	Spans  []span
}

func (s *Server) showHost(r *http.Request) (page, error) {
	c, chosen, err := s.clusterFor(r)
	if err != nil {
		return page{}, err
	}
	now, name := time.Now(), r.PathValue("host")
	all := newOutlooks(c, now)
	i := slices.IndexFunc(all, func(h outlook) bool { return h.Name == name || h.ID == name })
	if i < 0 {
		return page{}, errors.Join(api.ErrNotFound, errors.New("there is no host "+name))
	}
	body := hostBody{Host: all[i], Span: chosen, Spans: []span{spanMinutes, spanDay}}
	for _, l := range []layout{wide, narrow} {
		body.Charts = append(body.Charts, newClusterChart(l, all[i:i+1], chosen, now))
	}
	if v := all[i].Overview; v != nil {
		for _, vm := range v.VMs {
			line := newVMLine(all[i].Name, vm)
			line.Host = "" // all are here
			body.VMs = append(body.VMs, line)
		}
		body.Notes = v.NotReady
		switch {
		case !all[i].Self || s.opts.ReadOnly:
		case v.Draining:
			body.Orders = []link{{"Take VMs again…", orderLink("undrain", "", "")}}
		default:
			body.Orders = []link{{"Move all VMs away…", orderLink("drain", "", "")}}
		}
	}
	for _, m := range listMoves(c, now, 1000) {
		if (m.From == all[i].Name || m.To == all[i].Name) && len(body.Moves) < 10 {
			body.Moves = append(body.Moves, m)
		}
	}
	return page{name: "host", Title: all[i].Name, Frame: s.newFrame(c, ""), Body: body}, nil
}

// clientOf returns a client of a host, which asks through this host's agent if it is
// another one.
func (s *Server) clientOf(ctx context.Context, host string) (client *api.Client, frame frame, self bool, err error) {
	c, err := s.clusters.get(ctx, 0)
	if err != nil {
		return nil, frame, false, err
	}
	frame = s.newFrame(c, "")
	if host == c.AskedBy {
		return s.opts.Client, frame, true, nil
	}
	return s.opts.Client.On(host), frame, false, nil
}
