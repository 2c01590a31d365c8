package capacity_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity/capacitytest"
	"headroom/mesh/meshtest"
	"headroom/planner"
)

// startStallingHosts returns one of four quiet hosts. Their comparisons get no answer once it has called a method.
func startStallingHosts(t *testing.T, method string) *capacitytest.Host {
	vms := make([][]planner.VM, 4)
	for i := range 16 {
		vms[i%4] = append(vms[i%4], capacitytest.NewVM(fmt.Sprint("vm", i), 1))
	}
	first := capacitytest.Start(t, vms...)[0]
	beforeStall, stall := context.WithCancel(t.Context())
	first.Network.Intercept(func(ctx context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
		if call.Method == method {
			stall()
		}
		if call.Method == "compare" && beforeStall.Err() != nil {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return deliver()
	})
	return first
}

func TestNPlus1IsUnknownAfterItsTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, began := startStallingHosts(t, "sheet"), time.Now()
		got, err := h.Capacity(t.Context(), api.CapacityQuery{})
		if err != nil || time.Since(began) >= time.Minute || got.Fits || !strings.HasPrefix(got.Summary(), "N+1 unknown") {
			t.Fatalf("after %v: %s; error %v", time.Since(began), got.Summary(), err)
		}
		for _, l := range got.Hosts {
			if l.Fits == l.HasTimedOut || len(l.Explain(l.Name)) > 0 {
				t.Errorf("the loss is %+v", l)
			}
		}
		if !got.Surplus.HasTimedOut || got.Runway.TimedOut != api.RunwayPartDates || len(got.More) > 0 {
			t.Errorf("spare hosts %+v, runway %+v, more VMs %v", got.Surplus, got.Runway, got.More)
		}
		time.Sleep(25 * time.Second) // until its first survey has ended
		if count, isKnown := h.CountUnprotected(); isKnown {
			t.Errorf("health is told %+v", count)
		}
	})
}

func TestSlowSearchForSpareHostsLeavesTheRestKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, began := startStallingHosts(t, "storage"), time.Now()
		got, err := h.Capacity(t.Context(), api.CapacityQuery{})
		// The growth that fits waits 15 seconds for the same hosts, and is then left out.
		if err != nil || !got.Fits || got.Runway.TimedOut != "" || got.Runway.Margin != nil || time.Since(began) != 25*time.Second {
			t.Fatalf("after %v: %+v, %+v; error %v", time.Since(began), got.Runway, got, err)
		}
		if text := got.ExplainSurplus(0)[0]; got.Surplus.Limit != "" || !strings.HasPrefix(text, "Spare hosts unknown") {
			t.Errorf("%+v: %s", got.Surplus, text)
		}
	})
}

func TestFailoverCheckDoesNotWaitForSpareHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, began := startStallingHosts(t, "storage"), time.Now()
		got, err := h.CheckFailover(t.Context())
		if err != nil || !got.Fits || got.Runway == nil || got.Surplus != nil || time.Since(began) != 15*time.Second {
			t.Errorf("after %v: %+v; error %v", time.Since(began), got, err)
		}

		again, err := h.Capacity(t.Context(), api.CapacityQuery{SpareHosts: api.SpareHostsNever})
		if err != nil || !again.At.Equal(got.At) || time.Since(began) != 20*time.Second {
			t.Errorf("the next answer is from %v, after %v; error %v", again.At, time.Since(began), err)
		}
	})
}

func TestCapacityEndsWhenItsCallerLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, began := startStallingHosts(t, "storage"), time.Now()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		if _, err := h.Capacity(ctx, api.CapacityQuery{}); err == nil || time.Since(began) != time.Second {
			t.Errorf("it has ended after %v with the error %v", time.Since(began), err)
		}

		if got, err := h.Capacity(t.Context(), api.CapacityQuery{}); err != nil || time.Since(began) < 25*time.Second {
			t.Errorf("the next caller gets the abandoned answer %+v, or the error %v", got, err)
		}
	})
}

func TestExpiredCheckAllowsNoOptionalMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startStallingHosts(t, "sheet")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := h.NewUncachedCheck(ctx, "hv2")([]planner.VMID{"vm0"}, "hv2"); len(got) != 1 || got[0].Kind != planner.RefuseUnreachable {
			t.Errorf("the refusals are %v", got)
		}
	})
}
