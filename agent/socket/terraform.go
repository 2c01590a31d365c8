package socket

import (
	"headroom/agent/api"
	"headroom/agent/internal/guestfindings"
	"headroom/internal/terraform"
)

// findTerraformNotice returns nil if no running guest is held for Terraform.
func (s *Source) findTerraformNotice() *api.TerraformNotice {
	held := guestfindings.ListHeldForTerraform(s.opts.View().Host.VMs)
	if len(held) == 0 {
		return nil
	}
	return terraform.NewNotice(held)
}
