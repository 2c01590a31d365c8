package socket

import (
	"fmt"

	"headroom/agent/api"
)

var errNoAcceptances = fmt.Errorf("%w: this agent cannot accept findings", api.ErrConflict)

// Acceptances lists the findings that are accepted on this host.
func (s *Source) Acceptances() []api.Acceptance {
	if s.opts.Accepted == nil {
		return nil
	}
	return s.opts.Accepted.List()
}

// AcceptFinding lets one guest migrate to this host despite one finding.
func (s *Source) AcceptFinding(request api.AcceptRequest) (api.Acceptance, error) {
	if s.opts.Accepted == nil {
		return api.Acceptance{}, errNoAcceptances
	}
	return s.opts.Accepted.Accept(request)
}

// RemoveAcceptance ends an acceptance. A guest that has already arrived stays.
func (s *Source) RemoveAcceptance(request api.AcceptRequest) (api.Acceptance, error) {
	if s.opts.Accepted == nil {
		return api.Acceptance{}, errNoAcceptances
	}
	return s.opts.Accepted.Remove(request)
}
