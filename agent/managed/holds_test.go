package managed

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/platform"
	"headroom/planner"
)

func TestAnotherHostHoldsOnlyAGuestThatHasJustAppeared(t *testing.T) {
	d := &Driver{terraformGuests: map[planner.HostID][]planner.VMID{}}
	if _, err := d.receiveTerraformGuests(t.Context(), "b", []planner.VMID{"db"}); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		guest  platform.Domain
		isHeld bool
	}{
		"just appeared":      {platform.Domain{ID: "db", AppearedAt: time.Now()}, true},
		"another guest":      {platform.Domain{ID: "web", AppearedAt: time.Now()}, false},
		"here for an hour":   {platform.Domain{ID: "db", AppearedAt: time.Now().Add(-time.Hour)}, false},
		"arrived by a lease": {platform.Domain{ID: "db"}, false},
	} {
		d.addSharedTerraformUser(&c.guest)
		if c.guest.Terraform.HasUser != c.isHeld {
			t.Errorf("%s: want it held: %v", name, c.isHeld)
		}
	}
}

func TestListOfAnotherHostIsBounded(t *testing.T) {
	d := &Driver{terraformGuests: map[planner.HostID][]planner.VMID{}}
	tooMany := slices.Repeat([]planner.VMID{"db"}, maxRecords+1)
	tooLong := []planner.VMID{planner.VMID(strings.Repeat("a", maxIDLength+1))}

	for _, guests := range [][]planner.VMID{tooMany, tooLong} {
		if _, err := d.receiveTerraformGuests(t.Context(), "b", guests); err == nil || len(d.terraformGuests) > 0 {
			t.Errorf("a list of %d guests is kept", len(guests))
		}
	}
}
