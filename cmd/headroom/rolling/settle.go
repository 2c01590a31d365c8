package rolling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/shell"
)

// With Drain.NoReturn, each drain says which guests may stay at their destinations, and the host asks only for the
// others. The agents remember all original hosts until the run ends, so that it can still undo a worse N+1.

// FailoverRisk is how far a cluster is from N+1.
type FailoverRisk struct {
	// Failures counts the hosts and zones whose failure it does not tolerate.
	Failures int `json:"failures"`
	// Guests is the most that one of these failures would leave down.
	Guests int `json:"guests"`
}

func (c *Conductor) readFailoverRisk(ctx context.Context) (FailoverRisk, error) {
	capacity, err := c.Client.CheckFailover(ctx)
	if err != nil {
		return FailoverRisk{}, fmt.Errorf("check N+1: %w", err)
	}

	var risk FailoverRisk
	for _, loss := range slices.Concat(capacity.Hosts, capacity.Zones) {
		if !loss.Fits || len(loss.Endangered) > 0 || loss.Overfilled != nil {
			risk.Failures++
		}

		risk.Guests = max(risk.Guests, len(loss.Homeless)+len(loss.Endangered))
	}

	return risk, nil
}

// recordFailoverRisk notes N+1 before the first guest stays away.
func (c *Conductor) recordFailoverRisk(ctx context.Context) error {
	if !c.Drain.NoReturn || c.record.FailoverRisk != nil {
		return nil
	}

	return c.await(ctx, "", Blocked, func(ctx context.Context) error {
		risk, err := c.readFailoverRisk(ctx)
		if err == nil {
			c.record.FailoverRisk = &risk
		}

		return err
	})
}

// isFailoverWorse compares N+1 with that before the run. It gives a worse result some time to pass, because the
// demand of a guest that has just arrived is only assumed.
func (c *Conductor) isFailoverWorse(ctx context.Context, patience time.Duration) (isWorse bool, _ error) {
	before := c.record.FailoverRisk
	deadline := time.Now().Add(min(patience, c.Timeout/2))

	err := c.await(ctx, "", Blocked, func(ctx context.Context) error {
		now, err := c.readFailoverRisk(ctx)
		if err != nil {
			return err
		}

		isWorse = now.Failures > before.Failures || now.Guests > before.Guests
		if isWorse && time.Now().Before(deadline) {
			return errors.New("N+1 is worse than before the run")
		}

		return nil
	})

	return isWorse, err
}

// settleGuests ends a run in which guests have stayed away. While N+1 is worse than before, all guests of one host
// after the other return, beginning with the host that was maintained last, and is emptiest.
func (c *Conductor) settleGuests(ctx context.Context) error {
	if c.record.FailoverRisk == nil {
		return nil
	}

	var hosts []*HostRecord
	for i := range slices.Backward(c.record.Hosts) {
		h := &c.record.Hosts[i]
		if h.SkipsReturns && h.hasEnded() && !slices.Contains(c.Skipped, h.Name) {
			hosts = append(hosts, h)
		}
	}

	for _, h := range hosts { // a later drain may have found no lasting place for one of its guests
		if err := c.returnVMs(ctx, h); err != nil {
			return err
		}
	}

	patience := settleTime
	for _, h := range hosts {
		isWorse, err := c.isFailoverWorse(ctx, patience)
		if err != nil || !isWorse {
			return err
		}

		c.report(h.Name, "all its VMs return, because N+1 is worse than before the run")
		patience = 0
		h.SkipsReturns = false
		if err := c.returnVMs(ctx, h); err != nil {
			return err
		}

		if err := c.saveRecord(); err != nil {
			return err
		}
	}

	return nil
}

// adoptGuests makes the present hosts the homes of the guests that have stayed away, and returns notes for the result.
func (c *Conductor) adoptGuests(ctx context.Context) (notes []string) {
	if c.record.FailoverRisk == nil {
		return nil
	}

	hosts := c.listAwake()
	errs := c.askEach(hosts, func(_ api.Member, client *api.Client) error { return client.AdoptGuests(ctx) })
	for i, err := range errs {
		if err != nil {
			const note = "for a week, a drain of %s sends the guests that have stayed there to their old hosts: %v"
			notes = append(notes, fmt.Sprintf(note, hosts[i].Name, err))
		}
	}

	if isWorse, err := c.isFailoverWorse(ctx, settleTime); isWorse || err != nil {
		notes = append(notes, "N+1 may be worse than before the run: see `headroom capacity`")
	}

	return notes
}

// describeSettled names the hosts whose guests have stayed away. After an abort, no later drain refills the last one.
func (c *Conductor) describeSettled() (notes []string) {
	const note = "%d guests of %s have stayed on other hosts: `headroom undrain --return --on %s` brings them back"

	for _, h := range c.record.Hosts {
		if h.SkipsReturns && len(h.Settled) > 0 {
			notes = append(notes, fmt.Sprintf(note, len(h.Settled), h.Name, shell.Quote(h.Name)))
		}
	}

	return notes
}

// Effort is what one way of maintaining the hosts takes.
type Effort struct {
	Migrations int     `json:"migrations"`
	TakesS     float64 `json:"takes_s"`
}

// Comparison has both ways of a dry run with Drain.NoReturn.
type Comparison struct {
	WithReturns    Effort `json:"with_returns"`
	WithoutReturns Effort `json:"without_returns"`
}

// countLeaving returns how many guests a drain moves, and how many of them return.
func countLeaving(plan *api.DrainPlan) (leaving, returning int) {
	for _, migration := range plan.Moves {
		if migration.To == "" {
			continue
		}

		leaving++
		if !migration.MayStay {
			returning++
		}
	}

	return leaving, returning
}

// predictMigrationTime returns the seconds that a drain and its returns take together.
func predictMigrationTime(plan *api.DrainPlan) float64 {
	leaving, returning := countLeaving(plan)
	if leaving == 0 {
		return 2 * plan.TakesS
	}

	return plan.TakesS * float64(leaving+returning) / float64(leaving)
}

// compareWays sums up the hosts of a plan. The guests of the first host find no updated one, so they move twice.
func (c *Conductor) compareWays(hosts []HostPlan) *Comparison {
	var ways Comparison

	isUpdated := func(h HostRecord) bool { return h.Stage == api.StageDone }
	hasUpdatedHost := slices.ContainsFunc(c.record.Hosts, isUpdated)

	for i, h := range hosts {
		leaving, returning := countLeaving(&h.drain)
		bothWaysS := h.TakesS - predictMigrationTime(&h.drain) + 2*h.drain.TakesS
		both := Effort{Migrations: 2 * leaving, TakesS: bothWaysS}

		skipping := Effort{Migrations: leaving + returning, TakesS: h.TakesS}
		if !hasUpdatedHost && i < len(hosts)-1 {
			skipping = both
		}

		hasUpdatedHost = hasUpdatedHost || h.TakesS > 0
		ways.WithReturns.add(both)
		ways.WithoutReturns.add(skipping)
	}

	return &ways
}

func (e *Effort) add(more Effort) {
	e.Migrations += more.Migrations
	e.TakesS += more.TakesS
}
