package failover

import (
	"slices"

	"headroom/agent/api"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/names"
	"headroom/internal/hamodel"
	"headroom/planner/room"
)

// maxEndangered is how many guests of a host its health facts name.
const maxEndangered = 8

// addRecovery withdraws the N+1 verdict if HA may restart a guest where it cannot run. The runway and the spare hosts
// ignore that, since no purchase changes it. cluster is the present one, also in a what-if.
func addRecovery(out *api.Capacity, cluster *room.Cluster) {
	recovery, commands := cluster.CheckRecovery()
	isComplete := len(out.Silent) == 0
	if isComplete { // else the rules would leave out the missing hosts
		out.HACommands = commands
	}

	var crowded []string
	for i := range out.Hosts {
		l := &out.Hosts[i]
		for _, h := range recovery.Hazards {
			if h.From.Host == l.Name && (isComplete || !h.IsUnchecked) {
				l.Endangered = append(l.Endangered, newEndangeredGuest(h))
				out.Fits = false
			}
		}

		k := slices.IndexFunc(recovery.Crowdings, func(c hamodel.Crowding) bool { return c.From.Host == l.Name })
		switch {
		case k < 0 || out.Scenario != nil || slices.ContainsFunc(l.Homeless, lacksCapacity):
		case recovery.Crowdings[k].IsCertain:
			l.Overfilled = &api.OverfilledHost{Host: recovery.Crowdings[k].To.Host, ShortMiB: recovery.Crowdings[k].ShortMiB}
		default:
			crowded = append(crowded, l.Name)
		}
	}

	if len(crowded) > 0 {
		out.Notes = append(out.Notes, "HA does not check free memory. After the failure of "+names.ListFew(crowded)+
			", it could send one node more guests than fit there.")
	}
}

func lacksCapacity(vm api.HomelessVM) bool { return !vm.IsBound }

func newEndangeredGuest(h hamodel.Hazard) api.EndangeredGuest {
	return api.EndangeredGuest{VM: h.Guest.VM, Name: h.Guest.Name, Host: h.To, IsUnchecked: h.IsUnchecked,
		Reason: hostcall.CleanText(h.Text, hostcall.MaxText)}
}

// addOwnRecovery keeps what is certain about the failure of this host.
func (u *Unprotected) addOwnRecovery(cluster *room.Cluster, host string) {
	recovery, _ := cluster.CheckRecovery()
	for _, h := range recovery.Hazards {
		if h.From.Host == host && !h.IsUnchecked && len(u.Endangered) < maxEndangered {
			u.Endangered = append(u.Endangered, h.Guest.Name)
		}
	}

	for _, c := range recovery.Crowdings {
		if c.From.Host == host && c.IsCertain && u.Short == 0 {
			u.Overfilled = c.To.Host
		}
	}
}
