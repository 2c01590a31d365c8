package cephstate

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"headroom/agent/names"
)

// Question asks whether a cluster can do without a host.
type Question struct {
	Source Source
	Self   Host
	// Leaving are other hosts that may go offline at any moment.
	Leaving []Host
	// Probe is the function of that name, except in tests.
	Probe func(context.Context, netip.AddrPort) bool
}

// Assessment answers a Question. It is empty if no daemon of the cluster responds on the host.
type Assessment struct {
	// Running names the host's daemons.
	Running []string
	// Harm says why I/O would stop. If the daemons of some hosts of Question.Leaving are part of that, Leaving names them.
	Harm    string
	Leaving []string
	// Faults say what the cluster lacks already.
	Faults []string
}

// Assess gathers present evidence. Just after a change in the cluster, it waits for up to maxSettleTime.
// With an error, the Assessment has what was found before.
func (q *Question) Assess(ctx context.Context) (a Assessment, _ error) {
	daemons, err := q.Source.ListDaemons(ctx)
	if err != nil || !slices.ContainsFunc(daemons, q.Self.runs) {
		return a, err
	}
	status, err := q.awaitSettledStatus(ctx)
	if err != nil {
		return a, err
	}
	unresponsive := q.listUnresponsive(ctx, daemons)
	own := filter(daemons, func(d Daemon) bool { return q.Self.runs(d) && !slices.Contains(unresponsive, d) })
	if len(own) == 0 {
		return a, ctx.Err()
	}
	failed := status.dropRetired(unresponsive)
	a.Running = listNames(own)
	a.Faults = status.ListFaults()
	if len(failed) > 0 {
		a.Faults = append(a.Faults, "no response from "+names.ListFew(listNames(failed)))
	}
	if status.mayBeStale() {
		a.Faults = append(a.Faults, "an OSD has just gone up or down")
	}
	if a.Harm, err = q.findHarm(ctx, &status, own, failed); a.Harm != "" || err != nil {
		return a, err
	}
	leaving := filter(daemons, func(d Daemon) bool {
		return !q.Self.runs(d) && !slices.Contains(unresponsive, d) && slices.ContainsFunc(q.Leaving, func(h Host) bool { return h.runs(d) })
	})
	if len(leaving) == 0 {
		return a, nil
	}
	a.Harm, err = q.findHarm(ctx, &status, own, slices.Concat(failed, leaving))
	for _, h := range q.Leaving {
		if a.Harm != "" && slices.ContainsFunc(leaving, h.runs) {
			a.Leaving = append(a.Leaving, h.Name)
		}
	}
	return a, err
}

const (
	maxSettleTime = reportDelay + settlePause
	settlePause   = 3 * time.Second
)

// awaitSettledStatus also waits for inactive placement groups, since peering makes them so for a moment.
func (q *Question) awaitSettledStatus(ctx context.Context) (Status, error) {
	deadline := time.Now().Add(maxSettleTime)
	for {
		status, err := q.Source.ReadStatus(ctx)
		isSettled := !status.mayBeStale() && status.countInactive() == 0
		if err != nil || isSettled || !time.Now().Before(deadline) {
			return status, err
		}
		select {
		case <-time.After(settlePause):
		case <-ctx.Done():
			return status, ctx.Err()
		}
	}
}

// dropRetired removes the unresponsive daemons on which Ceph no longer counts: OSDs that are down and out, monitors
// outside the quorum, and metadata servers, whose metadata may outlive them.
func (s *Status) dropRetired(unresponsive []Daemon) []Daemon {
	failed := filter(selectService(unresponsive, Monitor), func(d Daemon) bool { return slices.Contains(s.Quorum, d.ID) })
	osds := selectService(unresponsive, OSD)
	if _, isOneIn := s.Health.Checks[osdDownCheck]; isOneIn || len(osds) > s.OSDs.All-s.OSDs.Up {
		return append(osds, failed...)
	}
	return failed
}

// findHarm asks about all daemons of a service together: those that are safe to stop singly need not be so together.
func (q *Question) findHarm(ctx context.Context, status *Status, own, absent []Daemon) (string, error) {
	for _, service := range Services {
		stopping := selectService(own, service)
		switch {
		case len(stopping) == 0:
			continue
		case service == OSD && !bool(status.Manager.IsAvailable): // only a manager can answer; that is one of the faults
			continue
		case service == OSD && status.countInactive() > 0:
			return "some of Ceph's data is unavailable already", nil
		}
		refusal, err := q.Source.CheckStop(ctx, service, slices.Concat(stopping, selectService(absent, service)))
		if err != nil {
			return "", err
		}
		if refusal != "" {
			return fmt.Sprintf("Ceph would stop serving I/O without %s (%.200s)", names.ListFew(listNames(stopping)), refusal), nil
		}
	}
	return "", nil
}

func filter(daemons []Daemon, keep func(Daemon) bool) []Daemon {
	return slices.DeleteFunc(slices.Clone(daemons), func(d Daemon) bool { return !keep(d) })
}

func selectService(daemons []Daemon, service Service) []Daemon {
	return filter(daemons, func(d Daemon) bool { return d.Service == service })
}

func listNames(daemons []Daemon) (all []string) {
	for _, d := range daemons {
		all = append(all, d.Name())
	}
	return all
}
