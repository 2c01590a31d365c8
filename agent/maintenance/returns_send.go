package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	// A home may have a VM's return tried maxAttempts times, and again retryTime after the last one. So each new
	// command retries at once, and a compromised home cannot keep a VM migrating.
	maxAttempts = 3
	retryTime   = 10 * time.Minute
	// approvalTime is how long an operator's approval of a return lasts.
	approvalTime = 24 * time.Hour
)

// ErrBusy is wrapped by an error of Options.StartMigration if a job of the guest has begun since the last inventory.
var ErrBusy = errors.New("waits until this ends")

// ErrChanged is wrapped by such an error if the guest's needs are no longer those that the hosts were asked about.
var ErrChanged = errors.New("have changed since the other hosts were asked whether they could take it: try again")

// sender is the state of the host that has the VMs.
type sender struct {
	mu        sync.Mutex // held while a request is answered
	attempts  map[planner.VMID]attempt
	approvals map[planner.HostID]approval // by the home
}

// approval is an operator's command to let VMs return.
type approval struct {
	at            time.Time
	deletesSource bool
}

// attempt is the latest return of a VM.
type attempt struct {
	at    time.Time
	count int
	// isReported is true once its failure has been answered. A further request belongs to a new command.
	isReported bool
}

// returnAnswer is what the host of a VM does about the request to send it back.
type returnAnswer struct {
	State  api.ReturnState `json:"state"`
	Reason string          `json:"reason,omitempty"`
	// LacksCapacity is true if the VM stays only because of the VMs that run at its home.
	LacksCapacity bool `json:"lacks_room,omitempty"`
	// IsGone is true if the host does not have the VM.
	IsGone bool `json:"is_gone,omitempty"`
	// IsDeleted is true if the host has evidence that the VM was deleted on purpose.
	IsDeleted bool `json:"is_deleted,omitempty"`
	// AwaitsReplication is true if the VM waits for the next run of its replication job.
	AwaitsReplication bool `json:"awaits_replication,omitempty"`
	// Concurrency is how many migrations may share the link with the one that has just been started, including itself.
	Concurrency int `json:"concurrency,omitempty"`

	to         string // the host that is advised
	isArriving bool   // the home itself sees the VM arrive
	hasLanded  bool   // its copy has ended
}

// concurrentReturn asks for a VM while others are returning.
type concurrentReturn struct {
	VM planner.VMID `json:"vm"`
	// Copies is how many of them use the link of their home.
	Copies int `json:"copies"`
}

var goneAnswer = returnAnswer{State: api.ReturnStays, Reason: "it is no longer on that host", IsGone: true}

// sendRequest asks to migrate a VM to its home, or else to the first of some other hosts that takes it.
type sendRequest struct {
	vm     planner.VMID
	home   planner.HostID
	others []planner.HostID
	// asker is the host whose VMs return: the VM's home, or this host if the VM is in their way.
	asker planner.HostID
	// copies is as in concurrentReturn.
	copies int
}

// ApproveReturn lets the VMs that are away or leaving now return to a host whatever their mode is. Only an operator may call it.
func (s *Returner) ApproveReturn(home string, r api.ReturnApproval) error {
	id := s.opts.ID
	if home != s.opts.Name && home != string(id) {
		var err error
		if id, err = s.opts.Hosts.FindLivePeer(home); err != nil {
			return fmt.Errorf("host %.100q: %w: %w", home, api.ErrNotFound, err)
		}
	}
	s.sender.mu.Lock()
	defer s.sender.mu.Unlock()
	s.sender.approvals[id] = approval{at: time.Now(), deletesSource: r.DeleteSource}
	maps.DeleteFunc(s.sender.attempts, func(_ planner.VMID, a attempt) bool { return a.isReported })
	return nil
}

// answerReturn sends a VM back to its home. That host is not trusted: the restrictions of planner.CauseReturn
// and all rules hold.
func (s *Returner) answerReturn(ctx context.Context, home planner.HostID, id planner.VMID) (returnAnswer, error) {
	answer, err := s.sendHome(ctx, sendRequest{vm: id, home: home, asker: home})
	if isFinal := answer.State == api.ReturnStays || answer.State == api.ReturnAdvised; isFinal && s.isDeleted(ctx, id) {
		return returnAnswer{State: api.ReturnStays, Reason: "it has been deleted", IsDeleted: true}, nil
	}
	return answer, err
}

