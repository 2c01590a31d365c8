package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/order"
	"headroom/cmd/headroom/internal/retro"
	"headroom/cmd/headroom/internal/story"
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
	Mode     modeSwitch
	Problems []api.HealthProblem
	Headline story.Headline
	Links    []link // of the headline
	Span     span
	Spans    []span
	Charts   []clusterChart
	Folded   []words.Host
	Moves    []moveLine
	Pause    string // empty: migrations are not paused
	Sleep    string // empty: no host is asleep
	Closed   string // empty: no host is cordoned or drained
	Wake     []link
	NoDay    bool // the next day is to be shown, and no host has forecast it yet
	Orders   []link
}

func (s *Server) showCluster(r *http.Request) (page, error) {
	c, chosen, err := s.clusterFor(r)
	if err != nil {
		return page{}, err
	}
	return page{name: "cluster", Title: "Cluster", Frame: s.newFrame(c, "cluster"), Body: newClusterBody(c, chosen, s.newReach(c), time.Now())}, nil
}

func newClusterBody(c *api.Cluster, chosen span, reach order.Reach, now time.Time) clusterBody {
	all := words.DescribeHosts(c, now)
	shown, folded := chooseHosts(all)
	body := clusterBody{Headline: story.NewHeadline(c, all, now), Span: chosen, Spans: []span{spanMinutes, spanDay}, Folded: folded,
		Moves: listMoveLines(c, reach, now, 8), Pause: story.DescribePause(c.Pause, now)}
	body.Problems, body.Mode = c.Problems, newModeSwitch(c, reach)
	body.Links = newLinks(body.Headline.Choices, reach)
	body.Sleep, body.Wake = story.DescribeSleep(all, now), offerWaking(reach, all)
	body.Closed = story.DescribeClosed(all)
	body.NoDay = chosen.Day && !foreseesDay(c)
	for _, l := range []layout{wide, narrow} {
		body.Charts = append(body.Charts, newClusterChart(l, shown, chosen, now))
	}
	switch {
	case reach == order.Reach{}: // no orders
	case c.Pause.Paused:
		body.Orders = []link{{"Resume migrations…", orderLink(order.Resume, order.Arguments{})}}
	default:
		body.Orders = []link{{"Pause all migrations…", orderLink(order.Pause, order.Arguments{})}}
	}
	return body
}

