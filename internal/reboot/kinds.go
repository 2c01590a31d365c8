// Package reboot has the kinds of findings in the verdict before a reboot. The agent reports them, and package
// rolling decides which of them stop a command.
package reboot

import (
	"fmt"
	"slices"

	"headroom/internal/finding"
)

// A limit of the layout and an outage have different kinds, so that accepting the first never accepts the second.
const (
	// Task has the task's ID as its subject, or none if the tasks cannot be listed.
	Task finding.Kind = "task"

	// Balancer is the platform's own, which may send guests to the drained host.
	Balancer finding.Kind = "balancer"

	Quorum       finding.Kind = "quorum"
	QuorumOutage finding.Kind = "quorum-outage"

	// Export is a directory or a target, and Server a kind of server whose exports are not known.
	Export finding.Kind = "export"
	Server finding.Kind = "server"

	CephPool       finding.Kind = "ceph-pool"
	CephFileSystem finding.Kind = "ceph-fs"
	CephMonitors   finding.Kind = "ceph-monitors"
	// CephOutage is a harm that needs other daemons to be down or behind.
	CephOutage finding.Kind = "ceph-outage"
	// CephUnanswered is a lack of evidence, although the agent is set up to ask Ceph.
	CephUnanswered finding.Kind = "ceph-unanswered"
	// CephDown is a daemon that does not run. Like CephRecovery, it is no harm by itself.
	CephDown     finding.Kind = "ceph-down"
	CephRecovery finding.Kind = "ceph-recovery"
)

var (
	kindsWithSubject = []finding.Kind{Export, Server, CephPool, CephFileSystem, CephOutage, CephDown}
	otherKinds       = []finding.Kind{Task, Balancer, Quorum, QuorumOutage, CephMonitors, CephUnanswered, CephRecovery}
)

// ParseID refuses an ID that no verdict can have.
func ParseID(text string) (finding.ID, error) {
	id, err := finding.ParseID(text)
	if err != nil {
		return "", err
	}

	hasSubject := len(text) > len(id.Kind())+1
	if slices.Contains(otherKinds, id.Kind()) || hasSubject && slices.Contains(kindsWithSubject, id.Kind()) {
		return id, nil
	}
	return "", fmt.Errorf("%.80q names no obstacle to a reboot: copy the ID from the refusal, such as ceph-pool:scratch", text)
}
