package socket

import (
	"fmt"

	"headroom/agent/api"
	"headroom/agent/internal/safety"
	"headroom/agent/platform"
	"headroom/planner"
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

// findOpenFinding returns why this host would not take one of its own guests back; "" if no finding is in the way.
func (s *Source) findOpenFinding(dom *platform.Domain) string {
	for _, claim := range dom.Hardware.Claims {
		if claim.Kind != safety.KindFinding {
			continue
		}

		check := s.opts.Accepted.NewCheck(&planner.Need{VM: planner.VMID(dom.ID), Name: dom.Name})
		if err := check(claim); err != nil {
			return err.Error()
		}
	}
	return ""
}
