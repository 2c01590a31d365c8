package capacity

import (
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/internal/ha"
	"headroom/internal/names"
	"headroom/planner/packing"
)

// maxEndangered is how many guests of a host its health facts name.
const maxEndangered = 8

// addRecovery withdraws the N+1 verdict if HA may restart a guest where it cannot run. The runway and the spare hosts
// ignore that, since no purchase changes it. Those guests and their commands are the present ones, unless a what-if
// removes a host.
func (q *capacityQuery) addRecovery(out *api.Capacity) {
	recovery, commands := q.present.AdviseOnRecovery()
	if out.Scenario != nil {
		changed := q.checkRecoveryAfterScenario()
		recovery.Crowdings = changed.Crowdings

		if len(q.scenario.Without) > 0 {
			recovery, commands = changed, nil
		}
	}

	out.RuleBreaches = describeBreaches(recovery.Breaches)

	isComplete := len(out.Silent) == 0
	if isComplete { // else the rules would leave out the missing hosts
		out.HACommands = commands
	}

	for i := range out.Hosts {
		l := &out.Hosts[i]
		for _, h := range recovery.Hazards {
			if h.From.Host == l.Name && (isComplete || !h.IsUnchecked) {
				l.Endangered = append(l.Endangered, newEndangeredGuest(h, out.Hosts))
				out.Fits = false
			}
		}

		k := slices.IndexFunc(recovery.Crowdings, func(c ha.Crowding) bool { return c.From.Host == l.Name })
		if k < 0 || slices.ContainsFunc(l.Homeless, lacksCapacity) {
			continue
		}
		if crowding := recovery.Crowdings[k]; isComplete || crowding.WhyUnknown == "" {
			l.Overfilled = newOverfilledHost(crowding)
		}
	}
}

// checkRecoveryAfterScenario knows HA's choice only among the present hosts.
func (q *capacityQuery) checkRecoveryAfterScenario() ha.Recovery {
	recovery, _ := q.cluster.AdviseOnRecovery()
	for i := 0; q.scenario.Hosts > 0 && i < len(recovery.Crowdings); i++ {
		recovery.Crowdings[i].WhyUnknown = "a what-if cannot tell how HA would use the added hosts"
		recovery.Crowdings[i].Cure = ha.Cure{}
	}
	return recovery
}

func newOverfilledHost(c ha.Crowding) *api.OverfilledHost {
	var changes []string
	if c.Cure.UsesStatic {
		changes = append(changes, "set HA's scheduler to `static` in the datacenter's options")
	}
	if c.Cure.LevelsPriorities {
		changes = append(changes, "remove the nodes' priorities from the HA rules of the guests on "+c.From.Host)
	}

	return &api.OverfilledHost{
		Host:              c.To.Host,
		ShortMiB:          c.ShortMiB,
		FitsAtMeasuredUse: c.FitsAtMeasuredUse,
		WhyUnknown:        cluster.CleanText(c.WhyUnknown, cluster.MaxText),
		Remedy:            strings.Join(changes, ", and "),
	}
}

func lacksCapacity(vm api.HomelessVM) bool { return !vm.IsBound }

func newEndangeredGuest(h ha.Hazard, reported []api.Loss) api.EndangeredGuest {
	// An agent that lacks data says nothing of HA, but need not be installed.
	hasAgent := slices.ContainsFunc(reported, func(l api.Loss) bool { return names.SameHost(l.Name, h.To) })

	return api.EndangeredGuest{
		VM:          h.Guest.VM,
		Name:        h.Guest.Name,
		Host:        h.To,
		Reason:      cluster.CleanText(h.Text, cluster.MaxText),
		IsUnchecked: h.IsUnchecked,
		LacksAgent:  h.LacksAgent && !hasAgent,
	}
}

// addOwnRecovery keeps what is certain about the failure of this host.
func (u *Unprotected) addOwnRecovery(cluster *packing.Cluster, host string) {
	recovery := cluster.CheckRecovery()
	for _, h := range recovery.Hazards {
		if h.From.Host == host && !h.IsUnchecked && len(u.Endangered) < maxEndangered {
			u.Endangered = append(u.Endangered, h.Guest.Name)
		}
	}

	for _, c := range recovery.Crowdings {
		if c.From.Host == host && c.WhyUnknown == "" && u.Short == 0 {
			u.Overfilled = c.To.Host
		}
	}
}