// answerConcurrentReturn is answerReturn for a VM that would share the link with others.
func (s *Returner) answerConcurrentReturn(ctx context.Context, home planner.HostID, r concurrentReturn) (returnAnswer, error) {
	return s.sendHome(ctx, sendRequest{vm: r.VM, home: home, asker: home, copies: r.Copies})
}

func (s *Returner) isDeleted(ctx context.Context, id planner.VMID) bool {
	if s.opts.Deletions == nil {
		return false
	}
	deletion, err := s.opts.Deletions.FindDeletion(ctx, string(id))
	return err == nil && deletion.IsDeleted
}

// sendHome starts the migration that is asked for, or says why it does not.
func (s *Returner) sendHome(ctx context.Context, r sendRequest) (returnAnswer, error) {
	if !s.sender.mu.TryLock() {
		return returnAnswer{State: api.ReturnWaits, Reason: "another return is being checked"}, nil
	}
	defer s.sender.mu.Unlock()
	now := time.Now()
	h, _ := s.opts.Reservations.HostWithHolds(now)
	h = h.WithAssumedDemand()
	if answer, isFinal := s.checkProgress(&h, r.vm); isFinal {
		return answer, nil
	}
	vm, err := s.findReturning(ctx, &h, r.vm)
	if err != nil || vm == nil {
		return goneAnswer, err
	}
	if answer, isFinal := s.checkReturn(vm, &h, r.home, now); isFinal {
		return answer, nil
	}
	concurrency := h.ChooseConcurrency(vm, r.home, s.opts.View.Policy())
	if max(len(h.Outgoing), r.copies) >= concurrency {
		return returnAnswer{State: api.ReturnWaits, Reason: "another VM is leaving " + h.Name}, nil
	}
	if name := findArrivingCompanion(vm, &h); name != "" { // whose home is only known once it is here
		return returnAnswer{State: api.ReturnWaits, Reason: name + ", with which it must stay, is still arriving"}, nil
	}
	offers := s.opts.Cluster.Probe(ctx, packing.NeedToReturn(vm, &h, now), append([]planner.HostID{r.home}, r.others...))
	if len(offers) == 0 {
		return returnAnswer{}, errors.New("the probe cannot be encoded")
	}
	to, refused := chooseOffer(vm, &h, offers, s.opts.View.Policy(), now)
	if to == "" {
		return refused, nil
	}
	name := s.opts.Cluster.HostName(to)
	if why := s.whyOnlyAdvised(vm, r.asker, name); why != "" {
		return returnAnswer{State: api.ReturnAdvised, Reason: why, to: name}, nil
	}
	vm.DeletesSource = s.isApproved(vm, r.asker) && s.sender.approvals[r.asker].deletesSource
	err = s.opts.StartMigration(ctx, *vm, to, planner.CauseReturn)
	if errors.Is(err, ErrBusy) || errors.Is(err, ErrChanged) {
		return returnAnswer{State: api.ReturnWaits, Reason: err.Error()}, nil
	}
	s.sender.attempts[r.vm] = attempt{at: now, count: s.sender.attempts[r.vm].count + 1, isReported: err != nil}
	if err != nil {
		return returnAnswer{State: api.ReturnStays, Reason: err.Error()}, nil
	}
	if to == r.home {
		s.opts.Notifier.PublishEvent("drain", vm.Name+" returns to "+name)
	} else {
		s.opts.Notifier.PublishEvent("drain", vm.Name+" moves on to "+name+", so that another VM can return")
	}
	return returnAnswer{State: api.ReturnMoves, Concurrency: concurrency}, nil
}

// findArrivingCompanion names a VM on its way to the host with which another must stay; empty: there is none.
func findArrivingCompanion(vm *planner.VM, h *planner.Host) string {
	own := packing.RequirementsOf(vm)
	for i := range h.Incoming {
		if other := &h.Incoming[i].Need; own.StaysWith(other) {
			return cmp.Or(other.Name, string(other.VM))
		}
	}
	return ""
}

