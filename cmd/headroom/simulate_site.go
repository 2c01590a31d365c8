package main

import (
	"context"
	"fmt"
	"math"
	"strings"
	"text/tabwriter"
	"time"

	"headroom/cmd/headroom/internal/series"
	"headroom/cmd/headroom/internal/site"
	"headroom/cmd/headroom/internal/words"
	"headroom/planner/simulate"
)

const (
	// enoughShare is the share of their demand that VMs may lack on hosts that are enough.
	enoughShare = 0.001
	// maxGuesses is how many numbers of hosts the balancer is tried with.
	maxGuesses = 4
	// noticeable is the least contention, in core-seconds, that is worth a sentence.
	noticeable = 1
)

// ordinaryBalancer is the policy that headroom is compared with.
const ordinaryBalancer = "balance-30"

// sitePolicies are those that a site is told about.
var sitePolicies = []string{"none", ordinaryBalancer, "headroom"}

// siteAnswer is what headroom would have done for a site. --json prints it.
type siteAnswer struct {
	From    time.Time `json:"from"` // after the time for learning
	To      time.Time `json:"to"`
	Assumed []string  `json:"assumed"`
	// Results are those of sitePolicies.
	Results []simulate.Result `json:"results"`
	// LeastHosts is what any policy needs. EnoughHosts is the fewest that headroom was tried with and that
	// were enough. Each is 0 if none was found. Trial is headroom's result with another number of hosts.
	LeastHosts  int              `json:"least_hosts"`
	EnoughHosts int              `json:"enough_hosts"`
	Trial       *simulate.Result `json:"trial"`
}

// runSite replays the demand of a site. With --policy it prints the table of a trace.
func (c *simulateCmd) runSite(ctx context.Context, args []string, hasPolicy bool) error {
	s, err := c.readSite(ctx, args)
	if err != nil {
		return err
	}
	assumed, err := s.Complete()
	if err != nil {
		return err
	}
	setup, err := s.Setup(len(s.Hosts))
	if err != nil {
		return err
	}
	if hasPolicy || c.csv {
		if c.printNotes(assumed); !hasPolicy {
			c.policy = strings.Join(sitePolicies, ",")
		}
		return c.comparePolicies(setup, s.Name)
	}
	a := siteAnswer{From: s.From.Add(time.Duration(s.Warmup()) * series.Step), To: s.From.Add(time.Duration(s.Steps()) * series.Step),
		Assumed: append([]string{}, assumed...), LeastHosts: s.LeastHosts(enoughShare)}
	var chart policyChart
	if err := c.replaySite(s, setup, &a, &chart); err != nil {
		return err
	}
	if err := c.printResult(a, func(w *tabwriter.Writer) { a.write(w, s) }); err != nil || c.chart == "" {
		return err
	}
	return chart.writeFile(c.chart, s.Name)
}

func isEnough(r *simulate.Result) bool { return r.Contention <= enoughShare*r.Demand }

// replaySite runs the policies, and headroom with one other number of hosts. The runs share their forecasts,
// which take most of the time.
func (c *simulateCmd) replaySite(s *site.Site, setup simulate.Setup, a *siteAnswer, chart *policyChart) error {
	var cases []simulate.Case
	for _, policy := range sitePolicies {
		o := simulate.Options{Policy: policy, Seed: c.seed, Faults: c.faults}
		if c.chart != "" {
			o.OnStep = chart.addPolicy(policy)
		}
		cases = append(cases, simulate.Case{Setup: setup, Options: o})
	}
	cases[0].Options.OnProgress = c.newProgressBar("replay")
	if other, ok := c.guessEnoughHosts(s, a.LeastHosts); ok {
		cases = append(cases, simulate.Case{Setup: other, Options: simulate.Options{Policy: "headroom", Seed: c.seed, Faults: c.faults}})
	}
	results, err := simulate.RunTogether(cases, runParallel)
	if err != nil {
		return err
	}
	a.Results = results[:len(sitePolicies)]
	if len(results) > len(sitePolicies) {
		a.Trial = &results[len(sitePolicies)]
	}
	for _, r := range results[len(sitePolicies)-1:] {
		if isEnough(&r) && (a.EnoughHosts == 0 || r.Hosts < a.EnoughHosts) {
			a.EnoughHosts = r.Hosts
		}
	}
	return nil
}

