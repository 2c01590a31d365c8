package maintenance

import (
	"cmp"
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/planner"
)

// The home asks for its VMs in order. Whether one may start beside those that are being copied is decided by its
// present host, with the rule of a drain: see planner.Host.ChooseConcurrency. Any other answer counts only once no
// VM is under way, because a VM that is still arriving can be the cause of a refusal.

// The pause between two looks at the VMs is a tenth of the time for which nothing has changed, within these bounds.
const (
	leastReturnPause = 100 * time.Millisecond
	mostReturnPause  = time.Second
)

// replicationTime covers the half hour after which Proxmox VE repeats a failed job.
const replicationTime = 40 * time.Minute

// awaitedVM is a VM that the home has asked for.
type awaitedVM struct {
	api.ReturningVM
	answer returnAnswer // the latest
	// since is when it was first asked for, or last seen to arrive.
	since      time.Time
	isUnderWay bool
	// concurrency is returnAnswer.Concurrency of its migration.
	concurrency int
}

func (vm *awaitedVM) isOpen() bool {
	return vm.answer.State == api.ReturnWaits || vm.answer.State == api.ReturnMoves
}

// returnQueue is the state of awaitReturns.
type returnQueue struct {
	waiting []api.ReturningVM
	asked   []*awaitedVM
	// movedAt is when any VM was last seen to move, and changedAt when an answer last differed from the one before.
	movedAt, changedAt time.Time
	// replicationAwaitedAt is when a VM last waited for its replication.
	replicationAwaitedAt time.Time
}

// awaitReturns asks for the VMs of the list from a position on, until each is here or stays away.
func (s *Returner) awaitReturns(ctx context.Context, position int) {
	q := &returnQueue{movedAt: time.Now(), changedAt: time.Now()}
	isSkipped := func(vm api.ReturningVM) bool { return vm.State == api.ReturnSkipped }
	q.waiting = slices.DeleteFunc(s.Return().VMs[position:], isSkipped)

	for ctx.Err() == nil && len(q.waiting)+len(q.asked) > 0 {
		if len(q.asked) == 0 {
			q.takeNext()
		}

		for _, vm := range q.asked {
			s.noteAnswer(q, vm, s.askReturn(ctx, &vm.ReturningVM, vm.isUnderWay))
		}

		q.asked = slices.DeleteFunc(q.asked, func(vm *awaitedVM) bool { return !vm.isOpen() })
		if len(q.asked) == 0 {
			continue
		}

		s.askForNext(ctx, q)

		select {
		case <-time.After(min(max(leastReturnPause, time.Since(q.changedAt)/10), mostReturnPause)):
		case <-ctx.Done():
		}
	}
}

// takeNext moves the first waiting VM to those that are asked for.
func (q *returnQueue) takeNext() *awaitedVM {
	vm := &awaitedVM{ReturningVM: q.waiting[0], since: time.Now()}
	q.waiting = q.waiting[1:]
	q.asked = append(q.asked, vm)

	return vm
}

// countCopies returns how many VMs use the link, and whether each of them tolerates one more. A VM for which the home
// has no lease yet tolerates none, because the next probe would not count it.
func (q *returnQueue) countCopies() (copies int, toleratesMore bool) {
	limit := len(q.asked) + 1
	for _, vm := range q.asked {
		if !vm.answer.isArriving {
			return 0, false
		}

		if !vm.answer.hasLanded {
			copies++
			limit = min(limit, vm.concurrency)
		}
	}

	return copies, copies < limit
}

// askForNext starts the next VM beside those under way, if its host agrees.
func (s *Returner) askForNext(ctx context.Context, q *returnQueue) {
	copies, toleratesMore := q.countCopies()
	if len(q.waiting) == 0 || !toleratesMore {
		return
	}

	from, err := s.opts.Hosts.FindLivePeer(q.waiting[0].Host)
	if err != nil {
		return
	}

	request := concurrentReturn{VM: planner.VMID(q.waiting[0].VM), Copies: copies}
	answer, err := cluster.Call[returnAnswer](ctx, s.opts.Mesh, from, methodReturnConcurrently, request)
	if err == nil && answer.State == api.ReturnMoves {
		s.noteAnswer(q, q.takeNext(), returnAnswer{State: api.ReturnMoves, Concurrency: answer.Concurrency})
	}
}

// noteAnswer applies the time limits to an answer, and shows it in the state of the return.
func (s *Returner) noteAnswer(q *returnQueue, vm *awaitedVM, answer returnAnswer) {
	now := time.Now()
	if answer.State == api.ReturnMoves {
		q.movedAt = now
		vm.isUnderWay = true
		vm.concurrency = cmp.Or(answer.Concurrency, vm.concurrency)
	}

	if answer.isArriving { // disks may take hours
		vm.since = now
	}

	hasJustOpened := now.Sub(s.requests.closedAt) < reopenTime
	if answer.State == api.ReturnStays && !answer.IsDeleted && !vm.isUnderWay && hasJustOpened {
		answer = returnAnswer{State: api.ReturnWaits, Reason: "the maintenance mode has only just ended"}
	}

	if answer.State != vm.answer.State || answer.hasLanded != vm.answer.hasLanded {
		q.changedAt = now
	}

	vm.answer = answer

	isOverdue := now.Sub(q.movedAt) > waitTime || now.Sub(vm.since) > migrationTime
	if answer.AwaitsReplication {
		q.replicationAwaitedAt, vm.since = now, now
		isOverdue = now.Sub(q.movedAt) > replicationTime
	} else if now.Sub(q.replicationAwaitedAt) < waitTime { // a job that has just succeeded may still hold its lock
		isOverdue = false
	}

	if vm.isOpen() && isOverdue {
		reason := "it has not arrived in time: " + cmp.Or(answer.Reason, "it is still being copied")
		vm.answer = returnAnswer{State: api.ReturnStays, Reason: reason}
	}

	s.requests.showAnswer(vm)
}

// showAnswer updates a VM in the list, or removes it if it was deleted.
func (r *requests) showAnswer(vm *awaitedVM) {
	r.mu.Lock()
	defer r.mu.Unlock()

	i := slices.IndexFunc(r.state.VMs, func(listed api.ReturningVM) bool { return listed.VM == vm.VM })
	switch {
	case i < 0: // a peer has listed it twice
	case vm.answer.IsDeleted:
		r.state.VMs = slices.Delete(r.state.VMs, i, i+1)
	default:
		listed := &r.state.VMs[i]
		listed.Host = vm.Host
		listed.State = vm.answer.State
		listed.Reason = vm.answer.Reason
	}
}
