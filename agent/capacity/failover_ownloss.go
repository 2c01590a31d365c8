package capacity

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"headroom/agent/cluster"
	"headroom/mesh"
	"headroom/planner/packing"
)

// Each host simulates its own failure periodically, so its requests must not grow with the cluster. VMs that fit on
// a few peers fit on all of them. A large cluster is therefore only surveyed if a sample disagrees with the last result.

const (
	// With up to smallCluster peers, nothing is sampled or cached.
	smallCluster = 12
	sampledHosts = 8
	// surveyedHosts are asked before all are.
	surveyedHosts = 64
	// surveyLifetime limits how long a change goes unnoticed that neither a sample nor gossip shows.
	surveyLifetime = time.Hour
)

// Unprotected counts the VMs of this host that could not fail over.
type Unprotected struct {
	// Short are those that lack a suitable host. Tied are bound to this one by their own rules or devices.
	Short, Tied int
	// FitsAtMeasuredUse is as in packing.Loss.
	FitsAtMeasuredUse bool
	// Endangered names some that HA may send to a host on which they cannot start. Overfilled is a host to which it would send too many.
	Endangered []string
	Overfilled string
}

// ownLoss is the result of a survey, and the cluster at its time.
type ownLoss struct {
	Unprotected
	at     time.Time
	peers  int
	layout Layout
	// shortZones are only known to the live host with the lowest ID.
	shortZones []string
	// isLasting is true if this survey and the one before have found a shortage.
	isLasting bool
}

// keepLastingShortage lets a lasting shortage end only with the second survey without it, unless VMs or hosts have changed.
// Near the limit, one may catch a passing dip of demand.
func (l *ownLoss) keepLastingShortage(last *ownLoss) {
	l.isLasting = l.Short > 0 && last.Short > 0
	if l.Short == 0 && last.isLasting && l.layout == last.layout {
		l.Short = last.Short
	}
}

// CountUnprotected returns the result of the last survey. A shortage is unknown again once a host has joined or returned.
func (s *FailoverChecker) CountUnprotected() (count Unprotected, isKnown bool) {
	last := s.ownLoss.Load()
	if last == nil {
		return Unprotected{}, false
	}
	if last.Short > 0 && len(s.opts.Hosts.ListLivePeers()) > last.peers {
		return Unprotected{Tied: last.Tied}, false
	}
	return last.Unprotected, true
}

// surveyPeers renews the examples and the result of CountUnprotected.
func (s *FailoverChecker) surveyPeers(ctx context.Context) {
	if _, err := s.findExamples(ctx, min(exampleTime, time.Since(s.began)/2)); err != nil || s.opts.Mesh == nil {
		return
	}
	peers := s.opts.Hosts.ListLivePeers()
	if len(peers) > smallCluster && s.confirmLastSurvey(ctx, peers) {
		return
	}
	next := ownLoss{at: time.Now(), peers: len(peers), layout: s.ReadLayout()}
	count, isKnown := s.simulateOwnLoss(ctx, samplePeers(peers, surveyedHosts))
	if count.Short > 0 && len(peers) > surveyedHosts {
		count, isKnown = s.simulateOwnLoss(ctx, peers)
	}
	if !isKnown {
		s.ownLoss.Store(nil)
		return
	}
	next.Unprotected = count
	if last := s.ownLoss.Load(); last != nil && len(peers) <= smallCluster {
		next.keepLastingShortage(last)
	}
	next.shortZones = s.simulateZoneLosses(ctx, peers)
	s.ownLoss.Store(&next)
}

// confirmLastSurvey reports whether the last result still holds, by a sample of the peers and by gossip.
func (s *FailoverChecker) confirmLastSurvey(ctx context.Context, peers []cluster.Host) bool {
	last := s.ownLoss.Load()
	if last == nil || last.peers != len(peers) || time.Since(last.at) >= surveyLifetime {
		return false
	}
	if len(last.shortZones) > 0 && last.layout != s.ReadLayout() {
		return false
	}
	sample, isKnown := s.simulateOwnLoss(ctx, samplePeers(peers, sampledHosts))
	switch {
	case !isKnown || sample.Tied != last.Tied || len(sample.Endangered)+len(last.Endangered) > 0 || last.Overfilled != "":
		return false
	case last.Short == 0:
		return sample.Short == 0
	}
	return sample.Short >= last.Short && last.layout == s.ReadLayout()
}

