package ui

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
)

func vmHistoryLink(vm string) string { return "/history/vms/" + url.PathEscape(vm) }

func hostHistoryLink(host string) string { return "/history/hosts/" + url.PathEscape(host) }

func diagnosisLink(vm string, from, to time.Time) string {
	return vmHistoryLink(vm) + "/why" + encodePeriod(from, to)
}

// rowLink returns where the first cell of a row leads; empty: nowhere.
func rowLink(row display.Row) string {
	const within = 15 * time.Minute
	switch {
	case row.VM == "":
		return ""
	case row.IsIncident:
		return incidentLink(row.Subject)
	case !row.At.IsZero():
		return diagnosisLink(row.VM, row.At.Add(-within), row.At.Add(within))
	case !row.Period.From.IsZero():
		return vmHistoryLink(row.VM) + encodePeriod(row.Period.From, row.Period.To)
	}
	return vmHistoryLink(row.VM) + "?last=30d"
}

// linkToPeriod lets the rows of tables lead to the period that they are about.
func linkToPeriod(p api.Period, tables ...display.Table) {
	for _, t := range tables {
		for i := range t.Rows {
			t.Rows[i].Period = p
		}
	}
}

// historyBody is the page of a timeline.
type historyBody struct {
	Name   string
	IsHost bool
	// Present is the link to the page of the guest or host.
	Present string
	// Host is where a guest runs now; empty: nowhere.
	Host       string
	Picker     periodPicker
	Diagnosis  *diagnosisView
	Charts     timelineCharts
	Migrations display.Table
	Missing    []string
}

// linkToPresent leaves out the links of a guest that no longer runs.
func (b *historyBody) linkToPresent(c *api.Cluster, t *api.Timeline) {
	if t.IsHost {
		b.Present = hostLink(t.Name)
		return
	}

	for _, vm := range display.ListVMs(c) {
		if vm.ID == t.ID {
			b.Present, b.Host = vmLink(vm.Host, vm.ID), vm.Host
		}
	}
}

// frameTimeline is frameHistory for the page of a timeline.
func (s *Server) frameTimeline(r *http.Request, title string, body historyBody, t *api.Timeline) (page, error) {
	p, err := s.frameHistory(r, page{name: "history", Title: title})
	if err != nil {
		return page{}, err
	}

	body.linkToPresent(p.Frame.Cluster, t)
	p.Body = body

	return p, nil
}

func newHistoryBody(t *api.Timeline, picker periodPicker) historyBody {
	return historyBody{Name: t.Name, IsHost: t.IsHost, Picker: picker, Charts: drawTimeline(t),
		Migrations: display.TabulateMigrations(t.Migrations, display.GapsInVerdict), Missing: display.DescribeMissing(t.Missing)}
}

// frameHistory puts the frame around a page of the section History.
func (s *Server) frameHistory(r *http.Request, p page) (page, error) {
	c, err := s.loadCluster(r.Context())
	p.Frame = s.newFrame(c, "history")
	return p, err
}

func (s *Server) showVMHistory(r *http.Request) (page, error) {
	return s.showTimeline(r, r.PathValue("vm"), s.opts.Client.VMTimeline)
}

func (s *Server) showHostHistory(r *http.Request) (page, error) {
	return s.showTimeline(r, r.PathValue("host"), s.opts.Client.HostTimeline)
}

func (s *Server) showTimeline(r *http.Request, name string, read func(context.Context, string, api.Period) (api.Timeline, error)) (page, error) {
	period, err := readPeriod(r.URL.Query())
	if err != nil {
		return page{}, err
	}
	t, err := read(r.Context(), name, period)
	if err != nil {
		return page{}, err
	}
	body := newHistoryBody(&t, newPeriodPicker(r.URL.EscapedPath(), r.URL.Query(), period))
	return s.frameTimeline(r, "History of "+t.Name, body, &t)
}

// showDiagnosis explains a period, with the charts of the time around it.
func (s *Server) showDiagnosis(r *http.Request) (page, error) {
	period, err := readPeriod(r.URL.Query())
	if err != nil {
		return page{}, err
	}
	d, err := s.opts.Client.Diagnose(r.Context(), r.PathValue("vm"), period)
	if err != nil {
		return page{}, err
	}
	margin := 2 * d.To.Sub(d.From)
	around := api.Period{From: d.From.Add(-margin), To: d.To.Add(margin)}
	t, err := s.opts.Client.VMTimeline(r.Context(), d.VM, around)
	if err != nil {
		return page{}, err
	}
	around.To = t.To
	body := newHistoryBody(&t, newPeriodPicker(vmHistoryLink(d.VM), r.URL.Query(), around))
	incidents, err := s.findIncidents(r.Context(), &d)
	body.Diagnosis = newDiagnosisView(&d, incidents, &body.Charts)
	body.Diagnosis.Gap = newGap("The list of incidents", err)
	linkToPeriod(around, body.Diagnosis.Tables...)
	return s.frameTimeline(r, "Why was "+t.Name+" slow?", body, &t)
}

// consumersBody is the page that lists what the VMs have used.
type consumersBody struct {
	Host   string // empty: of all hosts
	Hosts  []api.ClusterHost
	Picker periodPicker
	Sorts  []tab
	Table  display.Table
	Pager  pager
}

func (s *Server) showConsumers(r *http.Request) (page, error) {
	query := r.URL.Query()
	period, err := readPeriod(query)
	if err != nil {
		return page{}, err
	}
	list, err := s.opts.Client.Consumers(r.Context(), period)
	if err != nil {
		return page{}, err
	}
	key := cmp.Or(query.Get("sort"), display.SortKeys[0])
	guests := list.ListGuests()
	if err := display.SortConsumers(guests, key); err != nil {
		return page{}, err
	}
	body := &consumersBody{Host: query.Get("host"), Picker: newPeriodPicker("/history", query, period),
		Sorts: listSortTabs(query, display.SortKeys, key)}
	vms := slices.DeleteFunc(guests, func(c api.Consumer) bool { return body.Host != "" && !slices.Contains(c.Hosts, body.Host) })
	vms, body.Pager = cutPage(vms, query)
	body.Table = display.TabulateConsumers(vms, display.DescribeMissing(list.Missing))
	linkToPeriod(period, body.Table)
	p, err := s.frameHistory(r, page{name: "consumers", Title: "History", Body: body})
	if err == nil {
		body.Hosts = p.Frame.Cluster.Hosts
	}
	return p, err
}
