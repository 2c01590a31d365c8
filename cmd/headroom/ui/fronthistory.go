package ui

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
)

// askFrontCharts shows the host of the verdict, and where its VM goes. Without one, it shows both ends of the latest
// migration against contention, or else the fullest host.
func (s *Server) askFrontCharts(c *api.Cluster, headline *display.Headline, query url.Values) *loadRequest {
	resource, at, moves := headline.Resource, headline.At, listStandingMoves(c)

	var hosts []string
	if headline.Host != "" {
		hosts = append(hosts, headline.Host)
	}
	if i := slices.IndexFunc(moves, func(m plannedMove) bool { return m.from == headline.Host }); i >= 0 {
		hosts = append(hosts, moves[i].To)
	}

	if m := display.FindLatestRelief(c, time.Now()); m != nil && len(hosts) == 0 {
		hosts, resource, at = []string{m.From, m.To}, cmp.Or(m.Relieves, api.Resource(m.Resource)), m.Started
	}

	f := focus{resource, s.chooseSpan(c, at)}.withQuery(query)
	if len(hosts) == 0 {
		hosts = listFullestHost(c, f.resource)
	}
	if at.IsZero() && isAnyNearLimit(c, f.resource) {
		f = focus{f.resource, s.chooseSpan(c, time.Now())}.withQuery(query)
	}
	return s.askHostCharts(c, f, query, hosts, moves)
}

func isAnyNearLimit(c *api.Cluster, resource api.Resource) bool {
	return slices.ContainsFunc(c.Hosts, func(h api.ClusterHost) bool {
		if h.Overview == nil {
			return false
		}
		load, _ := h.Overview.FindLoad(resource)
		return load.Share() >= nearLimit
	})
}

// listFullestHost returns one host, unless none has answered. It compares tenths of the limit, so that the chart
// does not alternate between similar hosts.
func listFullestHost(c *api.Cluster, resource api.Resource) []string {
	countTenths := func(h api.ClusterHost) int {
		load, _ := h.Overview.FindLoad(resource)
		for _, cores := range h.Overview.Day.Cores {
			if cores != nil && resource == api.ResourceCPU {
				load.Demand = max(load.Demand, *cores)
			}
		}
		return int(10 * load.Share())
	}

	hosts := slices.DeleteFunc(slices.Clone(c.Hosts), func(h api.ClusterHost) bool { return h.Overview == nil })
	if len(hosts) == 0 {
		return nil
	}
	return []string{slices.MaxFunc(hosts, func(a, b api.ClusterHost) int { return cmp.Compare(countTenths(a), countTenths(b)) }).Name}
}

// addSlots names the free slots of each charted host. v may be nil.
func (v *loadView) addSlots(c *api.Cluster) {
	const maxClasses = 3
	for i := 0; v != nil && i < len(v.Charts); i++ {
		host := slices.IndexFunc(c.Hosts, func(h api.ClusterHost) bool { return h.Name == v.Charts[i].Name && h.Overview != nil })
		if host < 0 || len(c.Hosts[host].Overview.Slots) == 0 {
			continue
		}

		slots := c.Hosts[host].Overview.Slots
		var classes []string
		for _, slot := range slots[:min(maxClasses, len(slots))] {
			classes = append(classes, fmt.Sprint(slot.Free, " ", slot.Class))
		}

		text := "free VM slots: " + strings.Join(classes, ", ")
		if limits := display.SlotLimits(slots[:1]); limits != "" {
			text += " (limited by " + limits + ")"
		}
		v.Charts[i].Facts = append(v.Charts[i].Facts, text)
	}
}

// addWeeks adds the strip of each host, and the next shortage.
func (b *clusterBody) addWeeks(ctx context.Context, c *api.Cluster, weeks *answer[api.Loads]) {
	loads, err := weeks.await(ctx)
	if err != nil {
		b.Gaps = append(b.Gaps, newGap("The coming week", err))
		return
	}

	for _, missing := range loads.Missing {
		if slices.ContainsFunc(c.Hosts, func(h api.ClusterHost) bool { return h.Name == missing.Host && h.Overview != nil }) {
			b.Gaps = append(b.Gaps, gap{Text: "The coming week of " + missing.Host + " is missing: " + missing.Problem + "."})
		}
	}

	loads.Items = slices.Clone(loads.Items)
	for i, item := range loads.Items {
		loads.Items[i].Curves = nil
		for _, curve := range item.Curves {
			loads.Items[i].Curves = append(loads.Items[i].Curves, alignWithSnapshot(curve, c, item.Name))
		}
	}

	b.Risks = listRepeatedShortage(&loads)

	for i := range loads.Items {
		row := slices.IndexFunc(b.Hosts.Rows, func(r hostRow) bool { return r.Name == loads.Items[i].Name })
		if row >= 0 {
			b.Hosts.Rows[row].Strip = drawStrip(&loads, &loads.Items[i])
		}
	}
}

// addSizeRisks adds the guests that run out of their own memory or vCPUs.
func (b *clusterBody) addSizeRisks(ctx context.Context, sizes *answer[api.SizeFindings]) {
	byVM, withoutSizes := awaitSizes(ctx, sizes)
	if withoutSizes.Text != "" {
		b.Gaps = append(b.Gaps, withoutSizes)
	}

	var risks []link
	for vm, findings := range byVM {
		if findings[0].IsRisk {
			risks = append(risks, link{findings[0].Text, sizeEvidenceLink(vm, findings[0])})
		}
	}

	slices.SortFunc(risks, func(a, b link) int { return cmp.Compare(a.Text, b.Text) })
	b.Risks = append(b.Risks, risks...)
	b.MoreRisks = max(0, len(b.Risks)-frontRisks)
	b.Risks = b.Risks[:len(b.Risks)-b.MoreRisks]
}
