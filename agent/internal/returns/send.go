package returns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/node"
	"headroom/agent/records"
	"headroom/planner"
	"headroom/planner/room"
)

// This file has the end of a return at which the VM runs. return.go has the one that asks for it.

// returnAnswer is what the host of a VM does about the wish to have it back.
type returnAnswer struct {
	State  api.ReturnState `json:"state"`
	Reason string          `json:"reason,omitempty"`
	// LacksRoom says that the VM stays only because of the VMs that run at its home.
	LacksRoom bool `json:"lacks_room,omitempty"`

	to string // the host that is advised
}

// answerReturn sends a VM back to its home, if this host's planner has nothing
// against it. That host gets no more than it could with a good offer: mode, pause and rules all hold.
func (s *Returner) answerReturn(ctx context.Context, to planner.HostID, id planner.VMID) (returnAnswer, error) {
	return s.sendHome(ctx, id, to, nil)
}

// sendHome begins to move a VM to its home, or else to the first of some other hosts that takes it.
func (s *Returner) sendHome(ctx context.Context, id planner.VMID, home planner.HostID, others []planner.HostID) (returnAnswer, error) {
	if !s.returns.sending.TryLock() {
		return returnAnswer{State: api.ReturnWaits, Reason: "another VM is being weighed"}, nil
	}
	defer s.returns.sending.Unlock()
	now, p := time.Now(), s.node.Policy()
	maps.DeleteFunc(s.returns.tried, func(_ planner.VMID, at time.Time) bool { return now.Sub(at) > retryTime })
	h, _ := s.holds.HostWithHolds(now)
	h = h.WithAssumedDemand()
	vm := node.FindVM(&h, id)
	switch {
	case vm == nil && h.HasOrGets(id), slices.ContainsFunc(h.Incoming, func(in planner.Incoming) bool { return in.Need.VM == id }):
		return returnAnswer{State: api.ReturnWaits, Reason: "it is still arriving at " + h.Name}, nil
	case vm == nil:
		return returnAnswer{}, errNotHere
	}
	vm = new(*vm)
	vm.MovesDisks = vm.MovesDisks || vm.Home.WithDisks
	if a, isFinal := s.checkReturn(vm, &h, home, now); isFinal {
		return a, nil
	}
	offers := s.node.Cluster.Probe(ctx, room.NeedToReturn(vm, &h, now), append([]planner.HostID{home}, others...))
	if len(offers) == 0 {
		return returnAnswer{}, errors.New("the probe cannot be encoded")
	}
	to, refused := chooseOffer(vm, &h, offers, p, now)
	if to == "" {
		return refused, nil
	}
	name := s.node.Cluster.HostName(to)
	if mode := cmp.Or(vm.Policy.Mode, p.Mode); mode != planner.ModeAuto {
		why := fmt.Sprintf("its mode is %s, so only an operator of %s moves it", mode, s.node.Name)
		return returnAnswer{State: api.ReturnAdvised, Reason: why, to: name}, nil
	}
	s.returns.tried[id] = now
	if err := s.node.StartMigration(ctx, *vm, to, planner.CauseReturn); err != nil {
		return returnAnswer{State: api.ReturnStays, Reason: err.Error()}, nil
	}
	if to == home {
		s.node.PublishEvent("drain", vm.Name+" returns to "+name)
	} else {
		s.node.PublishEvent("drain", vm.Name+" moves on to "+name+", so that another VM can return")
	}
	return returnAnswer{State: api.ReturnMoves}, nil
}

// chooseOffer returns the host of the first offer against which nothing speaks, or else the answer for the first.
func chooseOffer(vm *planner.VM, h *planner.Host, offers []planner.Offer, p planner.Policy, now time.Time) (to planner.HostID, a returnAnswer) {
	for i := range offers {
		offers[i].At = now
		switch refusals := room.RefuseReturn(vm, h, &offers[i], p); {
		case len(refusals) == 0:
			return offers[i].Host, returnAnswer{}
		case i > 0:
		case slices.ContainsFunc(refusals, isMomentary):
			return "", returnAnswer{State: api.ReturnWaits, Reason: records.JoinRefusals(refusals)}
		default:
			a = returnAnswer{State: api.ReturnStays, Reason: records.JoinRefusals(refusals), LacksRoom: room.IsForLackOfRoom(refusals)}
		}
	}
	return "", a
}

// isMomentary says whether a refusal may be gone in a moment.
func isMomentary(r planner.Refusal) bool {
	return slices.Contains([]planner.RefusalKind{planner.RefuseConcurrency, planner.RefuseUnreachable,
		planner.RefuseUnhealthy, planner.RefuseMissingData, planner.RefuseBusy}, r.Kind)
}

// checkReturn returns what this host can answer without asking the other one.
func (s *Returner) checkReturn(vm *planner.VM, h *planner.Host, to planner.HostID, now time.Time) (a returnAnswer, isFinal bool) {
	p := s.node.Policy()
	frozen, tried := planner.CauseReturn.HostRefusals(now, h, &p), s.returns.tried[vm.ID]
	last, _ := s.node.Migrations.LatestOutgoing(string(vm.ID))
	switch {
	case vm.Busy != "" && !room.IsAwayFrom(vm, to):
		return returnAnswer{State: api.ReturnWaits, Reason: "waits until this ends: " + vm.Busy}, true
	case !room.IsAwayFrom(vm, to) || vm.Home.Host == "" && now.Sub(vm.History.LastMoved) > returnTime:
		return returnAnswer{State: api.ReturnStays, Reason: "it has not left that host in a drain of the last week"}, true
	case slices.Contains(h.Outgoing, vm.ID), tried.After(vm.History.LastMoved) && (last.Ended == nil || node.HasMoved(&last.Migration)):
		return returnAnswer{State: api.ReturnMoves}, true
	case tried.After(vm.History.LastMoved):
		return returnAnswer{State: api.ReturnStays, Reason: "its migration has failed: " + last.Reason}, true
	case slices.ContainsFunc(s.node.Orders.Answers(now), func(a planner.Answer) bool { return a.VM == vm.ID && !a.Approve }):
		return returnAnswer{State: api.ReturnStays, Reason: "an operator has rejected its move"}, true
	case h.Paused != "":
		return returnAnswer{State: api.ReturnStays, Reason: h.Paused}, true
	case len(frozen) > 0:
		return returnAnswer{State: api.ReturnWaits, Reason: frozen[0].Text}, true
	case len(h.Outgoing) >= p.MaxOutgoing:
		return returnAnswer{State: api.ReturnWaits, Reason: "another VM is leaving " + h.Name}, true
	}
	return a, false
}
