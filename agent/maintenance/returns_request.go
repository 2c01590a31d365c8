package maintenance

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/migration"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/internal/shell"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	// returnTime is how long after its move a VM may be asked back.
	returnTime = 7 * 24 * time.Hour
	// waitTime is how long the hosts may say that they cannot send a VM yet, and migrationTime how long
	// they may say that it is on its way while nothing arrives.
	waitTime      = 3 * time.Minute
	migrationTime = time.Hour
	// reopenTime is how long after the end of the maintenance mode a refusal is not final: other hosts see that end
	// later, and the manager brings some VMs back itself.
	reopenTime = 90 * time.Second
	// listTime is how long the hosts have to say which VMs are away.
	listTime = 6 * time.Second
)

// requests is the state of the host that asks for its VMs.
type requests struct {
	begun chan struct{} // has an element until Run has seen the order

	mu      sync.Mutex
	state   api.Return        // guarded by mu
	options api.ReturnRequest // guarded by mu, and constant while a return runs
	// freedCapacityAt is when a VM was last seen to leave for one that returns. Only Run uses it.
	freedCapacityAt time.Time
	// closedAt is when this host was last seen in its manager's maintenance mode. Only Run uses it.
	closedAt time.Time
}

// Return says how far the VMs have come back.
func (s *Returner) Return() api.Return {
	s.requests.mu.Lock()
	defer s.requests.mu.Unlock()
	return api.Return{Running: s.requests.state.Running, VMs: append([]api.ReturningVM{}, s.requests.state.VMs...)}
}

// ForgetReturn clears the list of a return that has ended, which a new drain makes untrue.
func (s *Returner) ForgetReturn() {
	s.requests.mu.Lock()
	defer s.requests.mu.Unlock()
	if !s.requests.state.Running {
		s.requests.state = api.Return{}
	}
}

// BeginReturn begins to ask for the VMs that have left this host in a drain, unless that is under way.
func (s *Returner) BeginReturn(request api.ReturnRequest) (api.Return, error) {
	if _, isDraining := s.opts.Commands.Draining(); isDraining {
		return api.Return{}, fmt.Errorf("%w: this host is being drained; end that first", api.ErrConflict)
	}
	ctx, cancel := context.WithTimeout(context.Background(), listTime)
	defer cancel()
	vms, err := s.listAwayVMs(ctx, request)
	if err != nil {
		return api.Return{}, err
	}
	s.requests.mu.Lock()
	if !s.requests.state.Running {
		s.requests.options = request
		s.requests.state = api.Return{Running: len(vms) > 0, VMs: vms}
		if len(vms) > 0 {
			s.requests.begun <- struct{}{}
		}
	}
	s.requests.mu.Unlock()
	return s.Return(), nil
}

// listAwayVMs returns the VMs whose home is this host, wherever they run. Those that left in the last drain count
// too, unless they are known to have another home: an unreachable host tells none.
func (s *Returner) listAwayVMs(ctx context.Context, request api.ReturnRequest) (vms []api.ReturningVM, err error) {
	if from, until, ok := s.opts.Commands.LastDrain(); ok {
		list, err := s.opts.Migrations.List(api.Query{Limit: api.MaxList, Since: from})
		if err != nil {
			return nil, fmt.Errorf("list the VMs that have left: %w", err)
		}
		for _, m := range list.Items {
			isUnderWay := m.Role == string(migration.RoleSource) && m.Ended == nil
			isListed := slices.ContainsFunc(vms, func(vm api.ReturningVM) bool { return vm.VM == m.VM })
			isOfDrain := !m.Started.After(until) || m.Purpose == api.Purpose(planner.CauseDrain)
			if (records.HasMoved(&m) || isUnderWay) && isOfDrain && !isListed && m.Cause != records.CauseManager {
				vms = append(vms, api.ReturningVM{VM: m.VM, Name: m.VMName, Host: m.To, State: api.ReturnWaits})
			}
		}
		slices.Reverse(vms)
	}
	g, err := s.opts.Surveyor.Gather(ctx, s.opts.Hosts.ListLivePeers(), packing.Query{})
	reports := slices.DeleteFunc(g.Received, s.opts.Surveyor.IsOwn)
	away := s.listAwayOn(ctx, reports)
	for k, report := range reports {
		for _, vm := range away[k] {
			i := slices.IndexFunc(vms, func(listed api.ReturningVM) bool { return listed.VM == string(vm.VM) })
			initial := api.ReturnWaits
			if request.BoundOnly && vm.mayStay {
				initial = api.ReturnSkipped
			}
			switch isOwn := vm.Home == s.opts.ID; {
			case vm.IsRecovered && request.DrainedOnly:
			case !isOwn && i >= 0:
				vms = slices.Delete(vms, i, i+1)
			case isOwn && i >= 0:
				vms[i].Host, vms[i].State = report.Name, initial
			case isOwn && len(vms) < api.MaxList:
				id, name := packing.CutText(string(vm.VM), cluster.MaxText), packing.CutText(vm.Name, cluster.MaxText)
				vms = append(vms, api.ReturningVM{VM: id, Name: name, Host: report.Name, State: initial})
			}
		}
	}
	s.leaveToBalancer(vms, reports)
	return vms, err
}

