// Package voting finds the hosts whose failure would cost their platform its quorum, for the N+1 verdict. A driver
// makes a Tally, and both the capacity check and health call ListNeeded. Package quorum judges planned absences.
package voting

import (
	"slices"

	"headroom/internal/natural"
)

// Tally has the votes as one host sees them. Views differ if only some hosts get the vote of an arbiter.
type Tally struct {
	// Cluster is the same for all hosts of one quorum; empty: the host has none, or its agent is too old to tell.
	Cluster string `json:"cluster"`
	// Own are among those that are Cast, and these among the Expected. A host without a vote may leave all three at 0.
	Own      int `json:"own"`
	Cast     int `json:"cast"`
	Expected int `json:"expected"`
	// AcceptsOneOfTwo stands for corosync's two_node.
	AcceptsOneOfTwo bool `json:"accepts_one_of_two,omitempty"`
	// IsReassigned means that the platform chooses its voters anew when hosts join or leave.
	IsReassigned bool `json:"reassigned,omitempty"`
}

// ReliesOnTwoNode reports whether one of two hosts keeps the quorum by that option.
func (t Tally) ReliesOnTwoNode() bool { return t.AcceptsOneOfTwo && t.Expected == 2 }

func (t Tally) losesQuorumWithout(votes int) bool {
	if t.ReliesOnTwoNode() {
		return false
	}
	return t.Cast-votes <= t.Expected/2
}

// Voter is a host with its Tally.
type Voter struct {
	Name string
	Tally
}

// ListNeeded returns the sorted names of the hosts without which another one would have no quorum.
func ListNeeded(voters []Voter) (needed []string) {
	for i, failed := range voters {
		if failed.Own > 0 && isNeeded(voters, i) {
			needed = append(needed, failed.Name)
		}
	}
	slices.SortFunc(needed, natural.Compare)
	return needed
}

// isNeeded takes a host's own view only if no survivor has one.
func isNeeded(voters []Voter, index int) bool {
	failed, hasOtherView := voters[index], false
	for i, survivor := range voters {
		if i == index || survivor.Cluster != failed.Cluster || survivor.Expected == 0 {
			continue
		}
		if survivor.losesQuorumWithout(failed.Own) {
			return true
		}
		hasOtherView = true
	}
	return !hasOtherView && failed.losesQuorumWithout(failed.Own)
}

// Change is a what-if for the members of one cluster.
type Change struct {
	// Votes is the difference that it makes, and Hosts how many there are afterwards.
	Votes, Hosts int
}

// Apply returns the tally of a host that remains. Votes that are missing now stay missing.
func (t Tally) Apply(c Change) Tally {
	if t.IsReassigned {
		t.Own = 1
		c.Votes = c.Hosts - t.Cast
	}
	t.Cast += c.Votes
	t.Expected += c.Votes
	return t
}

// Remedy continues a sentence about the hosts that the quorum needs.
const Remedy = "bring missing voters back online, give all hosts equal votes, or add a voter: a host or, with corosync, a QDevice"
