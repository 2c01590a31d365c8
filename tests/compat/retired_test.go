package compat

// retiredSettings have no effect. A file that has them is still accepted.
var retiredSettings = []string{
	"planner.pressure_rounds",
	"planner.residual_share",
	"planner.risk_age",
	"planner.risk_spread",
	"planner.risk_unknown",
	"planner.urgent_factor",
	"planner.window_rounds",
}

const (
	unreadByPeers   = "only agents before 0.9.0 read it"
	readBy090       = "only agents of 0.9.0 read it"
	inReports       = "plans use capacity reports, and say that they are incomplete while a host has 0.10.0"
	beforeTransfers = "0.9.0 only asks a destination for empty images if that knows no transfer"
)

// retiredFields are no longer sent to other hosts, each for its reason. Stored JSON and the API have no place here.
var retiredFields = map[string]string{
	"peer compare answer: .checks_access":        readBy090,
	"peer compare answer: .checks_findings":      readBy090,
	"peer compare answer: .method":               readBy090,
	"peer health answer: .absent":                unreadByPeers,
	"peer health answer: .blind_spots":           readBy090,
	"peer history-load answer: .daily_allocated": unreadByPeers,
	"peer managed answer: .safety_checks":        readBy090,
	"peer managed request: .safety_checks":       readBy090,
	"peer offer answer: .checks_access":          readBy090,
	"peer offer answer: .checks_findings":        readBy090,
	"peer offer answer: .method":                 readBy090,
	"peer offer answer: .takes_files":            readBy090,
	"peer offer answer: .takes_resize":           readBy090,
	"peer plan-snapshot answer: ":                inReports,
	"peer plan-snapshot answer, VM: ":            inReports,
	"peer plan-snapshot answer, VMs: ":           inReports,
	"peer plan-snapshot request: ":               inReports,
	"peer sheet request: .accepts_binary":        readBy090,
	"transfer opening: .extended":                readBy090,
	"tunnel images answer: ":                     beforeTransfers,
	"tunnel request: .images":                    beforeTransfers,
}
