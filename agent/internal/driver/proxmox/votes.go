package proxmox

import (
	"context"
	"fmt"
	"strings"

	"headroom/agent/internal/cluster/quorum"
)

// voters is corosync's configuration. The API does not show options such as two_node.
type voters struct {
	nodes  []votingNode
	device quorumDevice
}

type votingNode struct {
	Name  word    `json:"node"`
	Votes *number `json:"quorum_votes"` // nil: one
}

// quorumDevice is the status of the QDevice. It is empty unless corosync-qdevice runs on this node.
type quorumDevice struct {
	Algorithm string `json:"Algorithm"`
	State     string `json:"State"`
	LastPoll  string `json:"Last poll call"`
}

func (m *Manager) readVoters(ctx context.Context) (voters, error) {
	nodes, err := getFromAPI[[]votingNode](ctx, m, "/cluster/config/nodes")
	if err != nil {
		return voters{}, fmt.Errorf("read the votes of the nodes: %w", err)
	}
	device, _ := getFromAPI[quorumDevice](ctx, m, "/cluster/config/qdevice") // one that cannot be read casts no vote
	return voters{nodes: nodes, device: device}, nil
}

// countSpareVotes returns platform.HostInfo.SpareVotes.
func (m *Manager) countSpareVotes(ctx context.Context, c *cluster) (*int, error) {
	if c.name == "" {
		return nil, nil
	}
	v, err := m.voters.Get(ctx, optionsAge, m.readVoters)
	return v.count(c).CountSpare(), err
}

func (v voters) count(c *cluster) (votes quorum.Votes) {
	for node, isOnline := range c.online {
		switch {
		case node == c.node:
			votes.Own = v.votesOf(node)
		case isOnline:
			votes.Peers = append(votes.Peers, v.votesOf(node))
		default:
			votes.Absent += v.votesOf(node)
		}
	}
	deviceVotes := 1
	if v.device.Algorithm == "LMS" { // `pvecm qdevice setup` chooses it for an odd number of nodes
		deviceVotes = len(c.online) - 1
	}
	if v.device.State == "Connected" && strings.Contains(v.device.LastPoll, "(cast vote)") {
		votes.Arbiter = deviceVotes
	} else if v.device != (quorumDevice{}) {
		votes.Absent += deviceVotes
	}
	return votes
}

func (v voters) votesOf(name string) int {
	for _, node := range v.nodes {
		if string(node.Name) == name && node.Votes != nil {
			return int(*node.Votes)
		}
	}
	return 1
}
