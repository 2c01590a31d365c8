package ui

import (
	"net/http"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
	"headroom/internal/units"
)

// The front page shows so many of each. Other pages have them all.
const (
	frontProblems   = 3
	frontVMs        = 5
	frontIncidents  = 3
	frontRisks      = 3
	frontMigrations = 8
)

// clusterBody is the front page.
type clusterBody struct {
	Headline display.Headline
	Links    []action // of the headline
	Pause    string   // empty: migrations are not paused
	Sleep    string   // empty: no host is asleep
	Wake     []action
	Rolling  *api.Rolling
	Totals   clusterTotals
	Failures []api.HostFailure

	Problems     []problemLine
	MoreProblems int
	Slowed       []slowedLine
	MoreSlowed   int
	// Advising counts the hosts with a migration that awaits an operator.
	Advising int
	Hosts    hostTable

	Incidents incidentView
	// Risks lie beyond the forecasts: the coming week, and the sizes of guests.
	Risks     []link
	MoreRisks int
	Gaps      []gap
	// Assessed replaces the headline and the problems of a cluster without agents.
	Assessed *display.Overview

	Load       *loadView
	Migrations []migrationLine
	Mode       modeSwitch

	UnknownHealth string
	Actions       []action
}

func (s *Server) showCluster(r *http.Request) (page, error) {
	period := s.chooseIncidentPeriod()
	incidents, sizes := s.askIncidents("", period.back), s.askSizes(nil)
	c, err := s.loadCluster(r.Context())
	if err != nil {
		return page{}, err
	}

	body := newClusterBody(c, s.newReach(c), s.findPresent())
	if s.assessment != nil {
		body.Assessed, body.Headline = new(newAssessedReport(s.assessment).Overview), display.Headline{}
		body.Headline.Host = findUntoleratedHost(&s.assessment.Capacity)
	}
	charts := s.askFrontCharts(c, &body.Headline, r.URL.Query())
	weeks := s.askLoads(api.LoadQuery{Span: api.SpanWeek}, describeSituation(c))

	ctx, cancel := limitPatience(r)
	defer cancel()
	body.Incidents = s.awaitIncidents(ctx, incidents, "", period, frontIncidents)
	body.addWeeks(ctx, c, weeks)
	body.addSizeRisks(ctx, sizes)
	body.Load = charts.await(ctx, body.Incidents.list.Incidents)
	if s.assessment == nil {
		body.Load.addSlots(c)
	}
	return page{name: "cluster", Title: "Cluster", Frame: s.newFrame(c, "cluster"), Body: body}, nil
}

// findUntoleratedHost returns the first host whose failure N+1 does not cover, or "".
func findUntoleratedHost(c *api.Capacity) string {
	for _, loss := range c.Hosts {
		if !loss.Fits && c.Verdict.State == api.VerdictNotOK {
			return loss.Name
		}
	}
	return ""
}

func newClusterBody(c *api.Cluster, reach actions.Reach, now time.Time) clusterBody {
	hosts := display.DescribeHosts(c, now)
	body := clusterBody{
		Headline:   display.NewHeadline(c, hosts, now),
		Pause:      display.DescribePause(c.Pause, now),
		Sleep:      display.DescribeSleep(hosts, now),
		Wake:       offerWaking(reach, hosts),
		Rolling:    c.Rolling,
		Hosts:      newHostTable(hosts, display.ListFreshAlerts(c)),
		Totals:     sumCluster(c),
		Failures:   c.Failures,
		Migrations: listMigrationLines(c, reach, now, frontMigrations),
		Mode:       newModeSwitch(c, reach),
		Actions:    offerAction(reach, "Pause all migrations…", display.ActionPause, actions.Arguments{}),
	}
	if c.Pause.Paused {
		body.Actions = offerAction(reach, "Resume migrations…", display.ActionResume, actions.Arguments{})
	}
	body.Links = newLinks(body.Headline.Choices, reach)
	body.addFindings(c, reach)
	return body
}

// clusterTotals are the sums over the hosts that have answered.
type clusterTotals struct {
	Hosts, VMs, Containers  int
	CPU, Memory, MemoryUsed string // empty: not known
}

func sumCluster(c *api.Cluster) (t clusterTotals) {
	var demand, cores, allocated, usable, used, memory float64
	isCPUKnown, isMemoryKnown, isUseKnown := true, true, true
	for _, h := range c.Hosts {
		v := h.Overview
		if v == nil {
			continue
		}
		t.Hosts++
		t.VMs += v.VMCount - len(v.VMs)
		t.Containers += v.ContainerCount
		cpu, isMeasured := v.FindLoad(api.ResourceCPU)
		demand, cores, isCPUKnown = demand+cpu.Demand, cores+cpu.Limit, isCPUKnown && isMeasured
		if v.Hardware == nil {
			isUseKnown = false
		} else {
			used += v.Hardware.MemoryUse * v.Hardware.MemoryMiB
			memory += v.Hardware.MemoryMiB
		}
		if v.MemoryUse == nil {
			isMemoryKnown = false
			continue
		}
		allocated += v.MemoryUse.AllocatedMiB
		usable += v.MemoryUse.UsableMiB
	}
	for _, guest := range display.ListVMs(c) { // has a migrating VM once
		if !guest.IsContainer {
			t.VMs++
		}
	}
	if isCPUKnown && cores > 0 {
		t.CPU = units.FormatPercent(demand/cores) + " of " + units.FormatRoughCores(cores) + " usable cores"
	}
	if isMemoryKnown && usable > 0 {
		t.Memory = units.FormatPercent(allocated/usable) + " of " + units.FormatSize(usable) + " usable"
	}
	if isUseKnown && memory > 0 {
		t.MemoryUsed = units.FormatPercent(used/memory) + " of " + units.FormatSize(memory)
	}
	return t
}

// slowedLine is a guest that loses time to contention.
type slowedLine struct{ Name, Host, Link, WhyLink, Loss string }

// addFindings adds what is wrong, which VMs suffer, and what awaits an operator.
func (b *clusterBody) addFindings(c *api.Cluster, reach actions.Reach) {
	alerts := display.ListFreshAlerts(c)
	b.Problems = listProblemLines(names.First(alerts, frontProblems), reach)
	b.MoreProblems = len(alerts) - len(b.Problems)

	isTold := func(cause api.VerdictCause) bool { return cause.Code == api.CauseContention }
	if b.Headline.Unknown == "" && len(slices.DeleteFunc(c.Health.ListUnknowns(), isTold)) > 0 {
		b.UnknownHealth = display.DescribeUnknownHealth(c)
	}

	slowed := display.ListSlowed(c)
	for _, vm := range names.First(slowed, frontVMs) {
		b.Slowed = append(b.Slowed, slowedLine{
			Name:    vm.Name,
			Host:    vm.Host,
			Link:    newVMLine(vm.Host, vm.OverviewVM).Link,
			WhyLink: vmHistoryLink(vm.ID) + "/why?last=15m",
			Loss:    display.DescribeLoss(vm.Loss),
		})
	}
	b.MoreSlowed = len(slowed) - len(b.Slowed)

	for _, h := range c.Hosts {
		if v := h.Overview; v != nil && (len(v.Waiting) > 0 || isOpenAdvice(v.FindResponse())) {
			b.Advising++
		}
	}
}

// isOpenAdvice takes nil too.
func isOpenAdvice(d *api.Decision) bool {
	return d != nil && d.Action == "advise" && whyUnanswerable(d) == ""
}
