package libvirt

import (
	"errors"
	"testing"

	"headroom/agent/libvirt/definition"
	"headroom/agent/safety"
	"headroom/internal/guestspec"
	"headroom/planner"
)

func TestReenlightenmentIsAWarningForLiveMigrations(t *testing.T) {
	for name, c := range map[string]struct {
		claim guestspec.Claim
		need  planner.Need
		warns bool
	}{
		"live":               {warns: true},
		"offline":            {need: planner.Need{Method: planner.MethodOffline}},
		"for its next start": {claim: guestspec.Claim{Saved: true}},
	} {
		c.claim.Kind = string(definition.Reenlightenment)
		c.need.Hardware.Claims = []guestspec.Claim{c.claim}

		if err := checkReenlightenment(&c.need); errors.Is(err, safety.ErrUnchecked) != c.warns {
			t.Errorf("%s: %v", name, err)
		}
	}
}
