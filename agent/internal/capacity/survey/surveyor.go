// Package survey collects the capacity reports of the cluster's hosts, and asks hosts whether they have the
// processor and the disks of a VM. It answers the same requests of other hosts. Begin at Surveyor.Gather.
package survey

import (
	"time"

	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/support/work"
	"headroom/agent/internal/thishost/node"
	"headroom/planner/room"
)

// CompareTime is how long one request may spend asking the hosts whether they take VMs.
const CompareTime = 40 * time.Second

const (
	methodSheet   = "sheet"   // sheetRequest -> a page of a room.Sheet
	methodCompare = "compare" // []compareRequest -> []compareAnswer

	maxSurveys = 4 // at a time
	maxNotes   = 8
)

// Surveyor is safe for concurrent use.
type Surveyor struct {
	// DescribeSelf returns this host's report, or an error while it lacks data.
	DescribeSelf func() (*room.Sheet, error)

	// describeDegraded also has a report while this host lacks data: its last known VMs, and no capacity.
	describeDegraded func() (*room.Sheet, error)
	node             *node.Node
	asking           work.Semaphore
}

// New returns a Surveyor.
func New(n *node.Node, describeSelf, describeDegraded func() (*room.Sheet, error)) *Surveyor {
	return &Surveyor{node: n, DescribeSelf: describeSelf, describeDegraded: describeDegraded, asking: make(work.Semaphore, maxSurveys)}
}

// Serve begins to answer other hosts.
func (s *Surveyor) Serve() {
	if s.node.Mesh != nil {
		s.node.Mesh.Handle(methodSheet, s.answerSheet)
	}
	hostcall.Handle(s.node.Mesh, methodCompare, s.answerCompare)
}