// checkProgress answers for a VM that is migrating, or whose return has just ended.
func (s *Returner) checkProgress(h *planner.Host, id planner.VMID) (answer returnAnswer, isFinal bool) {
	maps.DeleteFunc(s.sender.attempts, func(vm planner.VMID, a attempt) bool {
		m, _ := s.opts.Migrations.LatestOutgoing(string(vm))
		hasSucceeded := records.HasMoved(&m.Migration) && !m.MovedBack && !m.Started.Before(a.at)
		isOld := time.Since(a.at) > retryTime && !slices.Contains(h.Outgoing, vm) && (m.Ended == nil || time.Since(*m.Ended) > retryTime)
		return hasSucceeded || isOld
	})
	tried, wasTried := s.sender.attempts[id]
	isOpen := wasTried && !tried.isReported
	last, _ := s.opts.Migrations.LatestOutgoing(string(id))
	isListed := state.FindVM(h, id) != nil
	isArriving := h.IsArriving(id)
	switch {
	case isArriving, !isListed && h.HasOrGets(id):
		return returnAnswer{State: api.ReturnWaits, Reason: "it is still arriving at " + h.Name}, true
	case slices.Contains(h.Outgoing, id), isOpen && (last.Ended == nil || last.Started.Before(tried.at)):
		return returnAnswer{State: api.ReturnMoves}, true
	case isOpen:
		tried.isReported = true
		s.sender.attempts[id] = tried
		return returnAnswer{State: api.ReturnStays, Reason: "its migration has failed: " + last.Reason}, true
	case tried.count >= maxAttempts:
		why := fmt.Sprintf("its return has failed %d times; try again in %s, or use `headroom migrate`", tried.count, retryTime)
		return returnAnswer{State: api.ReturnStays, Reason: why}, true
	case !isListed && records.HasJustLeft(s.opts.Migrations, id, time.Now()):
		return returnAnswer{State: api.ReturnWaits, Reason: "it has just left " + h.Name}, true
	case len(h.Missing) > 0: // the list of VMs may not be there yet
		return returnAnswer{State: api.ReturnWaits, Reason: "missing data on " + h.Name + ": " + h.Missing[0]}, true
	}
	return answer, false
}

// findReturning returns a guest of this host with the options of the drains that have moved it; nil: there is none.
// A running VM gets those options in h too.
func (s *Returner) findReturning(ctx context.Context, h *planner.Host, id planner.VMID) (*planner.VM, error) {
	h.VMs = slices.Clone(h.VMs)
	vm := state.FindVM(h, id)
	if _, hasHome := s.homes.Load()[id]; vm == nil && hasHome {
		guests, err := s.opts.ListOffline(ctx, id)
		if err != nil {
			return nil, err
		}
		vm = state.FindVM(&planner.Host{VMs: guests}, id)
	}
	if vm != nil {
		vm.MovesDisks = vm.MovesDisks || vm.Home.WithDisks
		vm.Limits = vm.Home.Limits
		vm.IsRequested = true
		vm.SetRestartConsent(vm.Home.RestartContainers)
	}
	return vm, nil
}

// checkReturn returns what this host can answer without asking the other one.
func (s *Returner) checkReturn(vm *planner.VM, h *planner.Host, to planner.HostID, now time.Time) (a returnAnswer, isFinal bool) {
	p := s.opts.View.Policy()
	restrictions := planner.CauseReturn.HostRefusals(now, h, &p)
	isRejected := slices.ContainsFunc(s.opts.Commands.Answers(now), func(a planner.Answer) bool { return a.VM == vm.ID && !a.Approve })
	blockers := vm.FindBlockers(blocker.Return)

	switch {
	case blockers.HasPassing() && !packing.IsAwayFrom(vm, to): // its home may not be recorded yet
		return returnAnswer{State: api.ReturnWaits, Reason: blockers.Keep(blocker.Blocker.IsPassing).Describe()}, true
	case !packing.IsAwayFrom(vm, to) || vm.Home.Host == "" && now.Sub(vm.History.LastMoved) > returnTime:
		return returnAnswer{State: api.ReturnStays, Reason: "it has not left that host in a drain of the last week"}, true
	case vm.Home.IsRecovery && vm.Blockers.LacksOnlyReplica():
		why := "its replication to " + s.opts.Cluster.HostName(to) + " has yet to succeed"
		return returnAnswer{State: api.ReturnWaits, Reason: why, AwaitsReplication: true}, true
	case vm.Method == planner.MethodRestart && vm.Home.IsRecovery:
		why := "its return would restart it: " + s.adviseCommand(vm, s.opts.Cluster.HostName(to))
		return returnAnswer{State: api.ReturnStays, Reason: why}, true
	case vm.Method == planner.MethodOffline && !vm.Home.Offline, vm.Method == planner.MethodRestart && !vm.Home.RestartContainers:
		why := "it has been started or shut off since the drain: " + s.adviseCommand(vm, s.opts.Cluster.HostName(to))
		return returnAnswer{State: api.ReturnStays, Reason: why}, true
	case vm.Method == planner.MethodRestart && h.Learned.RestartRefusals(vm.ID, vm.Home.Since) != nil:
		why := "its last restart has failed, and is not repeated: " + s.adviseCommand(vm, s.opts.Cluster.HostName(to))
		return returnAnswer{State: api.ReturnStays, Reason: why}, true
	case isRejected:
		return returnAnswer{State: api.ReturnStays, Reason: "an operator has rejected its migration"}, true
	case len(restrictions) > 0 && isMomentary(restrictions[0]):
		return returnAnswer{State: api.ReturnWaits, Reason: restrictions[0].Text}, true
	case len(restrictions) > 0:
		return returnAnswer{State: api.ReturnStays, Reason: restrictions[0].Text}, true
	}
	return a, false
}