// listAwayOn returns for each report the guests of its host that have a home, the running VMs first.
func (s *Returner) listAwayOn(ctx context.Context, reports []*packing.HostReport) [][]awayVM {
	away := make([][]awayVM, len(reports))
	ids := make([]planner.HostID, len(reports))
	for i, report := range reports {
		ids[i] = report.ID
		for _, vm := range report.VMs {
			if vm.Home != "" {
				away[i] = append(away[i], awayVM{VM: vm.Need.VM, Name: vm.Need.Name, Home: vm.Home, mayStay: vm.MayStay})
			}
		}
	}
	// Without an answer, the guests of the last drain are still known from this host's own records.
	for i, r := range cluster.CallAll[[]awayVM](ctx, s.opts.Mesh, s.opts.Hosts.Select(ids...), cluster.DefaultTimeout, methodAwayGuests, struct{}{}) {
		away[i] = append(away[i], r.Answer...)
	}
	return away
}

// findAgain notes the host of a VM that has moved on, and reports whether that is another one.
func (s *Returner) findAgain(ctx context.Context, vm *api.ReturningVM) bool {
	all, _ := s.listAwayVMs(ctx, api.ReturnRequest{}) // without a list it is not found
	i := slices.IndexFunc(all, func(other api.ReturningVM) bool { return other.VM == vm.VM && other.Host != vm.Host })
	if i >= 0 {
		vm.Host = all[i].Host
	}
	return i >= 0
}

// Run asks for the VMs when that is ordered, until ctx ends.
func (s *Returner) Run(ctx context.Context) {
	r := &s.requests
	for {
		select {
		case <-r.begun:
		case <-ctx.Done():
			return
		}

		s.awaitReturns(ctx, 0)
		asked := len(s.Return().VMs)
		s.addLateVMs(ctx)
		s.awaitReturns(ctx, asked)

		r.mu.Lock()
		r.state.Running = false
		r.mu.Unlock()
	}
}

// addLateVMs adds those that have left since the list was made: a drain may start a migration while it is being ended.
func (s *Returner) addLateVMs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	all, _ := s.listAwayVMs(ctx, s.requests.options) // another return finds what is missed

	s.requests.mu.Lock()
	defer s.requests.mu.Unlock()
	state := &s.requests.state
	for _, vm := range all {
		isListed := slices.ContainsFunc(state.VMs, func(listed api.ReturningVM) bool { return listed.VM == vm.VM })
		if !isListed && len(state.VMs) < api.MaxList {
			state.VMs = append(state.VMs, vm)
		}
	}
}

