package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
)

// Plan is the result of a dry run.
type Plan struct {
	// Continues is the ID of the unfinished run to which the plan is limited; empty: the run is new.
	Continues string     `json:"continues,omitempty"`
	Hosts     []HostPlan `json:"hosts"`
	TakesS    float64    `json:"takes_s"`
	// Comparison is missing unless guests may stay away.
	Comparison *Comparison `json:"comparison,omitempty"`
	// Obstacles are those of the cluster as a whole.
	Obstacles []string `json:"obstacles"`
	// Now and Best are a start at once, and the one within a week with the least forecast contention.
	Now  Start `json:"now"`
	Best Start `json:"best"`
}

// Start is a time to begin a run, with the contention that its drains would add.
type Start struct {
	At           time.Time `json:"at"`
	ContentionCS float64   `json:"contention_core_seconds"`
}

// HostPlan is what a run would do with one host, if all VMs are where they are now.
type HostPlan struct {
	Name string `json:"name"`
	// Migrations are those of its drain. The same VMs return, unless they may stay.
	Migrations []api.DrainMove `json:"moves"`
	TakesS     float64         `json:"takes_s"`
	Obstacles  []string        `json:"obstacles"`
	Note       string          `json:"note,omitempty"`
	// Stops are the guests that it would shut down meanwhile.
	Stops []PlannedStop `json:"stops,omitempty"`
	// Commands are those of the built-in update.
	Commands []string `json:"commands,omitempty"`
	// UntestedVersions has a sentence for each platform that the update makes newer than the tested versions.
	UntestedVersions []string `json:"untested_versions,omitempty"`

	record *HostRecord
	drain  api.DrainPlan
}

// ListObstacles returns all that would stop the run.
func (p *Plan) ListObstacles() []string {
	all := slices.Clone(p.Obstacles)
	for _, h := range p.Hosts {
		for _, obstacle := range h.Obstacles {
			all = append(all, h.Name+": "+obstacle)
		}
	}
	return all
}

// Preview says what Run would do. Of the operator's commands it runs only IsNeeded and Check, and of the
// built-in update those that change nothing but apt's lists.
func (c *Conductor) Preview(ctx context.Context) (Plan, error) {
	if err := c.openRecord(ctx); err != nil {
		return Plan{}, err
	}
	plan := c.planHosts(ctx)
	for i := range plan.Hosts {
		if h := &plan.Hosts[i]; h.TakesS > 0 && !c.isAsleep(h.record) {
			h.addObstacle(c.runCommand(ctx, h.record, "--check", c.Check))
		}
	}
	if c.record.hasBegun() {
		plan.Continues = c.record.ID
	}
	if c.Drain.NoReturn {
		plan.Comparison = c.compareWays(plan.Hosts)
		plan.TakesS = plan.Comparison.WithoutReturns.TakesS
	}
	c.chooseStart(ctx, &plan)
	return plan, ctx.Err()
}

// checkAllHosts keeps a run from beginning that would stop halfway.
func (c *Conductor) checkAllHosts(ctx context.Context) error {
	c.report("", "checking all hosts")
	plan := c.planHosts(ctx)
	if obstacles := plan.ListObstacles(); len(obstacles) > 0 {
		return newStop(Blocked, "nothing was changed, because of these obstacles:\n  %s", strings.Join(obstacles, "\n  "))
	}

	c.record.IsBaselineFinal = true
	return nil
}

func (c *Conductor) planHosts(ctx context.Context) Plan {
	plan := Plan{Hosts: []HostPlan{}, Obstacles: []string{}}
	remaining := c.listRemaining()
	if len(remaining) == 0 {
		return plan
	}
	c.reportUnmatchedStops(ctx)
	if err := c.checkSettledCluster(ctx, remaining[0]); err != nil {
		plan.Obstacles = append(plan.Obstacles, err.Error())
	}
	for _, h := range remaining {
		host := c.planHost(ctx, h)
		if host.TakesS > 0 {
			c.fitIntoNight(&host, time.Now().Add(toDuration(plan.TakesS)))
		}
		plan.TakesS += host.TakesS
		plan.Hosts = append(plan.Hosts, host)
	}
	return plan
}

