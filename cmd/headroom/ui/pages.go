package ui

import (
	"context"

	"headroom/agent/api"
)

// clientOf returns a client that reads of a host. It asks through the agent that answers the page.
func (s *Server) clientOf(ctx context.Context, host string) (*api.Client, frame, error) {
	c, err := s.loadCluster(ctx)
	if err != nil {
		return nil, frame{}, err
	}
	if host == c.AskedBy && !s.opts.Client.IsRemote() {
		return s.opts.Client, s.newFrame(c, ""), nil
	}
	return s.opts.Client.On(host), s.newFrame(c, ""), nil
}
