package acceptance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headroom/agent/platform"
	"headroom/internal/guestspec"
	"headroom/planner"
)

// guest is what a host reports of one of its guests.
type guest struct {
	ID     planner.VMID      `json:"id"`
	Name   string            `json:"name"`
	Claims []guestspec.Claim `json:"claims,omitempty"`
	// IsShutOff guests may be the standby definitions of running ones.
	IsShutOff bool `json:"shut_off,omitempty"`
	// IsUnchecked means that its claims are not known.
	IsUnchecked bool `json:"unchecked,omitempty"`
}

// offlineGuests is the last list of the shut-off guests.
type offlineGuests struct {
	guests    []guest
	err       error
	expiresAt time.Time
}

const (
	// The list of shut-off guests is costly for the platform, and any host may ask for it. It is reused for
	// restFactor times as long as it took, and at least for minRest.
	restFactor = 10
	minRest    = 2 * time.Second
	// offlineTimeout leaves time for the answer within reportTimeout.
	offlineTimeout = 5 * time.Second
)

// listOwnGuests returns the guests of this host. The error says why some may be missing.
func (s *Service) listOwnGuests(ctx context.Context) ([]guest, error) {
	running, errRunning := s.opts.ListRunning()
	offline, errOffline := s.listOffline(ctx)

	guests := s.describeGuests(running)
	isRunning := map[planner.VMID]bool{}
	for _, g := range guests {
		isRunning[g.ID] = true
	}

	for _, g := range offline {
		if !isRunning[g.ID] {
			guests = append(guests, g)
		}
	}
	return guests, errors.Join(errRunning, errOffline)
}

func (s *Service) listOffline(ctx context.Context) ([]guest, error) {
	ctx, cancel := context.WithTimeout(ctx, offlineTimeout)
	defer cancel()

	release, err := s.listingOffline.Acquire(ctx)
	if err != nil {
		return nil, errors.New("its shut-off guests are still being listed")
	}
	defer release()

	begun := time.Now()
	if begun.After(s.offline.expiresAt) {
		domains, err := s.opts.ListOffline(ctx)
		if err != nil {
			err = fmt.Errorf("its shut-off guests are not known: %w", err)
		}

		rest := max(minRest, restFactor*time.Since(begun))
		s.offline = offlineGuests{guests: s.describeGuests(domains), err: err, expiresAt: time.Now().Add(rest)}
	}
	return s.offline.guests, s.offline.err
}

func (s *Service) describeGuests(domains []platform.Domain) (guests []guest) {
	for i := range domains {
		dom := &domains[i]
		g := guest{ID: planner.VMID(dom.ID), Name: dom.Name, IsShutOff: !dom.State.Live()}

		for _, claim := range s.selectClaims(dom.Hardware.Claims) {
			claim.Saved = false
			g.Claims = append(g.Claims, claim)
		}

		if dom.Terraform.FindHoldingSign() != "" {
			g.Claims = append(g.Claims, terraformClaim)
		}

		if dom.MirrorFault != nil {
			g.Claims = append(g.Claims, newMirrorClaim(dom.MirrorFault))
		}

		// A driver that has yet to read a guest's settings says so as its job.
		g.IsUnchecked = dom.Incoming || dom.NameJob() != "" && len(dom.Hardware.Claims) == 0
		if measureJSON(g) > maxPageBytes {
			g.Claims, g.IsUnchecked = nil, true
		}
		guests = append(guests, g)
	}
	return guests
}
