package advice

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/peers"
	"headroom/agent/work"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	methodSnapshot = "plan-snapshot" // pageRequest -> a page
	methodRecall   = "plan-recall"   // recallRequest -> knownPlan

	// gatherTime and gatherBytes are what all hosts together may take for their snapshots.
	gatherTime  = 8 * time.Second
	gatherBytes = 192 << 20
	searchTime  = 15 * time.Second
)

// Options is what an Advisor is made from.
type Options struct {
	peers.Self
	Surveyor *capacity.Surveyor
	Failover *capacity.FailoverChecker
	// Host returns this host as its planner sees it.
	Host func() planner.Host
	// Start starts the migration of an approved step.
	Start func(context.Context, planner.VM, planner.Conclusion) error
}

// Advisor is safe for concurrent use.
type Advisor struct {
	opts      Options
	computing work.Semaphore
	approving work.Semaphore
	known     knownPlans
	following work.Semaphore // guards followed
	followed  followedPlan
	weeks     weekCache
}

// New returns an Advisor. It answers other hosts once Serve is called.
func New(o Options) *Advisor {
	return &Advisor{opts: o, computing: make(work.Semaphore, 1), approving: make(work.Semaphore, 1), following: make(work.Semaphore, 1)}
}

// Serve begins to answer other hosts.
func (a *Advisor) Serve() {
	if a.opts.Mesh != nil {
		a.opts.Mesh.Handle(methodSnapshot, a.answerSnapshot)
	}
	cluster.Handle(a.opts.Mesh, methodRecall, a.answerRecall)
}

// ComputePlan returns the newest plan of any host, without the steps that are no longer valid and with those that
// have become worthwhile.
func (a *Advisor) ComputePlan(ctx context.Context) (api.ClusterPlan, error) {
	return a.renewPlan(ctx, &a.weeks)
}

func (a *Advisor) renewPlan(ctx context.Context, cache *weekCache) (api.ClusterPlan, error) {
	release, err := a.computing.Acquire(ctx)
	if err != nil {
		return api.ClusterPlan{}, err
	}
	defer release()
	layout := a.opts.Failover.ReadLayout()
	var standing knownPlan
	var recalling sync.WaitGroup
	recalling.Go(func() { standing = a.recallPlan(ctx, "") })
	replies := a.gatherSnapshots(ctx, append(a.opts.Hosts.ListPeers(), a.opts.Hosts.Self()), cache)
	recalling.Wait()
	if err := ctx.Err(); err != nil {
		return api.ClusterPlan{}, err
	}
	plan, err := a.previewPlan(ctx, replies, &standing, layout)
	if err != nil {
		return api.ClusterPlan{}, fmt.Errorf("%w: compute the plan: %w", api.ErrConflict, err)
	}
	isPartial := plan.IsTruncated || slices.ContainsFunc(replies, func(r snapshotReply) bool { return r.Missing != nil && r.Host.CanAnswer() })
	a.known.addPlan(knownPlan{Migrations: plan.ListMoves(), Layout: layout, IsPartial: isPartial, steps: plan.Steps})
	return plan, nil
}

type (
	snapshotReply   = cluster.Reply[*hostSnapshot]
	snapshotReplies = cluster.Replies[*hostSnapshot]
)

func (a *Advisor) previewPlan(
	ctx context.Context, replies snapshotReplies, standing *knownPlan, layout capacity.Layout,
) (plan api.ClusterPlan, err error) {
	ctx, cancel := context.WithTimeout(ctx, capacity.CompareTime)
	defer cancel()
	defer func() { // the planner runs on the data of other hosts, which must not be able to stop this agent
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the planner has failed on the data of a host; report this as a bug: %v", cause)
		}
	}()
	var errCheck error
	now := time.Now()
	in := planInput{Now: now, Snapshots: replies.ListAnswers(), IsStandingFresh: standing.isFresh(layout)}
	in.IsLate = func() bool { return ctx.Err() != nil || errCheck != nil || time.Since(now) > searchTime }
	in.LoadCheck = sync.OnceValue(func() (check *packing.MoveCheck) {
		check, errCheck = a.loadCheck(ctx, replies)
		return check
	})
	for _, m := range standing.Migrations {
		in.Standing = append(in.Standing, toPlannedMigration(m))
	}
	result := computePlan(in)
	if err := cmp.Or(errCheck, ctx.Err()); err != nil {
		return plan, err
	}
	return describePlan(&result, replies), nil
}

// loadCheck gathers the capacity reports of the hosts that take part in the plan.
func (a *Advisor) loadCheck(ctx context.Context, replies snapshotReplies) (*packing.MoveCheck, error) {
	var peers []cluster.Host
	for _, r := range replies {
		if !r.Host.IsSelf && r.Missing == nil {
			peers = append(peers, r.Host)
		}
	}
	reports, err := a.opts.Surveyor.GatherForPlan(ctx, peers)
	if err != nil {
		return nil, err
	}
	return a.opts.Surveyor.NewComparer(&reports, nil).NewCluster(ctx).NewMoveCheck(), nil
}

func (a *Advisor) encodeOwnPage(ctx context.Context, r pageRequest) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	now := time.Now()
	return takeSnapshot(now, a.opts.Host(), a.opts.Cluster.List(), a.opts.View.State(), a.opts.View.Policy()).EncodePage(now, r)
}

func (a *Advisor) answerSnapshot(ctx context.Context, _ mesh.HostID, body []byte) ([]byte, error) {
	var r pageRequest
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, fmt.Errorf("decode the request: %w", err)
	}
	return a.encodeOwnPage(ctx, r)
}

// gatherSnapshots also encodes this host's own, so that every host computes with the same rounding.
func (a *Advisor) gatherSnapshots(ctx context.Context, targets []cluster.Host, cache *weekCache) snapshotReplies {
	budget := &cluster.Budget{MaxBytes: gatherBytes}
	return cluster.AskAll(ctx, targets, gatherTime, func(ctx context.Context, h cluster.Host) (*hostSnapshot, error) {
		var weeks hostWeeks
		if !h.IsSelf {
			weeks = cache.takeWeeks(h.ID)
			defer cache.keepWeeks(h.ID, weeks)
		}
		snapshot, err := readSnapshot(time.Now(), weeks, func(r pageRequest) ([]byte, error) {
			if h.IsSelf {
				return a.encodeOwnPage(ctx, r)
			}
			return cluster.CallWithin(ctx, budget, a.opts.Mesh, h.ID, methodSnapshot, r)
		})
		if err != nil {
			return nil, err
		}
		snapshot.Host.ID, snapshot.Host.Name, snapshot.Host.Zone = h.ID, h.Name, h.Zone // whatever the answer says
		return snapshot, nil
	})
}
