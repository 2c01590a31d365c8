package proxmox

import (
	"slices"

	"headroom/agent/api"
	"headroom/agent/safety"
	"headroom/internal/finding"
)

// acceptDiskCopies runs the command of one refusal on all nodes, if any VM has a QEMU whose disk copies lose writes.
func (s *simulation) acceptDiskCopies() error {
	list, err := s.operator.Findings(s.ctx)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(list.Findings, func(f api.GuestFinding) bool {
		return finding.ID(f.Finding).Kind() == safety.DiskCopy
	})
	if i < 0 {
		return nil
	}

	request := api.AcceptRequest{Guest: list.Findings[i].Guest, Finding: list.Findings[i].Finding}
	for _, host := range list.Findings[i].Hosts {
		if _, err := s.clientOf(host.Host).AcceptFinding(s.ctx, request); err != nil {
			return err
		}
	}

	return nil
}

// grantPoolAudit does what install does. Without that privilege, the guests of pools are not balanced.
func (s *simulation) grantPoolAudit() {
	s.change(func() { s.rights = append(s.rights, "Pool.Audit") })
}