func (s *Returner) askReturn(ctx context.Context, vm *api.ReturningVM, isUnderWay bool) returnAnswer {
	h, id := s.opts.View.Host(), planner.VMID(vm.VM)
	incoming := slices.IndexFunc(h.Incoming, func(in planner.Incoming) bool { return in.Need.VM == id })
	switch own := state.FindVM(&h, id); {
	case incoming >= 0:
		return returnAnswer{State: api.ReturnMoves, isArriving: true, hasLanded: h.Incoming[incoming].Stranded}
	case slices.ContainsFunc(h.Leases, func(l planner.Lease) bool { return l.Need.VM == id }):
		return returnAnswer{State: api.ReturnMoves, isArriving: true}
	case slices.Contains(h.Outgoing, id):
		return returnAnswer{State: api.ReturnMoves, Reason: "it is still leaving"}
	case own != nil, records.HasArrived(s.opts.Migrations, id) && s.hasOtherGuest(&h, packing.CutText(vm.Name, cluster.MaxName)):
		return returnAnswer{State: api.ReturnDone}
	case h.Draining:
		return returnAnswer{State: api.ReturnStays, Reason: "this host is being drained again"}
	case len(h.Missing) > 0:
		return returnAnswer{State: api.ReturnWaits, Reason: "missing data: " + h.Missing[0]}
	case h.InMaintenance: // a manager ends that mode up to a minute after the command
		s.requests.closedAt = time.Now()
		return returnAnswer{State: api.ReturnWaits, Reason: h.ArrivalsFail}
	}
	expected := s.opts.Reservations.ListExpected() // before the question, since they may end just after it
	from, err := s.opts.Hosts.FindLivePeer(vm.Host)
	var a returnAnswer
	if err == nil {
		a, err = cluster.Call[returnAnswer](ctx, s.opts.Mesh, from, methodReturn, id)
	}
	switch {
	case a.IsGone && isUnderWay: // if it has moved, the next list of this host's VMs has it
		return returnAnswer{State: api.ReturnWaits, Reason: goneAnswer.Reason}
	case a.IsGone && s.findAgain(ctx, vm):
		return returnAnswer{State: api.ReturnWaits, Reason: "it has migrated to another host"}
	case err != nil:
		return returnAnswer{State: api.ReturnWaits, Reason: vm.Host + ": " + err.Error()}
	case a.IsDeleted, !slices.Contains([]api.ReturnState{api.ReturnWaits, api.ReturnMoves, api.ReturnAdvised}, a.State):
		a.State = api.ReturnStays
	}
	if a.Reason = packing.CutText(a.Reason, cluster.MaxText); a.State == api.ReturnStays && a.LacksCapacity {
		if len(expected) > 0 { // that drain may be over, or its VMs come and can then be sent on
			a.State, a.Reason = api.ReturnWaits, a.Reason+"; this host has reserved capacity for the drain of "+s.opts.Cluster.HostName(expected[0].By)
		}
		a = s.freeCapacity(ctx, id, from, a)
		if assumed := planner.ListAssumed(h); a.State == api.ReturnStays && len(assumed) > 0 {
			a.State, a.Reason = api.ReturnWaits, a.Reason+"; demand is only assumed for "+assumed[0]
		}
	}
	return a
}

// freeCapacity sends a VM on that another drain has brought here, if it keeps one of this host's own from returning. Two
// that have changed places would else wait for each other for good. It returns refused if there is no such VM.
func (s *Returner) freeCapacity(ctx context.Context, id planner.VMID, from planner.HostID, refused returnAnswer) returnAnswer {
	const (
		asideHosts = 16
		calmTime   = 2 * time.Minute // until this host's load is known without the VM that has left
	)
	if len(s.opts.View.Host().Outgoing) > 0 {
		s.requests.freedCapacityAt = time.Now()
		return returnAnswer{State: api.ReturnMoves, Reason: "another VM is leaving this host first"}
	}
	g, err := s.opts.Surveyor.Gather(ctx, s.opts.Hosts.ListLivePeers(), packing.Query{})
	if err != nil {
		return refused
	}
	guest, hosts := s.opts.Surveyor.NewCluster(&g).FindVMInTheWay(id, from, s.opts.ID)
	if guest == nil {
		if time.Since(s.requests.freedCapacityAt) < calmTime {
			refused.State = api.ReturnWaits
		}
		return refused
	}
	a, err := s.sendHome(ctx, sendRequest{vm: guest.Need.VM, home: guest.Home, asker: s.opts.ID, others: hosts[:min(len(hosts), asideHosts)]})
	switch {
	case err != nil || a.IsGone:
		return returnAnswer{State: api.ReturnWaits, Reason: refused.Reason}
	case a.State == api.ReturnAdvised:
		command := shell.FormatCommand("headroom migrate", "", guest.Need.Name, string(a.to))
		a.State, a.Reason = api.ReturnStays, fmt.Sprintf("%s; run `%s` here, and ask again", refused.Reason, command)
	case a.State == api.ReturnStays:
		a.Reason = fmt.Sprintf("%s; %s is in its way, and cannot leave: %s", refused.Reason, guest.Need.Name, a.Reason)
	default:
		a.Reason = guest.Need.Name + " is leaving to free capacity for it"
	}
	return a
}
