package socket

import (
	"slices"

	"headroom/agent/api"
	"headroom/agent/records"
	"headroom/internal/terraform"
)

// findTerraformNotice returns nil if no running guest names Terraform, and this host has migrated guests by itself before.
func (s *Source) findTerraformNotice() *api.TerraformNotice {
	var guests []string
	running := s.opts.View().VMs
	for i := range running {
		if dom := &running[i].Domain; dom.NamesTerraform {
			guests = append(guests, dom.Name)
		}
	}

	if len(guests) == 0 && s.hasMigratedByItself() {
		return nil
	}
	return terraform.NewNotice(guests)
}

// hasMigratedByItself reports whether a drain or the planner has started one of the recent migrations.
func (s *Source) hasMigratedByItself() bool {
	if s.opts.Migrations == nil {
		return false
	}
	return slices.ContainsFunc(s.opts.Migrations.Latest(), func(m api.Migration) bool { return m.Cause == records.CausePlanner })
}