// guessEnoughHosts returns the site with the fewest hosts on which the balancer, whose runs are quick, does
// well enough. If these are the site's own, it returns one host less, provided that could be enough.
func (c *simulateCmd) guessEnoughHosts(s *site.Site, least int) (simulate.Setup, bool) {
	if least == 0 {
		return simulate.Setup{}, false
	}
	count := least
	for ; count < least+maxGuesses; count++ {
		setup, err := s.Setup(count)
		if err != nil {
			continue
		}
		o := c.newOptions(ordinaryBalancer, fmt.Sprintf("%d hosts", count))
		o.NoVerdicts = true
		if r, err := simulate.Run(setup, o); err == nil && isEnough(&r) { // the replay reports errors
			break
		}
	}
	if count == len(s.Hosts) {
		count--
	}
	setup, err := s.Setup(max(count, least))
	return setup, err == nil && count >= least
}

func (a *siteAnswer) write(w *tabwriter.Writer, s *site.Site) {
	still, balancer, ours := &a.Results[0], &a.Results[1], &a.Results[2]
	writeRow(w, fmt.Sprintf("%d VMs on %s, from %s to %s UTC. headroom learned from the %.0f hours before.", len(s.VMs), site.DescribeHosts(s.Hosts),
		a.From.Format("2006-01-02 15:04"), a.To.Format("2006-01-02 15:04"), a.From.Sub(s.From).Hours()))
	writeRow(w)
	if still.Contention < noticeable {
		writeRow(w, "Without moves, no VM waits for a CPU.")
	} else {
		writeRow(w, fmt.Sprintf("Without moves, the VMs lack %s: %.2g %% of their demand.",
			words.CoreTime(still.Contention), 100*still.Contention/still.Demand))
	}
	writeRow(w, "An ordinary balancer "+describeEffect(balancer, still))
	writeRow(w, "headroom "+describeEffect(ours, still))
	writeRow(w, a.describeEnough(len(s.Hosts)))
	if most := max(still.Contention, balancer.Contention, ours.Contention); most >= noticeable {
		writeRow(w)
		for i, name := range []string{"no moves", "balancer (" + balancer.Policy + ")", "headroom"} {
			r := &a.Results[i]
			writeRow(w, name, strings.Repeat("█", int(math.Ceil(40*r.Contention/most-0.01))), words.CoreTime(r.Contention), words.Count(r.Migrations, "move"))
		}
	}
	if len(a.Assumed) > 0 {
		writeRow(w)
		writeRow(w, "Assumed:")
	}
	for _, sentence := range a.Assumed {
		writeRow(w, "- "+sentence)
	}
}

func describeEffect(r, still *simulate.Result) string {
	text := fmt.Sprintf("would have left %s, with %s", words.CoreTime(r.Contention), words.Count(r.Migrations, "move"))
	switch change := 100 * (r.Contention/still.Contention - 1); {
	case still.Contention < noticeable:
		return text + "."
	case change > 0:
		return text + fmt.Sprintf(": %.0f %% more.", change)
	default:
		return text + fmt.Sprintf(": %.0f %% less.", math.Floor(math.Abs(change)))
	}
}

func (a *siteAnswer) describeEnough(present int) string {
	goal := fmt.Sprintf("for the VMs to lack less than %g %% of their demand", 100*enoughShare)
	switch {
	case a.EnoughHosts == 0 && a.Trial != nil && a.Trial.Hosts > present:
		return fmt.Sprintf("Even %d hosts would not have been enough %s.", a.Trial.Hosts, goal)
	case a.EnoughHosts == 0:
		return fmt.Sprintf("%d hosts are not enough %s.", present, goal)
	}
	text := fmt.Sprintf("With headroom, %d hosts would have been enough %s", a.EnoughHosts, goal)
	if a.EnoughHosts == 1 {
		text = "One host would have been enough " + goal
	}
	if a.LeastHosts > 1 {
		text += fmt.Sprintf(".\nNo balancer could do with fewer than %d", a.LeastHosts)
	}
	return text + ". No spare host is counted."
}
