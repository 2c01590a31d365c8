package rooms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/migration"
	"headroom/agent/records"
	"headroom/planner"
	"headroom/planner/negotiate"
	"headroom/planner/room"
)

const (
	// returnTime is how long after its move a VM may be asked back.
	returnTime = week
	// waitTime is how long the hosts may say that they cannot send a VM yet, and moveTime how long
	// one VM may take.
	waitTime = 3 * time.Minute
	moveTime = time.Hour
	// retryTime is how long a VM whose return has failed is left alone.
	retryTime = 10 * time.Minute
)

// returns is the state of both ends: of the host that asks for its VMs, and of those that have them.
type returns struct {
	begun chan struct{} // has an element until runReturns has seen the order

	mu    sync.Mutex
	state api.Return // guarded by mu

	sending sync.Mutex
	tried   map[planner.VMID]time.Time // when a VM was last sent back; guarded by sending
}

// returnAnswer is what the host of a VM does about the wish to have it back.
type returnAnswer struct {
	State  api.ReturnState `json:"state"`
	Reason string          `json:"reason,omitempty"`
}

func hasMoved(m *api.Migration) bool {
	return m.Role == string(migration.RoleSource) && m.Outcome == string(negotiate.OutcomeMoved) && m.Ended != nil
}

// Return says how far the VMs have come back.
func (s *Service) Return() api.Return {
	s.returns.mu.Lock()
	defer s.returns.mu.Unlock()
	return api.Return{Running: s.returns.state.Running, VMs: append([]api.ReturningVM{}, s.returns.state.VMs...)}
}

// BeginReturn begins to ask for the VMs that have left this host in a drain, unless that is under way.
func (s *Service) BeginReturn() (api.Return, error) {
	if _, isDraining := s.opts.Orders.Draining(); isDraining {
		return api.Return{}, fmt.Errorf("%w: this host is being drained; end that first", api.ErrConflict)
	}
	ctx, cancel := context.WithTimeout(context.Background(), warnTime)
	defer cancel()
	vms, err := s.listAwayVMs(ctx)
	if err != nil {
		return api.Return{}, err
	}
	s.returns.mu.Lock()
	if !s.returns.state.Running {
		s.returns.state = api.Return{Running: len(vms) > 0, VMs: vms}
		if len(vms) > 0 {
			s.returns.begun <- struct{}{}
		}
	}
	s.returns.mu.Unlock()
	return s.Return(), nil
}

// listAwayVMs returns the VMs whose home is this host, wherever they run. Those that left in the last drain count
// too, unless they are known to have another home: an older agent keeps none, and a silent one tells none.
func (s *Service) listAwayVMs(ctx context.Context) (vms []api.ReturningVM, err error) {
	if from, until, ok := s.opts.Orders.LastDrain(); ok {
		list, err := s.opts.Migrations.List(api.Query{Limit: api.MaxList, Since: from})
		if err != nil {
			return nil, fmt.Errorf("list the VMs that have left: %w", err)
		}
		for _, m := range list.Items {
			isUnderWay := m.Role == string(migration.RoleSource) && m.Ended == nil
			isListed := slices.ContainsFunc(vms, func(vm api.ReturningVM) bool { return vm.VM == m.VM })
			if (hasMoved(&m) || isUnderWay) && !m.Started.After(until) && !isListed {
				vms = append(vms, api.ReturningVM{VM: m.VM, Name: m.VMName, Host: m.To, State: api.ReturnWaits})
			}
		}
		slices.Reverse(vms)
	}
	g, err := s.gatherSheets(ctx, s.listLivePeers(), room.Query{})
	for _, sheet := range g.sheets {
		for _, vm := range sheet.VMs {
			i := slices.IndexFunc(vms, func(listed api.ReturningVM) bool { return listed.VM == string(vm.Need.VM) })
			switch {
			case vm.Home == "" || s.isOwn(sheet):
			case vm.Home != s.opts.ID && i >= 0:
				vms = slices.Delete(vms, i, i+1)
			case vm.Home == s.opts.ID && i >= 0:
				vms[i].Host = sheet.Name
			case vm.Home == s.opts.ID && len(vms) < api.MaxList:
				vms = append(vms, api.ReturningVM{VM: string(vm.Need.VM), Name: vm.Need.Name, Host: sheet.Name, State: api.ReturnWaits})
			}
		}
	}
	return vms, err
}

// findAgain notes the host of a VM that has moved on, and reports whether that is another one.
func (s *Service) findAgain(ctx context.Context, vm *api.ReturningVM) bool {
	all, _ := s.listAwayVMs(ctx) // without a list it is not found
	i := slices.IndexFunc(all, func(other api.ReturningVM) bool { return other.VM == vm.VM && other.Host != vm.Host })
	if i >= 0 {
		vm.Host = all[i].Host
	}
	return i >= 0
}

