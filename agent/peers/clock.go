package peers

import (
	"context"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/work"
	"headroom/planner"
)

const (
	methodClock = "clock" // nothing -> clockAnswer
	// clockInterval is how often a host asks while its clock is not confirmed.
	clockInterval = 30 * time.Second
	clockTimeout  = 5 * time.Second
)

// clockAnswer is the time of a host.
type clockAnswer struct {
	Now time.Time `json:"now"`
	// IsSteady is false if its own clock has jumped lately.
	IsSteady bool `json:"steady,omitempty"`
}

// ClockConfirmer compares this host's clock with those of its peers after a jump, and tells them its own.
type ClockConfirmer struct {
	Mesh          cluster.Transport // nil: the host stands alone
	ListLivePeers func() []cluster.Host
	Clock         *history.Clock
}

// Run works until ctx ends.
func (c ClockConfirmer) Run(ctx context.Context) error {
	if c.Mesh != nil {
		cluster.Handle(c.Mesh, methodClock, c.answerClock)
	}

	work.Repeat(ctx, clockInterval, clockInterval, c.confirmClock)

	return nil
}

func (c ClockConfirmer) answerClock(context.Context, planner.HostID, struct{}) (clockAnswer, error) {
	now, isSteady := c.Clock.ReadIfSteady()
	return clockAnswer{Now: now, IsSteady: isSteady}, nil
}

func (c ClockConfirmer) confirmClock(ctx context.Context) {
	if c.Mesh == nil || !c.Clock.NeedsConfirmation() {
		return
	}

	epoch, peers := c.Clock.Epoch(), c.ListLivePeers()
	answers := cluster.CallAll[clockAnswer](ctx, c.Mesh, peers, clockTimeout, methodClock, struct{}{}).ListAnswers()

	if now, _ := c.Clock.ReadIfSteady(); isConfirmed(now, answers, len(peers)) {
		c.Clock.Confirm(epoch)
	}
}

// isConfirmed needs more than half of the peers that were asked.
func isConfirmed(now time.Time, answers []clockAnswer, asked int) bool {
	agreeing := 0

	for _, answer := range answers {
		if answer.IsSteady && answer.Now.Sub(now).Abs() <= history.ClockTolerance {
			agreeing++
		}
	}

	return 2*agreeing > asked
}
