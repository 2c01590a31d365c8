package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
	"headroom/planner"
	"headroom/tests/bench/report"
	"headroom/tests/bench/workload"
	"headroom/tests/sites"
)

// This file compares the list of incidents with the ground truth.

const (
	listedPart = "incident-list"
	// listedHours is how much of a site is played at most.
	listedHours = 8
)

const listedMethod = "Each site runs in mode `advise`, so its overloads are not relieved, for its first 8 hours at most, " +
	"in one timing. The truth is the share of each minute that each VM has lost to its host or to shared storage. " +
	"For CPU that is its share of the host's excess demand, divided by its own demand, or by one core if that is more.\n\n" +
	"- A **true incident** is a run of minutes on one host in which a VM lost at least 10 %, with pauses of up to 15 minutes, " +
	"if some VM lost a whole minute within ten of them.\n" +
	"- It is **found** if a listed incident of that host overlaps it.\n" +
	"- A listed incident is **false** if no VM of its hosts truly lost half a minute during it, or if it only repeats a true incident " +
	"that another one has found. The rest are real, but milder than a true one.\n\n" +
	"These definitions were fixed first. The list was then changed twice after a run, " +
	"so none of these sites is held out from it."

// listedFigures are part of the last line.
type listedFigures struct {
	IncidentsFound *float64 `json:"incidents_found_percent"`
	FalseIncidents *float64 `json:"false_incidents_percent"`
}

// listedResult is what was counted on one site.
type listedResult struct {
	Site                       string
	True, Found, Listed, False int
}

// trueLosses has the share that each VM has lost in each minute, by the name of its host.
type trueLosses map[string][][]float64

// minutes is a period of a replay.
type minutes struct{ first, end int }

func (m minutes) overlaps(other minutes) bool { return m.first < other.end && other.first < m.end }

// findWorstLoss returns the most minutes that one VM has lost in a period.
func findWorstLoss(vms [][]float64, period minutes) (worst float64) {
	for _, shares := range vms {
		sum := 0.0
		for _, share := range shares[min(max(0, period.first), len(shares)):min(period.end, len(shares))] {
			sum += share
		}
		worst = max(worst, sum)
	}
	return worst
}

func listTrueIncidents(vms [][]float64) (found []minutes) {
	const slow, maxPause, window = 0.1, 15, 10
	var runs []minutes
	for minute := 0; len(vms) > 0 && minute < len(vms[0]); minute++ {
		switch last := len(runs) - 1; {
		case findWorstLoss(vms, minutes{minute, minute + 1}) < slow:
		case last >= 0 && minute-runs[last].end <= maxPause:
			runs[last].end = minute + 1
		default:
			runs = append(runs, minutes{minute, minute + 1})
		}
	}

	return slices.DeleteFunc(runs, func(run minutes) bool {
		for first := run.first; first < run.end; first++ {
			if findWorstLoss(vms, minutes{first, min(run.end, first+window)}) >= 1 {
				return false
			}
		}
		return true
	})
}

// judgeList prints each fault if explain is set.
func (truth trueLosses) judgeList(site string, listed []api.ClusterIncident, explain bool) listedResult {
	r := listedResult{Site: site, Listed: len(listed)}
	all, open := map[string][]minutes{}, map[string][]minutes{}
	for host, vms := range truth {
		all[host], open[host] = listTrueIncidents(vms), listTrueIncidents(vms)
		r.True += len(all[host])
	}

	for _, incident := range listed {
		period := minutes{secondOf(incident.From) / 60, (secondOf(incident.To) + 59) / 60}
		foundBefore, isRepeat, worst := r.Found, false, 0.0
		for _, host := range incident.Hosts {
			r.Found += len(open[host])
			open[host] = slices.DeleteFunc(open[host], period.overlaps)
			r.Found -= len(open[host])

			isRepeat = isRepeat || slices.ContainsFunc(all[host], period.overlaps)
			worst = max(worst, findWorstLoss(truth[host], period))
		}

		if worst < 0.5 || isRepeat && r.Found == foundBefore {
			r.False++
			if explain {
				fmt.Printf("%s: false (repeat %v, true loss %.1f minutes): %v %s %v, %+v\n",
					site, isRepeat, worst, incident.Hosts, incident.Resource, period, incident.Guests[0])
			}
		}
	}

	if explain && r.Found < r.True {
		fmt.Printf("%s: missed %v\n", site, open)
	}
	return r
}

// findTrueLosses divides each host's excess as countSlowMinutes does.
func (s *site) findTrueLosses() trueLosses {
	t, truth := s.newTimeline(nil), trueLosses{}
	for vm, demand := range s.Demand {
		host := s.Start[vm]
		shares := make([]float64, s.CountSeconds()/60)
		for minute := range shares {
			var demanded, lost float64
			for second := 60 * minute; second < 60*(minute+1); second++ {
				demanded += float64(demand[second])
				if excess := t.excessAt(host, second, 0); excess > 0 {
					lost += excess * float64(demand[second]) / t.loads[host][second]
				}
			}
			shares[minute] = lost / max(60, demanded)
		}
		truth[s.Hosts[host].ID] = append(truth[s.Hosts[host].ID], shares)
	}
	return truth
}

