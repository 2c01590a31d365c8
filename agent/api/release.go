package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
)

// ErrUnsupportedRelease means that a request was not sent, because the agent lacks checks that this client relies on.
var ErrUnsupportedRelease = errors.New("is older than 0.10.0")

// UpgradeRemedy is what to do about such an agent.
const UpgradeRemedy = "upgrade all hosts with `headroom install`, or install the current package on each"

// RefuseOldAgents lets the client, and those that At and On derive from it afterwards, fail with ErrUnsupportedRelease.
// That costs one request for each agent.
func (c *Client) RefuseOldAgents() { c.supportedHosts = new(sync.Map) }

// checkRelease lets a request pass if the status cannot be read, so that a failing agent still takes commands.
func (c *Client) checkRelease(ctx context.Context) error {
	if c.supportedHosts == nil {
		return nil
	}

	if _, isSupported := c.supportedHosts.Load(c.host); isSupported {
		return nil
	}

	direct := *c
	direct.prefix = ""
	direct.supportedHosts = nil

	status, err := direct.Status(ctx)

	switch {
	case errors.Is(err, ErrNoAgent):
		return err
	case err != nil:
		return nil
	case status.isUnsupported():
		return fmt.Errorf("the agent of %.70s %w: %s", status.HostName, ErrUnsupportedRelease, UpgradeRemedy)
	}

	c.supportedHosts.Store(c.host, struct{}{})

	return nil
}

// isUnsupported knows the releases before 0.9.0 by their lack of a verdict, because their versions cannot be compared.
func (s *Status) isUnsupported() bool {
	lacksVerdict := s.Version != "" && s.Health.State == ""

	return lacksVerdict || strings.HasPrefix(s.Version, "0.9.")
}