// simulateOwnLoss packs this host's VMs onto some peers.
func (s *FailoverChecker) simulateOwnLoss(ctx context.Context, peers []cluster.Host) (count Unprotected, isKnown bool) {
	ctx, cancel := context.WithTimeout(ctx, CompareTime)
	defer cancel()
	reports, err := s.surveyor.Gather(ctx, peers, packing.Query{OfLeaving: true, Devices: true})
	if err != nil || !slices.ContainsFunc(reports.Received, s.surveyor.IsOwn) {
		return Unprotected{}, false
	}
	comparer := s.surveyor.NewComparer(&reports, nil)
	cluster := comparer.NewCluster(ctx).AsExpected()
	count.Short, count.Tied = cluster.CountUnprotected(s.opts.ID)
	if count.Short > 0 {
		short, _ := packing.Changed{Cluster: cluster}.AtMeasuredUse().CountUnprotected(s.opts.ID)
		count.FitsAtMeasuredUse = short == 0
	}
	count.addOwnRecovery(cluster, s.opts.Hosts.Self().Name)
	return count, count.Short == 0 || s.canProveShortage(&reports, comparer)
}

// ListShortZones names the zones whose failure the cluster cannot tolerate, if this host watches that.
func (s *FailoverChecker) ListShortZones() []string {
	last := s.ownLoss.Load()
	if last == nil || len(s.opts.Hosts.ListLivePeers()) > last.peers {
		return nil
	}
	return last.shortZones
}

// simulateZoneLosses needs the profiles of all VMs, so only one host does it.
func (s *FailoverChecker) simulateZoneLosses(ctx context.Context, peers []cluster.Host) (short []string) {
	zone := s.opts.Hosts.Self().Zone
	isElsewhere := func(h cluster.Host) bool { return !strings.EqualFold(h.Zone, zone) }
	if s.findWatcher(peers) != s.opts.ID || !slices.ContainsFunc(peers, isElsewhere) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, CompareTime)
	defer cancel()
	reports, err := s.surveyor.Gather(ctx, peers, packing.Query{Profiles: true, Devices: true})
	if err != nil {
		return nil
	}
	comparer := s.surveyor.NewComparer(&reports, nil)
	short = comparer.NewCluster(ctx).AsExpected().ListShortZones()
	if !s.canProveShortage(&reports, comparer) {
		return nil
	}
	return short
}

func (s *FailoverChecker) canProveShortage(reports *Reports, comparer *Comparer) bool {
	// After the start, VMs that are not measured yet may count with all their vCPUs.
	isWarmingUp := time.Since(s.began) < surveyRounds*s.opts.Round && slices.ContainsFunc(reports.Received, hasOnlyAssumedDemand)
	isComplete := len(reports.Unreachable) == 0 && !comparer.HasExpired() // else another host may have the capacity
	return isComplete && !isWarmingUp
}

func hasOnlyAssumedDemand(report *packing.HostReport) bool {
	return len(report.VMs) > 0 && !slices.ContainsFunc(report.VMs, func(vm packing.VM) bool { return !vm.Assumed })
}

// samplePeers draws n peers from the less loaded half. It adds those that are being drained or soon will be,
// because their VMs compete for the same capacity.
func samplePeers(peers []cluster.Host, n int) []cluster.Host {
	isLeaving := func(h cluster.Host) bool { return h.IsDraining() || h.Gossip.Digest.Flags&mesh.FlagAwaitsDrain != 0 }
	staying := slices.DeleteFunc(slices.Clone(peers), isLeaving)
	slices.SortFunc(staying, func(a, b cluster.Host) int { return cmp.Compare(a.Gossip.Digest.Pressure, b.Gossip.Digest.Pressure) })
	lessLoaded := staying[:min(len(staying), max(n, len(staying)/2))]
	return append(cluster.Filter(peers, isLeaving), drawPeers(lessLoaded, n)...)
}
