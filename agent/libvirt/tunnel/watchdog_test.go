package tunnel

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"headroom/mesh"
)

func TestWatchdogAbortsOnlyStalledCopies(t *testing.T) {
	const never = 10 * time.Minute
	for name, c := range map[string]struct {
		pingTime, replyInterval time.Duration
		wantEnd                 time.Duration
	}{
		"dead host":               {never, never, mirrorSilenceLimit},
		"long flush":              {0, never, never},
		"overloaded host":         {6 * time.Second, 14 * time.Second, never},
		"link too full for pings": {never, 7 * time.Second, never},
	} {
		synctest.Test(t, func(t *testing.T) {
			sleep := func(ctx context.Context, d time.Duration) bool {
				select {
				case <-ctx.Done():
				case <-time.After(d):
				}
				return ctx.Err() == nil
			}
			source := &Source{}
			source.IsReachable = func(ctx context.Context, _ mesh.HostID) bool { return sleep(ctx, c.pingTime) }
			r := &Route{source: source}
			r.ctx, r.stop = context.WithTimeout(t.Context(), never)
			r.dataCtx = r.ctx
			began := time.Now()
			r.wg.Go(func() { r.watchDestination(mirrorSilenceLimit) })
			for sleep(r.ctx, c.replyInterval) {
				r.quiet.reset()
			}
			if err := r.Close(); time.Since(began) != c.wantEnd || (err == nil) != (c.wantEnd == never) {
				t.Errorf("%s: ended after %s with %v, want %s", name, time.Since(began), err, c.wantEnd)
			}
		})
	}
}