// chooseHosts returns the hosts to draw and the calm ones to fold into one line. A small
// cluster is shown whole, in the order of the names.
func chooseHosts(all []words.Host) (shown, folded []words.Host) {
	const (
		wholeCluster = 8
		mostShown    = 12
	)
	if len(all) <= wholeCluster {
		return all, nil
	}
	sorted := slices.Clone(all)
	slices.SortStableFunc(sorted, func(a, b words.Host) int { return cmp.Compare(b.Concern, a.Concern) })
	n := 0
	for n < mostShown && n < len(sorted) && sorted[n].Concern > words.Calm {
		n++
	}
	n = max(n, 3) // something to compare with
	return sorted[:n], sorted[n:]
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

// vmLine is a VM in a list.
type vmLine struct {
	api.OverviewVM
	Host, Link string
	Share      float64 // of its virtual CPUs that it needs, in percent
}

func newVMLine(host string, vm api.OverviewVM) vmLine {
	return vmLine{OverviewVM: vm, Host: host, Link: vmLink(host, vm.Name), Share: tenth(story.BusyPercent(&vm))}
}

// vmsBody is the page of all VMs.
type vmsBody struct {
	Search  string
	VMs     []vmLine
	Found   int
	Sorts   []tab
	Pager   pager
	Missing []string
}

// vmOrders compare two VMs for each of vmSortKeys.
var (
	vmSortKeys = []string{"busy", "cpu", "wait", "memory", "name"}
	vmOrders   = map[string]func(a, b vmLine) int{
		"busy":   func(a, b vmLine) int { return cmp.Compare(b.Share, a.Share) },
		"cpu":    func(a, b vmLine) int { return compareKnown(b.DemandCores, a.DemandCores) },
		"wait":   func(a, b vmLine) int { return compareKnown(b.WaitCores, a.WaitCores) },
		"memory": func(a, b vmLine) int { return cmp.Compare(b.MemoryMiB, a.MemoryMiB) },
		"name":   func(a, b vmLine) int { return cmp.Compare(a.Name, b.Name) },
	}
)

// compareKnown treats an unknown value as the smallest.
func compareKnown(a, b *float64) int {
	unknown := -1.0
	return cmp.Compare(*cmp.Or(a, &unknown), *cmp.Or(b, &unknown))
}

// describeUnlisted names the hosts whose VMs are not all in their overview.
func describeUnlisted(c *api.Cluster) []string {
	var missing []api.SilentHost
	for _, h := range c.Hosts {
		if v := h.Overview; v != nil && v.VMCount > len(v.VMs) {
			h.Problem = fmt.Sprintf("only the busiest %d of its %d VMs are listed here", len(v.VMs), v.VMCount)
		}
		if h.Problem != "" && !h.IsAsleep() {
			missing = append(missing, api.SilentHost{Host: h.Name, Problem: h.Problem})
		}
	}
	return retro.DescribeMissing(missing)
}

func (s *Server) showVMs(r *http.Request) (page, error) {
	c, err := s.clusters.get(r.Context(), 0)
	if err != nil {
		return page{}, err
	}
	query := r.URL.Query()
	key := query.Get("sort")
	if vmOrders[key] == nil {
		key = vmSortKeys[0]
	}
	body := vmsBody{Search: query.Get("search"), Sorts: listSortTabs(query, vmSortKeys, key), Missing: describeUnlisted(c)}
	for _, vm := range story.ListVMs(c) {
		if strings.Contains(vm.Name, body.Search) || strings.Contains(vm.Host, body.Search) || vm.ID == body.Search {
			body.VMs = append(body.VMs, newVMLine(vm.Host, vm.OverviewVM))
		}
	}
	slices.SortStableFunc(body.VMs, vmOrders[key])
	body.Found = len(body.VMs)
	body.VMs, body.Pager = cutPage(body.VMs, query)
	return page{name: "vms", Title: "VMs", Frame: s.newFrame(c, "vms"), Body: body}, nil
}

// hostBody is the page of one host.
type hostBody struct {
	Host   words.Host
	Closed string // empty: it is neither cordoned nor drained
	Charts []clusterChart
	VMs    []vmLine
	Moves  []moveLine
	Notes  []string
	Orders []link
	// IsOutOfReach says that other hosts can get orders from here, and this one cannot.
	IsOutOfReach bool
	Span         span
	Spans        []span
}

func (s *Server) showHost(r *http.Request) (page, error) {
	c, chosen, err := s.clusterFor(r)
	if err != nil {
		return page{}, err
	}
	now, name := time.Now(), r.PathValue("host")
	all := words.DescribeHosts(c, now)
	i := slices.IndexFunc(all, func(h words.Host) bool { return h.Name == name || h.ID == name })
	if i < 0 {
		return page{}, errors.Join(api.ErrNotFound, errors.New("there is no host "+name))
	}
	body := hostBody{Host: all[i], Closed: story.DescribeClosed(all[i : i+1]), Span: chosen, Spans: []span{spanMinutes, spanDay}}
	reach, target := s.newReach(c), order.Arguments{Host: all[i].Name}
	if slices.ContainsFunc(all, func(h words.Host) bool { return h.Name == all[i].Name && h.ID != all[i].ID }) && reach.IsRemote {
		target.Host = all[i].ID
	}
	body.IsOutOfReach = !s.opts.ReadOnly && !reach.Has(target.Host) && !all[i].IsAsleep()
	body.Orders = offerWaking(reach, all[i:i+1])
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
		body.Orders = offerOrder(reach, "Move all VMs away…", order.Drain, target)
		if v.Draining {
			body.Orders = offerOrder(reach, "Take VMs again…", order.Undrain, target)
		}
		body.Orders = append(body.Orders, offerOrder(reach, "Reserve capacity…", order.Reserve, target)...)
	}
	for _, m := range listMoveLines(c, s.newReach(c), now, 1000) {
		if (m.From == all[i].Name || m.To == all[i].Name) && len(body.Moves) < 10 {
			body.Moves = append(body.Moves, m)
		}
	}
	return page{name: "host", Title: all[i].Name, Frame: s.newFrame(c, ""), Body: body}, nil
}

// clientOf returns a client that reads of a host. It asks through the agent that answers the page.
func (s *Server) clientOf(ctx context.Context, host string) (*api.Client, frame, error) {
	c, err := s.clusters.get(ctx, 0)
	if err != nil {
		return nil, frame{}, err
	}
	if host == c.AskedBy && !s.opts.Client.IsRemote() {
		return s.opts.Client, s.newFrame(c, ""), nil
	}
	return s.opts.Client.On(host), s.newFrame(c, ""), nil
}
