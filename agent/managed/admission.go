package managed

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"headroom/agent/driver"
	"headroom/agent/safety"
	"headroom/planner"
)

// maxWarning bounds the warnings of a destination, in characters.
const maxWarning = 600

// admissionTimeout ends the checks before the source has given up repeating its request.
const admissionTimeout = callTries * callTimeout

// admission is the result of the checks that precede a lease.
type admission struct {
	safety.Verdict
	space safety.SpaceNeed
}

// answerReserve lets the checks outlast the request. If the manager is slow, the source's next try finds the lease.
func (d *Driver) answerReserve(ctx context.Context, from planner.HostID, ask *request) ([]byte, error) {
	decided := make(chan reply, 1)
	if err := d.addWork(func(ctx context.Context) { decided <- d.admitGuest(ctx, from, ask) }); err != nil {
		return nil, err
	}
	select {
	case lease := <-decided:
		return json.Marshal(lease)
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the manager: %w", ctx.Err())
	}
}

// admitGuest repeats the checks of the probe on current facts, and reserves pool space with the lease.
func (d *Driver) admitGuest(ctx context.Context, from planner.HostID, ask *request) reply {
	holder := safety.Holder{VM: ask.VM, Source: from, Attempt: ask.Attempt}
	checked := d.checkArrival(ctx, holder) // without d.mu, because it waits for the manager
	d.mu.Lock()
	defer d.mu.Unlock()
	lease := d.grantLease(from, ask, &checked)
	if lease.Refusal != nil {
		d.ledger.Release(holder)
		return lease
	}
	d.ledger.Hold(holder, d.records[ask.VM].Arrival.Space) // a repeated request gets the space of the first
	lease.Warnings = checked.Warnings
	d.logWarning(ask.VM, strings.Join(lease.Warnings, "; "))
	return lease
}

func (d *Driver) checkArrival(ctx context.Context, holder safety.Holder) admission {
	ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	need, _ := d.agent.Cluster.ProbedNeed(holder.VM, holder.Source) // grantLease refuses a guest without a probe
	claims := driver.HardwareOf(&need).Claims
	space, err := safety.SumSpace(claims)
	checked := admission{Verdict: safety.Check(ctx, claims, d.manager), space: space}
	checked.Add(err)
	checked.Problems = append(checked.Problems, d.agent.Accepted.CheckNeed(&need)...)
	if len(checked.Problems) > 0 {
		return checked
	}
	reservation := d.ledger.Reserve(ctx, holder, space)
	checked.Problems = reservation.Problems
	checked.Warnings = append(checked.Warnings, reservation.Warnings...)
	return checked
}

// describeUnchecked says which checks the destination has left out for a lease; empty: none.
func (r *reply) describeUnchecked() string {
	if len(r.Warnings) == 0 {
		return ""
	}
	return fmt.Sprintf("on %.80s, %.*s", r.Node, maxWarning, strings.Join(r.Warnings, "; "))
}

func (d *Driver) logWarning(vm planner.VMID, warning string) {
	if warning != "" {
		d.log.Warn("a guest migrates without some safety checks", "vm", vm, "reason", warning)
	}
}

// CheckAccess compares no identities, because a manager defines shared storage once for all its hosts.
func (d *Driver) CheckAccess(ctx context.Context, need planner.Need, depth safety.Depth) (verdict safety.Verdict) {
	if checker := d.features.Storage; checker != nil {
		verdict = checker.CheckStorage(ctx, &need, depth)
	}

	claims := driver.HardwareOf(&need).Claims
	verdict.AddUncheckedNetworks(ctx, claims, d.manager.FindNetwork)
	verdict.Add(d.manager.Processor().CheckNamedType(claims))
	return verdict
}
