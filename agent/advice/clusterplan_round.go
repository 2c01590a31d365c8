package advice

import (
	"math/rand/v2"

	"headroom/planner"
)

// maxSearches limits the rounds in which one host looks for its next migration. Each tries other VMs or destinations.
const maxSearches = 24

// route is the migration of a VM to a host.
type route struct {
	vm planner.VMID
	to planner.HostID
}

// round connects the planner of one host to the rehearsed cluster instead of the real one.
type round struct {
	planner.Attended
	*computation
	cluster plannedCluster
	// asked is the host that the planner has asked to free capacity for the needs in unmet.
	asked planner.HostID
	unmet []planner.UnmetNeed
}

func (p *computation) newRound(c plannedCluster, id planner.HostID) *round {
	h := c.Hosts[id]
	r := &round{computation: p, cluster: c}
	r.Attended = planner.Attended{Now: p.now, Host: h.Host, State: h.State, Policy: h.Policy, Probe: r.probeHosts, IsPreview: true}
	if p.checksEachStep {
		r.CheckFailover = r.checkFailover
	}
	if p.balances { // that advice ignores the other steps
		r.State.AdvisedVM, r.State.AdvisedHost = "", ""
	}
	for _, other := range p.ids {
		peer := c.Hosts[other].Digest
		peer.RTT, peer.RTTKnown = h.RTTs[other]
		if !p.balances {
			peer.Use = nil
		}
		if other != id {
			r.Peers = append(r.Peers, peer)
		}
	}
	return r
}

func (r *round) probeHosts(need planner.Need, ids []planner.HostID) (offers []planner.Offer) {
	need.CPUModel = ""
	for _, id := range ids {
		h := r.cluster.Hosts[id]
		there := need.OnCoresOf(h.Host.CoreSpeed)
		r.cluster.CheckZone(&there, id)
		if why := r.incompatible[route{need.VM, id}]; why != "" {
			there.HardwareProblems = []string{why}
		}
		offer := planner.MakeOffer(r.now, h.Host, there, h.Policy)
		if !need.Tentative {
			r.asked = id
			r.unmet = planner.NoteUnmetNeed(r.unmet, r.now, there, offer, h.Policy)
		}
		offers = append(offers, offer.OnCoresOf(need.CoreSpeed))
	}
	return offers
}

func (r *round) checkFailover(vms []planner.VMID, to planner.HostID) []planner.Refusal {
	why := "N+1 cannot be checked"
	if !r.isOver() {
		why = r.cluster.Check.WhyBreaksFailover(vms, r.Host.ID, to)
	}
	if why == "" {
		return nil
	}
	return []planner.Refusal{{Kind: planner.RefuseFailover, Text: why}}
}

// confirmDestination asks the real destination whether it could run the VMs. If not, it asks all hosts, so that the
// next search is the last for these VMs.
func (r *round) confirmDestination(decided *planner.Conclusion) bool {
	check := r.cluster.Check
	vms := decided.ListVMs()
	if len(check.ListIncompatible(vms, r.Host.ID, []planner.HostID{decided.Decision.To})) == 0 {
		return true
	}
	for id, why := range check.ListIncompatible(vms, r.Host.ID, r.ids) {
		r.incompatible[route{vms[0], id}] = why
	}
	return false
}

// searchStep returns the cluster after the host's next migration. It reports false if there is none.
func (r *round) searchStep() (plannedCluster, bool) {
	rng := rand.New(rand.NewPCG(1, 1)) // the same on every host
	for search := 0; search < maxSearches && !r.isOver(); search++ {
		r.unmet = nil
		decided := r.Choose(rng)
		if decided.Decision.Action == planner.ActionMove {
			if r.confirmDestination(&decided) {
				return r.cluster.withStep(&decided), true
			}
			continue
		}
		r.lastStay[r.Host.ID] = decided.Decision
		backoffs := len(r.State.Backoffs)
		r.State = r.State.NoteConclusion(r.now, decided, r.Policy)
		if len(r.State.Backoffs) == backoffs && len(r.State.Unprobed) == 0 {
			break
		}
	}
	return r.cluster, false
}

// reviewStep returns the cluster after a given migration. It reports false if that is not allowed, or not worth its cost.
func (p *computation) reviewStep(c plannedCluster, m plannedMigration) (plannedCluster, bool) {
	if c.Hosts[m.From] == nil || c.Hosts[m.To] == nil || c.Hosts[m.From].Frozen != "" || p.isOver() {
		return c, false
	}
	r := p.newRound(c, m.From)
	if asking := c.Hosts[m.ForHost]; asking != nil {
		r.Host.UnmetNeeds, _ = asking.AskForCapacity(p.now, m.ForVM, &r.Host, r.Policy) // without the need, the step gains nothing
	}
	r.Repair = m.Repair
	decided, refusals := r.Review(m.VM, m.To)
	if len(refusals) > 0 || !r.confirmDestination(&decided) {
		return c, false
	}
	return c.withStep(&decided), true
}
