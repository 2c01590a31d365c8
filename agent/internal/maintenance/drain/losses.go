package drain

import (
	"strings"

	"headroom/agent/api"
	"headroom/agent/internal/thishost/view"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// DescribeLosses completes the state of a drain with the VMs that it has lost since the operator's latest request.
// A VM that has been started here again no longer counts.
func (s *Drainer) DescribeLosses(state *api.Drain, h *planner.Host) {
	request, isDraining := s.opts.Commands.Draining()
	if !isDraining {
		return
	}
	list, err := s.opts.Migrations.List(api.Query{Limit: api.MaxList, Since: request.At})
	if err != nil { // a damaged history must not keep a host from being drained
		list.Items = s.opts.Migrations.Latest()
	}
	var lost []string
	hasRunLater := map[string]bool{}
	for _, m := range list.Items { // the newest first
		if m.Method == string(planner.MethodOffline) || hasRunLater[m.VM] {
			continue
		}
		hasRunLater[m.VM] = true
		isLost := m.Outcome == string(negotiate.OutcomeLost) && m.Ended != nil && m.Ended.After(request.RequestedAt)
		if isLost && view.FindVM(h, planner.VMID(m.VM)) == nil {
			lost = append(lost, m.VMName)
		}
	}
	state.LostVMs = strings.Join(lost, ", ")
}
