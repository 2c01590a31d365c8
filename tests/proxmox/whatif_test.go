package proxmox

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent"
	"headroom/agent/api"
)

// The searches of a runway stop near their result, so two answers may differ by this much.
const (
	marginTolerance = 0.03
	dateTolerance   = 7 * day
)

// whatIfs asks the assessment of one cluster, and fails its test for each contradiction.
type whatIfs struct {
	*testing.T

	service api.StatusService
	// homes has the node of each guest, by its name.
	homes map[string]string
	base  api.Capacity
}

func TestRandomWhatIfsAgree(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*clusters; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				c := drawGrowingCluster(random)
				w := assessForWhatIfs(t, c)

				w.checkReplacement(c.nodes[random.IntN(len(c.nodes))])
				w.checkRemoval(c.nodes[random.IntN(len(c.nodes))])
				w.checkMoreHosts()
				w.checkGrowth(float64(2 + random.IntN(40)))
				w.checkAdvice(api.Scenario{}, w.base)
			})
		})
	}
}

func TestReplacedNodeKeepsTheRunway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := assessForWhatIfs(t, Standalone{Nodes: 5, Guests: 100, Version: 9, Replicated: 12}.buildCluster())

		w.compareRunways("with a new pve5", w.ask(api.Scenario{Without: []string{"pve5"}, AddHosts: 1}))
		w.checkAdvice(api.Scenario{}, w.base)
	})
}

// drawGrowingCluster returns unequal nodes, of which some have too little for N+1.
func drawGrowingCluster(random *rand.Rand) *Cluster {
	nodes := 3 + random.IntN(4)
	site := Standalone{Nodes: nodes, Guests: nodes * (8 + random.IntN(8)), Version: 9, Seed: random.Uint64()}
	site.Replicated = random.IntN(2) * site.Guests / 8

	c := site.buildCluster()
	cpuScale, memoryScale := 0.9+random.Float64(), 0.8+0.5*random.Float64()

	for _, name := range c.nodes {
		size, h := 1+0.5*float64(random.IntN(3)/2), c.hardware[name]
		h.cores = int(float64(h.cores) * size * cpuScale)
		h.threads = 2 * h.cores
		h.memoryMiB = int(float64(h.memoryMiB) * size * memoryScale)
		c.hardware[name] = h
	}

	return c
}

func assessForWhatIfs(t *testing.T, c *Cluster) *whatIfs {
	result, err := agent.AssessProxmox(t.Context(), api.AssessRequest{
		AssessAccess:  c.newAssessAccess(),
		ReportPeriod:  time.Hour,
		WantsServices: true,
		NoteProgress:  func(string) {},
	})
	if err != nil {
		t.Fatal(err)
	}

	w := &whatIfs{T: t, service: result.Services.Status, homes: map[string]string{}, base: result.Capacity}
	for _, g := range c.listAll() {
		w.homes[fmt.Sprint(cmp.Or(g.config["name"], g.config["hostname"]))] = g.node
	}

	return w
}

// ask also checks what must hold for each answer alone.
func (w *whatIfs) ask(scenario api.Scenario) api.Capacity {
	c, err := w.service.Capacity(w.Context(), api.CapacityQuery{Scenario: scenario, SpareHosts: api.SpareHostsNever})
	if err != nil {
		w.Fatal(err)
	}

	migrations := c.Assumed
	if c.Remedy != nil {
		migrations = slices.Concat(migrations, c.Remedy.Migrations)
	}

	for _, m := range migrations {
		if home, isReal := w.homes[m.VMs[0].Name]; isReal && home != m.From.Name {
			w.Errorf("%s runs on %s, but leaves %s: %s", m.VMs[0].Name, home, m.From.Name, describeWhatIf(c))
		}
	}

	return c
}

func describeWhatIf(c api.Capacity) string {
	sentences := []string{c.DescribeRemedy(), c.Runway.Summary(), c.Runway.DescribeMargin(), c.Runway.DescribeRemedy()}

	return fmt.Sprintf("\n%+v: %.60s %s", c.Scenario, c.Summary(), strings.Join(sentences, " "))
}

// findEnd returns when CPU or memory runs out, or else the horizon.
func findEnd(r *api.Runway) time.Time {
	if r.State == api.RunwayExhausted {
		return time.Now()
	}

	end := r.HorizonAt
	for _, t := range r.Trends {
		if t.Resource != api.ResourceStorage && !t.EndsAt.IsZero() && t.EndsAt.Before(end) {
			end = t.EndsAt
		}
	}

	return end
}

func countPurchase(purchase *api.RunwayExtension) int {
	if purchase == nil {
		return 0
	}

	return purchase.Hosts
}

