// Package returns brings VMs back to the host that they left in a drain: their home. The home asks for them
// (request.go), and each VM's present host decides and migrates it (send.go). Begin at Returner.BeginReturn.
package returns

import (
	"fmt"

	"headroom/agent/internal/capacity/reservations"
	"headroom/agent/internal/capacity/survey"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/support/journalmap"
	"headroom/agent/internal/thishost/node"
	"headroom/planner"
)

const (
	methodReturn     = "return"      // planner.VMID -> returnAnswer
	methodAwayGuests = "away-guests" // no request -> []awayVM
)

// Returner is both ends of a return. It is safe for concurrent use.
type Returner struct {
	node     *node.Node
	survey   *survey.Surveyor
	holds    *reservations.Keeper
	homes    *journalmap.Map[planner.VMID, keptHome]
	requests requests
	sender   sender
}

// Open reads the homes of this host's VMs from the journal.
func Open(n *node.Node, surveyor *survey.Surveyor, holds *reservations.Keeper) (*Returner, error) {
	homes, err := openHomes(n.Journal)
	if err != nil {
		return nil, fmt.Errorf("read where VMs return after a drain: %w", err)
	}
	return &Returner{node: n, survey: surveyor, holds: holds, homes: homes,
		requests: requests{begun: make(chan struct{}, 1)},
		sender:   sender{attempts: map[planner.VMID]attempt{}, approvals: map[planner.HostID]approval{}}}, nil
}

// Serve begins to answer other hosts.
func (s *Returner) Serve() {
	hostcall.Handle(s.node.Mesh, methodReturn, s.answerReturn)
	hostcall.Handle(s.node.Mesh, methodAwayGuests, s.answerAwayGuests)
}
