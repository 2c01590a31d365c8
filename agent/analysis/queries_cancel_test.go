package analysis

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/platform"
	"headroom/agent/vms"
	"headroom/internal/units"
)

// The caller leaves during each read in turn. Only the reads of the series at hand may follow.
func TestWorkEndsWhenItsCallerLeaves(t *testing.T) {
	const guests, mostLateReads = 12, 6

	requests := map[string]func(context.Context, *Service, api.Period){
		"report":    func(ctx context.Context, s *Service, p api.Period) { s.Assess(ctx, p, nil) },
		"consumers": func(ctx context.Context, s *Service, p api.Period) { s.Consumers(ctx, p) },
		"levels":    func(ctx context.Context, s *Service, _ api.Period) { s.GatherLevels(ctx) },
		"incidents": func(ctx context.Context, s *Service, p api.Period) { _, _ = s.Incidents(ctx, "", p) },
		"diagnosis": func(ctx context.Context, s *Service, p api.Period) { _, _ = s.Diagnose(ctx, "vm0", p) },
		"history":   func(ctx context.Context, s *Service, p api.Period) { _, _ = s.VMTimeline(ctx, "vm0", p) },
		"chart": func(ctx context.Context, s *Service, _ api.Period) {
			_, _ = s.Loads(ctx, api.LoadQuery{Span: api.SpanDay})
		},
	}

	runSummarySite(t, func(s *summarySite) {
		period := api.Period{From: time.Now().Add(-2 * units.Day), To: time.Now()}
		began := period.From.Add(units.Day).Truncate(time.Hour)
		storeSlowHour(t, s.store.Store, history.HostKey, began)

		var running []vms.VM

		for i := range guests {
			id := fmt.Sprint("vm", i)
			running = append(
				running,
				vms.VM{Domain: platform.Domain{ID: id, Name: id, State: platform.Running, VCPUs: 2}},
			)
			storeSlowHour(t, s.store.Store, id, began)
		}

		for name, send := range requests {
			countReads := func(leavesAt int64) int64 {
				ctx, leave := context.WithCancel(s.Context())
				defer leave()

				store := &countingStore{Store: s.store.Store, onRead: func(reads int64) {
					if reads == leavesAt {
						leave()
					}
				}}
				service := s.newService(forgetfulStore{store})
				service.opts.View().VMs = running

				send(ctx, service, period)
				synctest.Wait()

				return store.reads.Load()
			}

			all := countReads(0)
			if all == 0 {
				t.Errorf("%s reads nothing", name)
			}

			for leavesAt := int64(1); leavesAt < all; leavesAt += 1 + all/12 {
				if late := countReads(leavesAt) - leavesAt; late > mostLateReads {
					t.Errorf("%s: %d reads after its caller has left at read %d of %d", name, late, leavesAt, all)
				}
			}
		}
	})
}

// forgetfulStore keeps no records, so that each request has all its work to do.
type forgetfulStore struct{ *countingStore }

func (forgetfulStore) PutRecord(string, time.Time, string, []byte) error { return nil }