// whyWorse compares what fits without migrations that restore N+1, or with them in both; empty: c is not worse.
func whyWorse(c, other api.Capacity) string {
	own, others := c.Runway, other.Runway

	switch {
	case c.LacksCapacity() && !other.LacksCapacity():
		return "N+1"
	case own.Margin == nil || others.Margin == nil || own.RepairMigrations+len(c.Assumed) < others.RepairMigrations+len(other.Assumed):
		return ""
	case min(api.AmpleMargin, own.Margin.CPU) < min(api.AmpleMargin, others.Margin.CPU)-marginTolerance:
		return "the margin of CPU"
	case min(api.AmpleMargin, own.Margin.Memory) < min(api.AmpleMargin, others.Margin.Memory)-marginTolerance:
		return "the margin of memory"
	case findEnd(own).Add(dateTolerance).Before(findEnd(others)):
		return "the date"
	}

	return ""
}

func (w *whatIfs) compareRunways(change string, c api.Capacity) {
	if !slices.Equal(c.Runway.Explain(), w.base.Runway.Explain()) {
		w.Errorf("%s, the same hardware has another runway: %s %s", change, describeWhatIf(w.base), describeWhatIf(c))
	}
}

func (w *whatIfs) checkReplacement(node string) {
	w.compareRunways("with a new "+node, w.ask(api.Scenario{Without: []string{node}, AddHosts: 1, HostLike: node}))
}

func (w *whatIfs) checkRemoval(node string) {
	scenario := api.Scenario{Without: []string{node}}
	c := w.ask(scenario)

	hasOnlyTied := !slices.ContainsFunc(c.Unplaced, func(vm api.HomelessVM) bool { return !vm.IsBound })
	if hasOnlyTied && (c.LacksPlaces() || len(c.Hosts) != len(w.base.Hosts)-1) {
		w.Errorf("tied guests keep the rest from being judged: %s", describeWhatIf(c))
	}

	w.checkAdvice(scenario, c)
}

func (w *whatIfs) checkMoreHosts() {
	fewer := w.base

	for hosts := 1; hosts <= 2; hosts++ {
		more := w.ask(api.Scenario{AddHosts: hosts})
		if worse := whyWorse(more, fewer); worse != "" {
			w.Errorf("with one more host, %s is worse: %s %s", worse, describeWhatIf(fewer), describeWhatIf(more))
		}

		fewer = more
	}
}

func (w *whatIfs) checkGrowth(percent float64) {
	scenario := api.Scenario{GrowthPercent: percent}
	grown := w.ask(scenario)

	if better := whyWorse(w.base, grown); better != "" && len(grown.Assumed) == 0 {
		w.Errorf("after growth, %s is better: %s %s", better, describeWhatIf(w.base), describeWhatIf(grown))
	}

	w.checkAdvice(scenario, grown)
}

// checkAdvice asks the what-ifs with the advised number of hosts, and with one less.
func (w *whatIfs) checkAdvice(scenario api.Scenario, c api.Capacity) {
	buy := func(purchase *api.RunwayExtension, hosts int) api.Capacity {
		with := scenario
		with.AddHosts, with.HostLike = hosts, purchase.Like

		return w.ask(with)
	}

	if c.Remedy != nil && c.Remedy.Purchase != nil {
		purchase := c.Remedy.Purchase
		if bought := buy(purchase, purchase.Hosts); bought.LacksCapacity() {
			w.Errorf("the purchase does not restore N+1: %s %s", describeWhatIf(c), describeWhatIf(bought))
		}

		if purchase.Hosts > 1 {
			if fewer := buy(purchase, purchase.Hosts-1); !fewer.LacksCapacity() && len(fewer.NeededForQuorum) == 0 {
				w.Errorf("fewer hosts restore N+1: %s %s", describeWhatIf(c), describeWhatIf(fewer))
			}
		}
	}

	if purchase := c.Runway.Extension; purchase != nil && c.Runway.HasGrowth() {
		if bought := buy(purchase, purchase.Hosts); countPurchase(bought.Runway.Extension) > 0 {
			w.Errorf("the purchase does not last: %s %s", describeWhatIf(c), describeWhatIf(bought))
		}

		if purchase.Hosts > 1 {
			if fewer := buy(purchase, purchase.Hosts-1); lastsWithoutPurchase(fewer) {
				w.Errorf("fewer hosts last: %s %s", describeWhatIf(c), describeWhatIf(fewer))
			}
		}
	}
}

func lastsWithoutPurchase(c api.Capacity) bool {
	r := c.Runway
	lasts := r.LastsByMigrations || r.MayLastByMigrations || r.Margin != nil && findEnd(r).Equal(r.HorizonAt)

	return lasts && len(c.NeededForQuorum) == 0
}

func TestAssessmentKnowsTheOlderWeeks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Standalone{Nodes: 3, Guests: 24, Version: 9}.buildCluster()
		from := time.Now().Add(-17 * day)
		c.overload = overload{from, from.Add(day), c.guests[105]}

		expected := assessForWhatIfs(t, c).base.Expected
		if expected == nil || expected.High.Cores <= expected.LastCores || expected.High.From.After(from) {
			t.Errorf("a VM was busy on %v, and the assessment expects %+v", from, expected)
		}
	})
}