// checkSettledCluster waits for an unsettledError to pass, which would cost an unattended run its window.
func (c *Conductor) checkSettledCluster(ctx context.Context, first *HostRecord) error {
	deadline := time.Now().Add(settleTime)
	var obstacle error
	_ = c.await(ctx, "", Blocked, func(context.Context) error { // after a timeout, the last obstacle counts
		obstacle = c.checkCluster(ctx, first)
		if _, mayPass := errors.AsType[unsettledError](obstacle); mayPass && time.Now().Before(deadline) {
			return obstacle
		}
		return nil
	})
	return cmp.Or(obstacle, ctx.Err())
}

func (c *Conductor) planHost(ctx context.Context, h *HostRecord) HostPlan {
	plan := HostPlan{Name: h.Name, Migrations: []api.DrainMove{}, Obstacles: []string{}, record: h}
	if c.isAsleep(h) {
		plan.TakesS, plan.Note = c.estimate(0).Seconds(), "it is asleep, and will be woken"
		return plan
	}
	isNeeded, update, err := c.askIfNeeded(ctx, h)
	plan.Commands, plan.UntestedVersions = update.commands, update.notes
	if err == nil && !isNeeded && !h.isUnderWay() {
		plan.Note = "it needs nothing"
		return plan
	}
	plan.addObstacle(err)
	plan.drain, err = c.previewHost(ctx, h, time.Time{})
	plan.addObstacle(err)
	if err == nil && h.Stage == api.StagePending {
		h.Staying, err = c.listStaying(ctx, h, &plan.drain)
		plan.addObstacle(err)
		plan.addObstacle(c.checkBeforeDrain(ctx, h, &plan.drain))
		plan.Note = strings.Join(c.listWarnings(&plan.drain), "; ")
	}
	c.planStops(ctx, &plan)
	plan.Migrations = append(plan.Migrations, plan.drain.Moves...)
	plan.TakesS = c.estimate(predictMigrationTime(&plan.drain)).Seconds()
	inexcusable := c.listInexcusable(ctx, h, &plan.drain)
	switch obstacles := listObstacles(&plan.drain); {
	case len(inexcusable) > 0:
		plan.Obstacles = append(plan.Obstacles, inexcusable...)
	case len(obstacles) > 0 && plan.drain.HA != nil && plan.drain.HA.Fits && len(plan.drain.Frozen) == 0:
		plan.Note = strings.Join(plan.drain.HA.Explain(), " ")
		if !c.UsesApt {
			plan.Note = "--before must enable HA's maintenance mode. " + plan.Note
		}
	case len(obstacles) > 0 && len(plan.drain.Frozen) == 0:
		plan.Note = "the run stops here unless --before changes this: " + strings.Join(obstacles, "; ")
	case len(obstacles) > 0:
		plan.Obstacles = append(plan.Obstacles, obstacles...)
	case slices.ContainsFunc(c.members, func(m api.Member) bool { return m.ID == h.ID && m.State.Admission == api.AdmissionCordoned }):
		plan.Note = "it is cordoned, so its VMs will not return"
	}
	return plan
}

func (p *HostPlan) addObstacle(err error) {
	if stop, isStop := errors.AsType[*StopError](err); isStop {
		p.Obstacles = append(p.Obstacles, stop.Reason)
	} else if err != nil {
		p.Obstacles = append(p.Obstacles, err.Error())
	}
}

// previewHost is the dry run of a host's drain. With the zero time it begins now.
func (c *Conductor) previewHost(ctx context.Context, h *HostRecord, emptyBy time.Time) (api.DrainPlan, error) {
	client := c.clientOf(h.Name)
	status, err := client.Status(ctx)
	if err == nil {
		err = c.checkHost(h, &status)
	}
	if err != nil {
		return api.DrainPlan{}, err
	}
	request := c.Drain
	if !emptyBy.IsZero() {
		request.EmptyBy = &emptyBy
	}
	return c.previewDrain(ctx, h, request)
}

