package proxmox

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// TightResult has the failures of all nodes of a tight cluster.
type TightResult struct {
	Scheduler judge.Scheduler
	// Failures counts them by headroom's verdict. Harmful ones leave a guest down with HA's own choice.
	Failures map[judge.RecoveryVerdict]judge.Recoveries
	// Remedies counts the failures for which a change of HA's settings is advised, and Useless those that it leaves harmful.
	Remedies, Useless int
}

// PlayTight draws a cluster that only just tolerates the loss of a node, asks for N+1, and fails each node in a copy.
// Agents answer for an even seed, and an assessment without agents for an odd one.
func PlayTight(t *testing.T, seed uint64) TightResult {
	random := rand.New(rand.NewPCG(seed, 2))
	site := judge.DrawTight(random)
	result := TightResult{Scheduler: site.Scheduler, Failures: map[judge.RecoveryVerdict]judge.Recoveries{}}
	hasAgents := seed%2 == 0

	simulate(t, site.Nodes, func(s *simulation) {
		s.buildSite(site)
		s.change(func() { s.varyGuests(random) })

		capacity := s.askForCapacity(hasAgents)
		s.change(func() {
			for _, loss := range capacity.Hosts {
				result.addFailure(s.Cluster, &capacity, &loss)
			}
		})
	})
	return result
}

// varyGuests gives each guest its own CPU load, and stops a few resources, which HA still places.
func (c *Cluster) varyGuests(random *rand.Rand) {
	for _, g := range c.listAll() {
		g.meanCPU = calmCPU + 0.2*random.Float64()
		if g.haState != "" && random.Float64() < 0.05 {
			g.stop()
			g.haState = "stopped"
		}
	}
}

func (s *simulation) askForCapacity(hasAgents bool) api.Capacity {
	if hasAgents {
		s.startAgents()
		capacity, err := s.operator.Capacity(s.ctx, api.CapacityQuery{})
		if err != nil || len(capacity.Silent) > 0 {
			s.t.Fatalf("%v; missing: %v", err, capacity.Silent)
		}
		return capacity
	}

	s.change(func() { s.rights, s.rrdAge = auditorRights, 8*24*time.Hour })
	assessed, err := s.assessWithoutAgents(s.ctx, 0)
	if err != nil || len(assessed.Capacity.Silent) > 0 {
		s.t.Fatalf("%v; missing: %v", err, assessed.Capacity.Silent)
	}
	return assessed.Capacity
}

func (r *TightResult) addFailure(c *Cluster, capacity *api.Capacity, loss *api.Loss) {
	verdict := readRecoveryVerdict(capacity, loss.Name)
	count := r.Failures[verdict]
	count.All++
	count.Harmful += toNumber(len(c.rehearseFailure(loss.Name, "")) > 0)
	r.Failures[verdict] = count

	if loss.Overfilled != nil && loss.Overfilled.Remedy != "" {
		changed := c.copyGuests()
		changed.followCrowdingRemedy(loss.Overfilled.Remedy, loss.Name)
		r.Remedies++
		r.Useless += toNumber(len(changed.rehearseFailure(loss.Name, "")) > 0)
	}
}

// followCrowdingRemedy does what the text says. It leaves the old rules and groups as they are, since a copy shares them.
func (c *Cluster) followCrowdingRemedy(remedy, failed string) {
	if strings.Contains(remedy, "scheduler to `static`") {
		c.scheduler = judge.Static
	}
	if !strings.Contains(remedy, "remove the nodes' priorities") {
		return
	}

	level := func(all []object) (levelled []object) {
		for _, original := range all {
			isOfFailed := slices.ContainsFunc(c.listRunningOn(failed), func(g *guest) bool {
				return original["group"] == g.group || original["resources"] == g.serviceID()
			})

			entry := maps.Clone(original)
			if isOfFailed {
				entry["nodes"] = nodePriority.ReplaceAllString(fmt.Sprint(entry["nodes"]), "")
			}
			levelled = append(levelled, entry)
		}
		return levelled
	}
	c.rules, c.groups = level(c.rules), level(c.groups)
}

var nodePriority = regexp.MustCompile(`:\d+`)
