package finding

import (
	"fmt"
	"slices"
)

// A limit of the layout and an outage have different kinds, so that accepting the first never accepts the second.
const (
	// Task has the task's ID as its subject, or none if the tasks cannot be listed.
	Task Kind = "task"

	// UnlistedVM is one that the platform does not list. Its subject is the VM's name, or else its process ID.
	UnlistedVM Kind = "unlisted-vm"

	// Balancer is the platform's own, which may send guests to the drained host.
	Balancer Kind = "balancer"

	Quorum       Kind = "quorum"
	QuorumOutage Kind = "quorum-outage"

	// Export is a directory or a target, and Server a kind of server whose exports are not known.
	Export Kind = "export"
	Server Kind = "server"

	CephPool       Kind = "ceph-pool"
	CephFileSystem Kind = "ceph-fs"
	CephMonitors   Kind = "ceph-monitors"
	// CephOutage is a harm that needs other daemons to be down or behind.
	CephOutage Kind = "ceph-outage"
	// CephUnanswered is a lack of evidence, although the agent is set up to ask Ceph.
	CephUnanswered Kind = "ceph-unanswered"
	// CephDown is a daemon that does not run. Like CephRecovery, it is no harm by itself.
	CephDown     Kind = "ceph-down"
	CephRecovery Kind = "ceph-recovery"
	// CephOtherCluster stands for the host's daemons that the asked cluster does not know.
	CephOtherCluster Kind = "ceph-other-cluster"

	// DRBDOutage is a resource whose only current copy is on the host, and DRBDResync any other that lacks a replica.
	DRBDOutage     Kind = "drbd-outage"
	DRBDResync     Kind = "drbd-resync"
	DRBDUnanswered Kind = "drbd-unanswered"
)

var (
	kindsWithSubject = []Kind{Export, Server, CephPool, CephFileSystem, CephOutage, CephDown, DRBDOutage, DRBDResync}
	otherKinds       = []Kind{
		Task, UnlistedVM, Balancer, Quorum, QuorumOutage,
		CephMonitors, CephUnanswered, CephRecovery, CephOtherCluster, DRBDUnanswered,
	}
)

// ParseRebootID refuses an ID that no verdict can have.
func ParseRebootID(text string) (ID, error) {
	id, err := parseID(text)
	if err != nil {
		return "", err
	}

	hasSubject := len(text) > len(id.Kind())+1
	if slices.Contains(otherKinds, id.Kind()) || hasSubject && slices.Contains(kindsWithSubject, id.Kind()) {
		return id, nil
	}
	return "", fmt.Errorf("%.80q names no obstacle to a reboot: copy the ID from the refusal, such as ceph-pool:scratch", text)
}
