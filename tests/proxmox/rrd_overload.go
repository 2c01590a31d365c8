package proxmox

import (
	"fmt"
	"time"
)

// overload is a period of the statistics in which one guest fills the CPUs of its node.
type overload struct {
	from, to time.Time
	culprit  *guest
}

// These are percentages, as pvestatd stores them.
const (
	calmPressure     = 0.0128333333333333
	overloadPressure = 35
	// idleIOPressure is that of a QEMU that waits in io_uring.
	idleIOPressure = 97.5
)

// addOverload makes the last guest of the first node large, and lets it use all its cores for two hours on the day before yesterday.
func (c *Cluster) addOverload() {
	var culprit *guest
	for _, g := range c.guests {
		if g.node == c.nodes[0] && g.createdAt.IsZero() && (culprit == nil || g.vmid > culprit.vmid) {
			culprit = g
		}
	}

	culprit.cores, culprit.meanCPU = c.hardware[culprit.node].threads, 0.02
	culprit.config["cores"], culprit.config["name"] = culprit.cores, "batch"
	from := time.Now().Add(-48 * time.Hour).Truncate(30 * time.Minute)
	c.overload = overload{from, from.Add(2 * time.Hour), culprit}
}

// findShare returns how much of a row's period lies in the overload.
func (o overload) findShare(from, to int64) float64 {
	if o.culprit == nil {
		return 0
	}
	return float64(max(0, min(to, o.to.Unix())-max(from, o.from.Unix()))) / float64(to-from)
}

// findCPU returns the share of its cores that a guest has used in a period. The culprit gets what the others leave.
func (c *Cluster) findCPU(g *guest, from, to int64) float64 {
	const culpritShare = 0.8
	usual := g.averageCPU(from, to)
	if g != c.overload.culprit {
		return usual
	}
	return usual + c.overload.findShare(from, to)*(culpritShare-usual)
}

// appendPressure adds the columns of a guest's row.
func (c *Cluster) appendPressure(text []byte, g *guest, from, to int64) []byte {
	cpu := calmPressure + g.ownPressure
	if share := c.overload.findShare(from, to); share > 0 && g.node == c.overload.culprit.node {
		cpu += share * overloadPressure
	}
	return fmt.Appendf(text, `,"pressurecpusome":%g,"pressurecpufull":0,"pressureiosome":%[2]g,"pressureiofull":%[2]g,`+
		`"pressurememorysome":0,"pressurememoryfull":0`, cpu, idleIOPressure)
}