func (o *options) listCPUIncidents(ctx context.Context, t *testing.T, recipe workload.Recipe) (r listedResult) {
	s := o.drawSite(t, recipe)
	s.CutTo(min(o.hours, listedHours))
	sites.Run(t, string(planner.ModeAdvise), func(cluster *sites.Site) {
		cluster.UseDefaults()
		s.addHosts(cluster)
		startAgents(cluster, 0)
		for secondOf(time.Now()) < s.CountSeconds() && ctx.Err() == nil {
			time.Sleep(time.Minute)
		}
		r = s.findTrueLosses().judgeList(recipe.Name, cluster.Hosts[0].AskIncidents("", epoch, timeOf(s.CountSeconds())).Incidents, o.explain)
	})
	return r
}

func (o *options) listModelIncidents(ctx context.Context, t *testing.T, name string, s *modelSite) (r listedResult) {
	s.run(t, planner.ModeAdvise, func(cluster *sites.Site) {
		s.startAgents(cluster)
		shares, before := make([][]float64, len(s.vms)), make([]float64, len(s.vms))
		s.watch(ctx, cluster, func() {
			for i := range s.vms {
				loss := cluster.World.Resources().Loss(s.vms[i].Name)
				lost := loss.Contention() + loss.SharedStorage
				shares[i], before[i] = append(shares[i], (lost-before[i])/60), lost
			}
		})

		truth := trueLosses{}
		for i, host := range s.start {
			truth[s.hosts[host].Name] = append(truth[s.hosts[host].Name], shares[i])
		}
		r = truth.judgeList(name, cluster.Hosts[0].AskIncidents("", epoch, timeOf(s.seconds)).Incidents, o.explain)
	})
	return r
}

func (o *options) measureIncidentLists(ctx context.Context, t *testing.T) []listedResult {
	var plays errgroup.Group
	plays.SetLimit(runtime.GOMAXPROCS(0))
	results := make([]listedResult, len(recipes)+len(resourceRecipes))
	play := func(i int, name string, list func(*testing.T) listedResult) {
		if !o.listedSites.MatchString(name) || ctx.Err() != nil {
			return
		}
		plays.Go(func() error {
			t.Run(name, func(t *testing.T) { results[i] = list(t) })
			fmt.Fprintf(os.Stderr, "%s %+v\n", time.Now().Format(time.TimeOnly), results[i])
			return nil
		})
	}

	for i, recipe := range resourceRecipes {
		play(len(recipes)+i, recipe.name, func(t *testing.T) listedResult {
			s := o.drawResourceSite(ctx, t, recipe)
			s.seconds = min(s.seconds, listedHours*3600)
			return o.listModelIncidents(ctx, t, recipe.name, &s.modelSite)
		})
	}
	for i, recipe := range recipes {
		play(i, recipe.Name, func(t *testing.T) listedResult { return o.listCPUIncidents(ctx, t, recipe) })
	}

	_ = plays.Wait() // a site that fails marks the test
	return slices.DeleteFunc(results, func(r listedResult) bool { return r.Site == "" })
}

// showIncidentLists writes a page of its own beside doc, unless that is empty.
func showIncidentLists(r record, doc string) (listedFigures, error) {
	var table strings.Builder
	table.WriteString("| site | true incidents | found | listed | false |\n| --- | --: | --: | --: | --: |\n")
	sum := listedResult{Site: "all"}
	for _, site := range r.Listed {
		sum.True, sum.Found, sum.Listed, sum.False = sum.True+site.True, sum.Found+site.Found, sum.Listed+site.Listed, sum.False+site.False
	}
	for _, site := range append(r.Listed, sum) {
		fmt.Fprintf(&table, "| %s | %d | %d | %d | %d |\n", site.Site, site.True, site.Found, site.Listed, site.False)
	}

	f := listedFigures{new(100 * float64(sum.Found) / float64(max(1, sum.True))), new(100 * float64(sum.False) / float64(max(1, sum.Listed)))}
	fmt.Fprintf(&table, "| all, %% | | %.1f | | %.1f |\n", *f.IncidentsFound, *f.FalseIncidents)

	page := report.NewPage("Replay: the list of incidents", "Does `history --incidents` list what has really happened?", "make bench-replay")
	page.AddEarlierRuns(r.Took)
	page.AddEarlierCommit(r.Commit)
	page.ShowSection("Incidents", listedMethod, table.String())
	if doc == "" {
		return f, nil
	}
	return f, page.WriteFile(strings.TrimSuffix(doc, ".md") + "-incidents.md")
}
