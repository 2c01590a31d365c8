package ha

import (
	"cmp"
	"slices"
)

// Restart is what HA would do with one guest of a failed node.
type Restart struct {
	Guest *Guest
	// Choices are the nodes that its rules allow. Without any, it stays down.
	Choices []string
	// Node is where HA would send it. If that is not known, WhyUnknown says why.
	Node, WhyUnknown string
	// Refusal is why it could not start on Node. HA then tries one other choice, and Others are those on which it
	// could start.
	Refusal Refusal
	Others  []string
}

// PredictRestarts returns one Restart for each running guest of a node under HA.
func (c Cluster) PredictRestarts(nodeName string) (restarts []Restart) {
	failed := c.findNode(nodeName)
	if failed == nil {
		return nil
	}

	outcomes, whyUnknown := c.predictArrivals(failed)
	if whyUnknown != "" {
		outcomes = []arrivals{collectArrivals(failed, keepSingleChoice)}
	}

	nodes := map[*Guest]string{}

	for node, guests := range outcomes[0] { // the others break ties in a less likely way
		for _, g := range guests {
			nodes[g] = node
		}
	}

	for i := range failed.Guests {
		g := &failed.Guests[i]
		r := Restart{Guest: g, Choices: g.ListChoices(failed.Open, failed.Node), Node: nodes[g]}

		if r.Node == "" {
			r.WhyUnknown = cmp.Or(whyUnknown, "its HA rules leave no node")
		} else if refusal := c.checkStart(g, r.Node); !refusal.IsUnchecked {
			r.Refusal = refusal
		}

		r.Others = slices.DeleteFunc(c.listSafeNodes(g, failed), func(node string) bool {
			return node == r.Node || !slices.Contains(r.Choices, node)
		})
		restarts = append(restarts, r)
	}

	return restarts
}