// listObstacles says why a drain would not empty its host.
func listObstacles(plan *api.DrainPlan) (obstacles []string) {
	if plan.Fits {
		return nil
	}
	for _, migration := range plan.Moves {
		if migration.To == "" {
			obstacles = append(obstacles, migration.Name+" would stay: "+migration.Reason)
		}
	}
	for _, name := range listRunning(plan.Others) {
		obstacles = append(obstacles, "a drain does not move "+name)
	}
	if len(plan.Repair) > 0 {
		obstacles = append(obstacles, "`headroom drain --dry-run` for it offers migrations that free enough capacity")
	}
	if plan.WithOvercommit != nil {
		obstacles = append(obstacles, strings.TrimSuffix(plan.WithOvercommit.Describe(), "."))
	}
	if plan.MoreWithForce > 0 {
		obstacles = append(obstacles, fmt.Sprintf("--force would move %d more", plan.MoreWithForce))
	}
	return append(obstacles, plan.Frozen...)
}

// isWaiting reports whether a VM has a destination, but waits for something that ends by itself, such as a backup.
func isWaiting(migration api.DrainMove) bool { return migration.To == "" && migration.Note != "" }

// mayPass reports whether an obstacle of a drain is expected to end by itself.
func mayPass(plan *api.DrainPlan) bool {
	return len(plan.Frozen) > 0 || slices.ContainsFunc(plan.Moves, isWaiting) || plan.HA != nil && plan.HA.HasBegun
}

// listStaying names the running VMs and containers that cannot leave.
func (c *Conductor) listStaying(ctx context.Context, h *HostRecord, plan *api.DrainPlan) (staying []string, _ error) {
	running, err := listRunningVMs(ctx, c.clientOf(h.Name))
	for _, migration := range plan.Moves {
		guest := VMRecord{ID: migration.VM, Name: migration.Name, IsContainer: true} // the name only matches a container
		if migration.To == "" && !isWaiting(migration) && guest.isAmong(running) {
			staying = append(staying, migration.Name)
		}
	}
	return append(staying, listContainers(plan.Others)...), err
}

// estimate returns how long a host takes whose migrations take some seconds.
func (c *Conductor) estimate(migrationsS float64) time.Duration {
	return toDuration(migrationsS) + max(toDuration(c.Drain.ForS), c.record.LongestUpdate)
}

func toDuration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// maxStarts bounds the start times that are compared, since each costs a dry run of every host.
const maxStarts = 3

// chooseStart compares a start now with those that give one of the busiest hosts its best time.
func (c *Conductor) chooseStart(ctx context.Context, plan *Plan) {
	now := time.Now()
	var starts []Start
	offset := 0.0
	for _, h := range plan.Hosts {
		if at := h.drain.Best.From.Add(-toDuration(offset)); at.After(now) {
			starts = append(starts, Start{At: at, ContentionCS: h.drain.Now.ContentionCS})
		}
		offset += h.TakesS
	}
	slices.SortStableFunc(starts, func(a, b Start) int { return cmp.Compare(b.ContentionCS, a.ContentionCS) })
	plan.Now = Start{At: now}
	plan.Now.ContentionCS, _ = c.sumContention(ctx, plan, now) // the obstacles name a host that does not answer
	plan.Best = plan.Now
	for _, start := range starts[:min(len(starts), maxStarts)] {
		if plan.Best.ContentionCS == 0 {
			break
		}
		if sum, isKnown := c.sumContention(ctx, plan, start.At); isKnown && sum < plan.Best.ContentionCS {
			plan.Best = Start{At: start.At, ContentionCS: sum}
		}
	}
}

func (c *Conductor) sumContention(ctx context.Context, plan *Plan, at time.Time) (sum float64, isKnown bool) {
	isKnown = true
	for _, h := range plan.Hosts {
		drain := h.drain
		if len(h.Migrations) > 0 && time.Until(at) > time.Minute {
			var err error
			drain, err = c.previewHost(ctx, h.record, at.Add(toDuration(drain.TakesS)))
			isKnown = isKnown && err == nil && drain.Fits
		}
		sum += drain.Now.ContentionCS
		at = at.Add(toDuration(h.TakesS))
	}
	return sum, isKnown
}
