package drbd

import "slices"

// replicatingStates are those of a peer that gets each write, and has nothing to catch up on.
var replicatingStates = []string{"Established", "VerifyS", "VerifyT"}

func (r Replica) isUpToDate() bool { return r.Disk == "UpToDate" }

func (r Replica) lacksData() bool { return !r.isUpToDate() && !r.IsClient }

func (r Replica) isReplicating() bool { return slices.Contains(replicatingStates, r.Replication) }

func (r Replica) isDisconnected() bool {
	return r.Replication == "Off" || r.Replication == "StandAlone"
}

// ListFaults says which replicas are behind or disconnected, such as "hv2 is Inconsistent (SyncSource)".
func (r Resource) ListFaults() (faults []string) {
	for _, disk := range r.Disks {
		if disk.lacksData() {
			faults = append(faults, "this host's disk is "+disk.Disk)
		}
	}

	for _, peer := range r.Peers {
		switch {
		case peer.isDisconnected():
			faults = append(faults, peer.Host+" is not connected")
		case peer.lacksData() || !peer.isReplicating():
			faults = append(faults, peer.Host+" is "+peer.Disk+" ("+peer.Replication+")")
		}
	}

	slices.Sort(faults)

	return slices.Compact(faults)
}

// HasLastCopy reports whether a volume that is meant to be replicated is up to date only on this host.
func (r Resource) HasLastCopy() bool {
	return slices.ContainsFunc(r.Disks, func(disk Replica) bool {
		copies := r.listPeerCopies(disk.Volume)

		return disk.isUpToDate() && len(copies) > 0 && !slices.ContainsFunc(copies, Replica.isUpToDate)
	})
}

// IsInSync reports whether this host has a copy, and a connected peer confirms that it is current. The state of the
// disk alone is no evidence: after a boot it comes from the metadata, until the hosts have compared their data.
func (r Resource) IsInSync() bool {
	isCurrent := func(peer Replica) bool { return peer.isUpToDate() && peer.isReplicating() }
	isUnconfirmed := func(disk Replica) bool {
		return !disk.isUpToDate() || !slices.ContainsFunc(r.listPeerCopies(disk.Volume), isCurrent)
	}

	return len(r.Disks) > 0 && !slices.ContainsFunc(r.Disks, isUnconfirmed)
}

func (r Resource) listPeerCopies(volume string) []Replica {
	return slices.DeleteFunc(slices.Clone(r.Peers), func(peer Replica) bool {
		return peer.Volume != volume || peer.IsClient
	})
}