// runReturns asks for one VM after the other when that is ordered, until ctx ends.
func (s *Service) runReturns(ctx context.Context) {
	r := &s.returns
	for {
		select {
		case <-r.begun:
		case <-ctx.Done():
			return
		}
		progress := time.Now()
		for i, vm := range s.Return().VMs {
			s.awaitReturn(ctx, &vm, &progress, func(a returnAnswer) {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.state.VMs[i].Host, r.state.VMs[i].State, r.state.VMs[i].Reason = vm.Host, a.State, a.Reason
			})
		}
		r.mu.Lock()
		r.state.Running = false
		r.mu.Unlock()
	}
}

// awaitReturn asks for a VM until it is here or stays away, and notes each answer. progress is when any
// VM was last seen to move.
func (s *Service) awaitReturn(ctx context.Context, vm *api.ReturningVM, progress *time.Time, note func(returnAnswer)) {
	began := time.Now()
	for isUnderWay := false; ctx.Err() == nil; {
		a := s.askReturn(ctx, vm, isUnderWay)
		if a.State == api.ReturnMoves {
			*progress, isUnderWay = time.Now(), true
		}
		isOpen := a.State == api.ReturnWaits || a.State == api.ReturnMoves
		if isOpen && (time.Since(*progress) > waitTime || time.Since(began) > moveTime) {
			a, isOpen = returnAnswer{api.ReturnStays, "it has not come in time: " + cmp.Or(a.Reason, "it is still being copied")}, false
		}
		if note(a); !isOpen {
			return
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
}

// hasJustLeft says whether the list of this host's VMs is too old to know that one has left.
func (s *Service) hasJustLeft(vm *planner.VM) bool {
	const listTime = 15 * time.Second
	m, ok := s.opts.Migrations.LatestOutgoing(string(vm.ID))
	return ok && hasMoved(&m.Migration) && time.Since(*m.Ended) < listTime && vm.History.LastMoved.Before(m.Started)
}

var errNotHere = refusedError{"it does not run there any more"}

func (s *Service) askReturn(ctx context.Context, vm *api.ReturningVM, isUnderWay bool) returnAnswer {
	h, id := s.opts.Host(), planner.VMID(vm.VM)
	switch own := findVM(&h, id); {
	case slices.ContainsFunc(h.Incoming, func(in planner.Incoming) bool { return in.Need.VM == id }):
		return returnAnswer{State: api.ReturnMoves}
	case slices.Contains(h.Outgoing, id):
		return returnAnswer{State: api.ReturnMoves, Reason: "it is still leaving"}
	case own != nil && s.hasJustLeft(own):
		return returnAnswer{api.ReturnWaits, "it has just left"}
	case own != nil:
		return returnAnswer{State: api.ReturnDone}
	case h.Draining:
		return returnAnswer{api.ReturnStays, "this host is being drained again"}
	case len(h.Missing) > 0:
		return returnAnswer{api.ReturnWaits, "missing data: " + h.Missing[0]}
	}
	from, err := s.findPeer(vm.Host)
	var a returnAnswer
	if err == nil {
		a, err = callHost[returnAnswer](ctx, s, from, methodReturn, id)
	}
	switch {
	case errors.Is(err, errNotHere) && !isUnderWay && s.findAgain(ctx, vm):
		return returnAnswer{api.ReturnWaits, "it has moved on"}
	case errors.Is(err, errTooOld), errors.Is(err, errNotHere) && !isUnderWay:
		return returnAnswer{api.ReturnStays, vm.Host + ": " + err.Error()}
	case err != nil: // if it has moved, the next list of this host's VMs has it
		return returnAnswer{api.ReturnWaits, vm.Host + ": " + err.Error()}
	case !slices.Contains([]api.ReturnState{api.ReturnWaits, api.ReturnMoves, api.ReturnAdvised}, a.State):
		a.State = api.ReturnStays
	}
	if a.Reason = cutText(a.Reason, maxProblem); a.State == api.ReturnStays {
		a.Reason += suggestRoom(&h)
	}
	return a
}

// suggestRoom continues a refusal with the VMs that drains have brought here. Two VMs that have changed places may
// each keep the other from returning.
func suggestRoom(h *planner.Host) string {
	var guests []string
	for i := range h.VMs {
		if home := h.VMs[i].Home.Host; home != "" && home != h.ID {
			guests = append(guests, h.VMs[i].Name)
		}
	}
	if len(guests) == 0 {
		return ""
	}
	return "; to make room, migrate a VM that another drain has brought here (" + joinFirst(guests) + "), and ask again"
}

// answerReturn sends a VM back to its home, if this host's planner has nothing
// against it. That host gets no more than it could with a good offer: mode, pause and rules all hold.
func (s *Service) answerReturn(ctx context.Context, to planner.HostID, id planner.VMID) (returnAnswer, error) {
	if !s.returns.sending.TryLock() {
		return returnAnswer{api.ReturnWaits, "another VM is being weighed"}, nil
	}
	defer s.returns.sending.Unlock()
	now, p := time.Now(), s.opts.Policy()
	maps.DeleteFunc(s.returns.tried, func(_ planner.VMID, at time.Time) bool { return now.Sub(at) > retryTime })
	h, _ := s.hostWithHolds(now)
	h = h.WithAssumedDemand()
	vm := findVM(&h, id)
	switch {
	case vm == nil && h.HasOrGets(id), slices.ContainsFunc(h.Incoming, func(in planner.Incoming) bool { return in.Need.VM == id }):
		return returnAnswer{api.ReturnWaits, "it is still arriving at " + h.Name}, nil
	case vm == nil:
		return returnAnswer{}, errNotHere
	}
	vm = new(*vm)
	vm.MovesDisks = vm.MovesDisks || vm.Home.WithDisks
	if a, isFinal := s.checkReturn(vm, &h, to, now); isFinal {
		return a, nil
	}
	offers := s.opts.Cluster.Probe(ctx, room.NeedToReturn(vm, &h, now), []planner.HostID{to})
	if len(offers) == 0 {
		return returnAnswer{}, errors.New("the probe cannot be encoded")
	}
	offers[0].At = now
	if refusals := room.RefuseReturn(vm, &h, &offers[0], p); len(refusals) > 0 {
		a := returnAnswer{api.ReturnStays, records.JoinRefusals(refusals)}
		if slices.ContainsFunc(refusals, isPassing) {
			a.State = api.ReturnWaits
		}
		return a, nil
	}
	if mode := cmp.Or(vm.Policy.Mode, p.Mode); mode != planner.ModeAuto {
		return returnAnswer{api.ReturnAdvised, fmt.Sprintf("its mode is %s, so only an operator of %s moves it", mode, s.opts.Name)}, nil
	}
	s.returns.tried[id] = now
	if err := s.opts.StartMigration(ctx, *vm, to); err != nil {
		return returnAnswer{api.ReturnStays, err.Error()}, nil
	}
	s.publishEvent("drain", vm.Name+" returns to "+s.opts.Cluster.HostName(to))
	return returnAnswer{State: api.ReturnMoves}, nil
}

// isPassing says whether a refusal may be gone in a moment.
func isPassing(r planner.Refusal) bool {
	return slices.Contains([]planner.RefusalKind{planner.RefuseConcurrency, planner.RefuseUnreachable,
		planner.RefuseUnhealthy, planner.RefuseMissingData, planner.RefuseBusy}, r.Kind)
}

// checkReturn returns what this host can answer without asking the other one.
func (s *Service) checkReturn(vm *planner.VM, h *planner.Host, to planner.HostID, now time.Time) (a returnAnswer, isFinal bool) {
	p := s.opts.Policy()
	frozen, tried := planner.WhyFrozen(now, *h, p), s.returns.tried[vm.ID]
	last, _ := s.opts.Migrations.LatestOutgoing(string(vm.ID))
	switch {
	case vm.Busy != "" && !room.IsAwayFrom(vm, to):
		return returnAnswer{api.ReturnWaits, "waits until this ends: " + vm.Busy}, true
	case !room.IsAwayFrom(vm, to) || vm.Home.Host == "" && now.Sub(vm.History.LastMoved) > returnTime:
		return returnAnswer{api.ReturnStays, "it has not left that host in a drain of the last week"}, true
	case slices.Contains(h.Outgoing, vm.ID), tried.After(vm.History.LastMoved) && (last.Ended == nil || hasMoved(&last.Migration)):
		return returnAnswer{State: api.ReturnMoves}, true
	case tried.After(vm.History.LastMoved):
		return returnAnswer{api.ReturnStays, "its migration has failed: " + last.Reason}, true
	case slices.ContainsFunc(s.opts.Orders.Answers(now), func(a planner.Answer) bool { return a.VM == vm.ID && !a.Approve }):
		return returnAnswer{api.ReturnStays, "an operator has rejected its move"}, true
	case h.Paused != "":
		return returnAnswer{api.ReturnStays, h.Paused}, true
	case len(frozen) > 0:
		return returnAnswer{api.ReturnWaits, frozen[0]}, true
	case len(h.Outgoing) >= p.MaxOutgoing:
		return returnAnswer{api.ReturnWaits, "another VM is leaving " + h.Name}, true
	}
	return a, false
}