// isApproved reports whether an operator has approved the return to a host after the VM had begun to leave it.
func (s *Returner) isApproved(vm *planner.VM, asker planner.HostID) bool {
	at := s.sender.approvals[asker].at
	return time.Since(at) < approvalTime && !cmp.Or(vm.Home.Since, vm.History.LastMoved).After(at)
}

// whyOnlyAdvised says why a VM's return needs an operator; empty: it does not, or one has approved it.
func (s *Returner) whyOnlyAdvised(vm *planner.VM, asker planner.HostID, to string) string {
	mode := cmp.Or(vm.Policy.Mode, s.opts.View.Policy().Mode)
	if mode == planner.ModeAuto || s.isApproved(vm, asker) || !planner.CauseReturn.Restrictions().Mode {
		return ""
	}
	return fmt.Sprintf("its mode is %s, and %s has no approval of its return: %s", mode, s.opts.Name, s.adviseCommand(vm, to))
}

// plainName matches the names that a shell passes on as they are.
var plainName = regexp.MustCompile(`^\w[\w.+-]*$`)

// adviseCommand says how an operator migrates a VM of this host.
func (s *Returner) adviseCommand(vm *planner.VM, to string) string {
	name := vm.Name
	if !plainName.MatchString(name) {
		name = string(vm.ID)
	}
	args := slices.Concat([]string{"headroom", "migrate"}, listMigrateFlags(vm), []string{name, to})
	return fmt.Sprintf("run `%s` on %s", strings.Join(args, " "), s.opts.Name)
}

// listMigrateFlags returns the flags of `headroom migrate` that a VM needs.
func listMigrateFlags(vm *planner.VM) (flags []string) {
	if vm.Blockers.Has(blocker.LocalDisks) {
		flags = append(flags, "--with-disks")
	}
	if vm.Home.Overcommit {
		flags = append(flags, "--overcommit")
	}
	switch vm.Method {
	case planner.MethodOffline:
		return append(flags, "--offline")
	case planner.MethodRestart:
		return append(flags, "--restart-containers")
	}
	if vm.Limits.AllowThrottling {
		flags = append(flags, "--allow-throttling")
	}
	if vm.Limits.MaxDowntime > 0 {
		flags = append(flags, "--max-downtime", vm.Limits.MaxDowntime.String())
	}
	return flags
}

// chooseOffer returns the host of the first offer against which nothing speaks, or else the answer for the first.
func chooseOffer(vm *planner.VM, h *planner.Host, offers []planner.Offer, p planner.Policy, now time.Time) (to planner.HostID, a returnAnswer) {
	for i := range offers {
		offers[i].At = now
		switch refusals := packing.RefuseReturn(vm, h, &offers[i], p); {
		case i > 0 && vm.Backup.IsLostOn(offers[i].Name): // making way is optional
		case len(refusals) == 0:
			return offers[i].Host, returnAnswer{}
		case i > 0:
		case slices.ContainsFunc(refusals, isMomentary):
			return "", returnAnswer{State: api.ReturnWaits, Reason: records.JoinRefusals(refusals)}
		default:
			a = returnAnswer{State: api.ReturnStays, Reason: records.JoinRefusals(refusals), LacksCapacity: packing.IsForLackOfCapacity(refusals)}
		}
	}
	return "", a
}

// isMomentary says whether a refusal may be gone in a moment.
func isMomentary(r planner.Refusal) bool {
	return slices.Contains([]planner.RefusalKind{planner.RefuseConcurrency, planner.RefuseUnreachable,
		planner.RefuseUnhealthy, planner.RefuseMissingData, planner.RefuseBusy}, r.Kind)
}
