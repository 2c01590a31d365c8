package analysis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/vms"
	"headroom/agent/work"
	"headroom/planner"
)

const (
	roundInterval   = 20 * time.Second
	backfillTimeout = 5 * time.Second
	// searchTime is how long a gap stays open for hosts that are down, such as the one that crashed under the VM.
	searchTime = 24 * time.Hour
	// maxTries limits how often one host is asked about one VM.
	maxTries = 3
	// maxHostsPerRound and maxVMsPerRequest limit the work of a round.
	maxHostsPerRound = 16
	maxVMsPerRequest = 32
)

// BackfillOptions is what a Service is made from.
type BackfillOptions struct {
	Mesh    cluster.Transport // nil: the host stands alone
	History peers.History
	Logger  *slog.Logger

	ListVMs       func() []vms.VM
	ListLivePeers func() []cluster.Host
	// CoreSpeed returns planner.Host.CoreSpeed.
	CoreSpeed func() float64
	// Relearn is called when the history of a VM has changed.
	Relearn func(vm string)
	// Habits knows in which gaps of a history nothing was measured; nil: that is not passed on.
	Habits *Habits
}

// Backfill asks other hosts for the history of VMs, and answers them.
type Backfill struct {
	opts BackfillOptions
	// gaps has an entry for each VM of this host that has been seen running. It is nil if nothing is searched for.
	gaps map[string]*gap
}

// NewBackfill returns a Service. It does nothing before Run.
func NewBackfill(o BackfillOptions) *Backfill { return &Backfill{opts: o, gaps: map[string]*gap{}} }

// Run works until ctx ends.
func (s *Backfill) Run(ctx context.Context) error {
	if s.opts.Mesh == nil {
		return nil
	}
	cluster.Handle(s.opts.Mesh, methodFind, s.answerFind)
	cluster.Handle(s.opts.Mesh, methodFetch, s.answerFetch)
	work.Repeat(ctx, roundInterval, roundInterval, s.runRound)
	return nil
}

func (s *Backfill) runRound(ctx context.Context) {
	open := s.updateGaps()
	if len(open) == 0 {
		return
	}
	asked := 0
	for _, peer := range s.opts.ListLivePeers() {
		host := peer.ID
		due := slices.DeleteFunc(slices.Clone(open), func(g *gap) bool { return g.tries[host] >= maxTries })
		if len(due) == 0 {
			continue
		}
		if err := s.askHost(ctx, host, due[:min(len(due), maxVMsPerRequest)]); err != nil && ctx.Err() == nil {
			s.opts.Logger.Info("VM history not fetched", "host", peer.Name, "err", err)
		}
		asked++
		if asked == maxHostsPerRound {
			return
		}
	}
}

// updateGaps notes the VMs that have come and gone, and returns the open gaps, the oldest first.
func (s *Backfill) updateGaps() (open []*gap) {
	isPresent := map[string]bool{}
	for _, vm := range s.opts.ListVMs() {
		id := vm.Domain.ID
		isPresent[id] = true
		g, isKnown := s.gaps[id]
		if !isKnown {
			if vm.Domain.State != platform.Running { // it may be arriving, and its history with it
				continue
			}
			var err error
			if g, err = findGap(s.opts.History, &vm.Domain, time.Now()); err != nil {
				s.opts.Logger.Warn("VM history not fetched", "vm", vm.Domain.Name, "err", err)
			}
		}
		if g == nil || time.Since(g.To) > searchTime {
			s.gaps[id] = nil
			continue
		}
		s.gaps[id] = g
		open = append(open, g)
	}
	maps.DeleteFunc(s.gaps, func(id string, _ *gap) bool { return !isPresent[id] })
	slices.SortFunc(open, func(a, b *gap) int { return cmp.Or(a.To.Compare(b.To), cmp.Compare(a.VM, b.VM)) })
	return open
}

// askHost fills the gaps with what one host has. It stops at the first error.
func (s *Backfill) askHost(ctx context.Context, host planner.HostID, gaps []*gap) error {
	var spans []span
	for _, g := range gaps {
		g.tries[host]++
		spans = append(spans, g.span)
	}
	findCtx, cancel := context.WithTimeout(ctx, backfillTimeout)
	defer cancel()
	found, err := cluster.Call[[]string](findCtx, s.opts.Mesh, host, methodFind, spans)
	if errors.Is(err, cluster.ErrTooOld) { // it has only just started, so the next try may succeed
		return nil
	}
	if err != nil {
		return err
	}
	for _, g := range gaps {
		if slices.Contains(found, g.VM) {
			if err := s.fetchHistory(ctx, host, g); err != nil {
				return fmt.Errorf("VM %s: %w", g.VM, err)
			}
		}
		g.tries[host] = maxTries
	}
	return nil
}

func (s *Backfill) fetchHistory(ctx context.Context, host planner.HostID, g *gap) error {
	ctx, cancel := context.WithTimeout(ctx, backfillTimeout)
	defer cancel()
	series, err := cluster.Call[[]vms.Past](ctx, s.opts.Mesh, host, methodFetch, g.VM)
	if err != nil {
		return err
	}
	added, err := g.storeAnswer(s.opts.History, series, s.opts.CoreSpeed())
	if added > 0 {
		if s.opts.Habits != nil {
			s.opts.Habits.ReceiveUnmeasured(g.VM, series[0].Unmeasured)
		}
		s.opts.Relearn(g.VM)
		s.opts.Logger.Info("VM history fetched", "vm", g.VM, "from", host, "points", added)
	}
	return err
}
