package suite

import (
	"fmt"
	"regexp"
	"strings"
)

var printedHARule = regexp.MustCompile("ha-manager rules [^`\n]+")

// runPrintedHARules runs the commands with which `rules` ends a risk, and waits until no risk is left.
func (c *cluster) runPrintedHARules(n node, risk string) {
	c.t.Helper()

	printed := c.awaitOutput(risk+"(?s:.*)"+printedHARule.String(), "rules --on %s", n)

	capacity := c.headroom("capacity --on %s", n)
	c.failOn(capacity.checkOutput(risk))

	for _, command := range printedHARule.FindAllString(printed.stdout, -1) {
		c.failOn(capacity.checkOutput(regexp.QuoteMeta(command)))
		c.onNode(n, "%s", command)
	}

	c.await(patience, func() error {
		r := c.headroom("rules --on %s", n)
		if r.code != 0 || strings.Contains(r.stdout, "HA may") {
			return fmt.Errorf("the risk has not ended: %v", r)
		}

		return nil
	})
}

// addPrintedHARules keeps two VMs apart. cutPower shows a printed rule in a failure.
func addPrintedHARules(c *cluster) {
	firstNode, secondNode := c.nodes[0], c.nodes[1]
	first := c.startVM("dc", firstNode)
	second := c.startVM("dc", secondNode)

	c.setRules(first, firstNode, "headroom.anti-affinity-group.dc")
	c.setRules(second, secondNode, "headroom.anti-affinity-group.dc")
	c.addToHA(firstNode, first)
	c.addToHA(secondNode, second)

	c.t.Cleanup(func() { c.ssh(firstNode, fmt.Sprintf("ha-manager rules remove recover-apart-vm-%d", first.VMID)) })
	c.runPrintedHARules(firstNode, "against its anti-affinity")

	c.expectSuccess(c.getFromAPI(firstNode, "/cluster/ha/rules"), `"negative"`)
	c.expectRunsOn(first, firstNode)
	c.expectRunsOn(second, secondNode)
}
