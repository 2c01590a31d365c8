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
	withoutVMs      = "the head of a snapshot has no VMs, and its pages still have this field"
	withoutEffect   = "it has no effect in 0.9.0, which accepts its zero value"
	beforeTransfers = "0.9.0 only asks a destination for empty images if that knows no transfer"
)

// retiredFields are no longer sent to other hosts, each for its reason. Stored JSON and the API have no place here.
var retiredFields = map[string]string{
	"peer compare answer: .checks_access":                        readBy090,
	"peer compare answer: .checks_findings":                      readBy090,
	"peer compare answer: .method":                               readBy090,
	"peer health answer: .absent":                                unreadByPeers,
	"peer health answer: .blind_spots":                           readBy090,
	"peer history-load answer: .daily_allocated":                 unreadByPeers,
	"peer managed answer: .safety_checks":                        readBy090,
	"peer managed request: .safety_checks":                       readBy090,
	"peer offer answer: .checks_access":                          readBy090,
	"peer offer answer: .checks_findings":                        readBy090,
	"peer offer answer: .method":                                 readBy090,
	"peer offer answer: .takes_files":                            readBy090,
	"peer offer answer: .takes_resize":                           readBy090,
	"peer plan-snapshot answer: .host.vms.advise_only":           withoutVMs,
	"peer plan-snapshot answer: .host.vms.busy":                  withoutVMs,
	"peer plan-snapshot answer: .host.vms.can_fail_over":         withoutVMs,
	"peer plan-snapshot answer: .host.vms.failover_blocker":      withoutVMs,
	"peer plan-snapshot answer: .host.vms.guarded":               withoutVMs,
	"peer plan-snapshot answer: .host.vms.held":                  withoutVMs,
	"peer plan-snapshot answer: .host.vms.lacks_restart_consent": withoutVMs,
	"peer plan-snapshot answer: .host.vms.local_disks":           withoutVMs,
	"peer plan-snapshot answer: .host.vms.unmovable":             withoutVMs,
	"peer plan-snapshot answer: .policy.overload_rounds":         withoutEffect,
	"peer plan-snapshot answer: .policy.pressure_rounds":         readBy090,
	"peer plan-snapshot answer: .policy.residual_share":          withoutEffect,
	"peer plan-snapshot answer: .policy.risk_age":                withoutEffect,
	"peer plan-snapshot answer: .policy.risk_spread":             withoutEffect,
	"peer plan-snapshot answer: .policy.risk_unknown":            withoutEffect,
	"peer plan-snapshot answer: .policy.urgent_factor":           withoutEffect,
	"peer plan-snapshot answer: .policy.window_rounds":           readBy090,
	"peer plan-snapshot answer: .state.overload":                 withoutEffect,
	"peer plan-snapshot answer: .state.planned_at":               withoutEffect,
	"peer plan-snapshot answer: .state.plans":                    withoutEffect,
	"peer plan-snapshot answer: .state.pressure":                 withoutEffect,
	"peer plan-snapshot request: .accepts_directions":            readBy090,
	"peer sheet request: .accepts_binary":                        readBy090,
	"transfer opening: .extended":                                readBy090,
	"tunnel images answer: ":                                     beforeTransfers,
	"tunnel request: .images":                                    beforeTransfers,
}
