package storage

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"
)

// Sites is a set of labs. A history mostly waits for the agents, so several can share a core.
type Sites struct {
	all  []*site
	free chan *site
}

// StartSites starts n labs with a headroom program, or with the current code if that is empty. The caller must call Stop.
func StartSites(ctx context.Context, program string, n int) (*Sites, error) {
	sites := &Sites{free: make(chan *site, n)}
	var group errgroup.Group
	for range n {
		s := new(site)
		sites.all = append(sites.all, s)
		sites.free <- s
		group.Go(func() error { return s.start(ctx, program) })
	}
	if err := group.Wait(); err != nil {
		return nil, errors.Join(err, sites.Stop())
	}
	return sites, nil
}

// Stop removes the labs.
func (s *Sites) Stop() (err error) {
	for _, one := range s.all {
		err = errors.Join(err, one.stop())
	}
	return err
}

// Play plays a history in the next free lab, up to its first violation. It is safe for concurrent use.
func (s *Sites) Play(ctx context.Context, history History) Result {
	free := <-s.free
	defer func() { s.free <- free }()
	p := play{site: free}
	p.result.StepsByKind = map[Kind]int{}
	if p.result.Err = p.playAll(ctx, history); p.result.Err == nil {
		return p.result
	}
	if ctx.Err() != nil {
		p.result.Err = ctx.Err() // an interrupted check is no violation
	}
	p.result.AgentLogs = free.readLogs(ctx)
	return p.result
}

// Shrink returns the shortest subsequence that it finds to violate the same invariant. It returns early if ctx ends.
func (s *Sites) Shrink(ctx context.Context, failed Result) Result {
	return shrink(ctx, failed, len(s.all), s.Play)
}
