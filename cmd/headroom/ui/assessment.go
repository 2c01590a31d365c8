package ui

import (
	"headroom/cmd/headroom/internal/text/historytext"
	"headroom/internal/agentless"
)

// NewForAssessment is New for a cluster without agents. The client must lead to the result's Source. Its types are
// internal: other programs run `headroom ui --proxmox URL`.
func NewForAssessment(o Options, result *agentless.Result) (*Server, string, error) {
	o.ReadOnly = true
	return newServer(o, result)
}

func newAssessedReport(r *agentless.Result) reportBody {
	return reportBody{Report: historytext.NewAgentlessReport(r, reportPageRows), Summary: newReportSummary(&r.Report, &r.Capacity)}
}
