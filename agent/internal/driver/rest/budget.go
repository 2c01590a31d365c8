package rest

import (
	"context"
	"slices"
	"sync"
	"time"

	"headroom/agent/internal/driver"
)

const (
	// maxCalls is how many calls a manager gets in a minute, unless several moves begin in it.
	maxCalls = 30
	// stretch is how many times as long an answer is kept while asking for it would use the calls of a move.
	// It is kept twice that long while asking would use more than half of them: a move may be about to end.
	stretch = 3
	// maxWait bounds AwaitRoom, so that the end of a move is seen however many others begin.
	maxWait = 30 * time.Second
)

// Budget knows the calls of the last minute. It refuses none: what can wait asks it first.
type Budget struct {
	// MoveCalls are those of a move that cannot wait. They are kept free.
	MoveCalls int

	mu   sync.Mutex
	sent []time.Time // the last maxCalls, oldest first; guarded by mu
}

func (b *Budget) noteCall() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sent = append(slices.Delete(b.sent, 0, max(0, len(b.sent)+1-maxCalls)), time.Now())
}

// timeToRoom returns how long some calls must wait so as not to exceed maxCalls. It is not above 0 if they need not.
func (b *Budget) timeToRoom(calls int) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	excess := len(b.sent) + min(calls, maxCalls) - maxCalls
	if excess <= 0 {
		return 0
	}
	return time.Until(b.sent[excess-1].Add(time.Minute))
}

// HasRoom reports whether some calls would leave those of a move free.
func (b *Budget) HasRoom(calls int) bool { return b.timeToRoom(calls+b.MoveCalls) <= 0 }

// StretchAge returns how long to keep an answer that costs some calls: age, or longer if there is no room for them.
func (b *Budget) StretchAge(age time.Duration, calls int) time.Duration {
	switch {
	case b.HasRoom(calls):
		return age
	case b.timeToRoom(calls+b.MoveCalls/2) <= 0:
		return stretch * age
	}
	return 2 * stretch * age
}

// AwaitRoom waits until some calls would not exceed maxCalls, but at most for maxWait.
func (b *Budget) AwaitRoom(ctx context.Context, calls int) error {
	for end := time.Now().Add(maxWait); ; {
		if wait := min(b.timeToRoom(calls), time.Until(end)); wait <= 0 || !driver.Sleep(ctx, wait) {
			return ctx.Err()
		}
	}
}
