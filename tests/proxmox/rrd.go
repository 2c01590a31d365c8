package proxmox

import (
	"fmt"
	"math"
	"slices"
	"time"

	"headroom/tests/proxmox/judge"
)

// rrdFrame is the step, in seconds, and the number of rows of a timeframe.
type rrdFrame struct{ step, rows int64 }

// rrdFrames are by version (create_rrd_data in pve-cluster 9.1.6, PVE/RRD.pm).
var rrdFrames = map[int]map[string]rrdFrame{
	8: {"hour": {60, 60}, "day": {1800, 70}, "week": {10800, 70}, "month": {43200, 70}, "year": {604800, 70}},
	9: {"hour": {60, 60}, "day": {60, 1440}, "week": {1800, 336}, "month": {1800, 1440}, "year": {21600, 1440}},
}

// rrdGap is a period in which nothing was recorded. A row is empty if more than half of it is missing.
type rrdGap struct{ from, to time.Time }

const daySeconds = 24 * 3600

// encodedReply is a whole body. A month of rows would take far longer as objects.
type encodedReply []byte

// encodeRows calls addFields for the period of each row, in Unix time. Each field begins with a comma.
// The rows are from the files of one node: only the requests for a storage are forwarded.
func (c *Cluster) encodeRows(r *request, node string, addFields func(text []byte, from, to int64) []byte) encodedReply {
	frame := rrdFrames[c.version][r.FormValue("timeframe")]
	if c.hasCoarseMonth && r.FormValue("timeframe") == "month" {
		frame = rrdFrame{6 * 3600, 121}
	}
	if c.rrdAge > 0 && frame.step > 0 {
		frame.rows = min(frame.rows, int64(c.rrdAge.Seconds())/frame.step)
	}
	text, now := append(make([]byte, 0, 400*frame.rows), `{"data":[`...), time.Now().Unix()
	for i := frame.rows; i > 0; i-- {
		end := (now/frame.step - i + 1) * frame.step
		text = fmt.Appendf(text, `{"time":%d`, end)
		missing := min(end, c.rrdGap.to.Unix()) - max(end-frame.step, c.rrdGap.from.Unix())
		if end-frame.step >= c.hardware[node].joinedAt.Unix() && missing <= frame.step/2 {
			text = addFields(text, end-frame.step, end)
		}
		text = append(text, '}')
		if i > 1 {
			text = append(text, ',')
		}
	}
	return append(text, "]}"...)
}

// averageCPU returns the share of its cores that a guest has used in a period. Its daily swing peaks at noon UTC.
func (g *guest) averageCPU(from, to int64) float64 {
	first, last := 2*math.Pi*float64(from)/daySeconds, 2*math.Pi*float64(to)/daySeconds
	return g.meanCPU * (1 - g.dailySwing*(math.Sin(last)-math.Sin(first))/(last-first))
}

// findPastShare returns the CPU load at a Unix time, as a share of today's.
func (c *Cluster) findPastShare(at int64) float64 {
	return math.Pow(1+c.monthlyGrowth, float64(at-time.Now().Unix())/(30*daySeconds))
}

// findReportedMiB returns "mem" at a Unix time. It is the balloon driver's figure with the page cache, or else "memhost".
func (g *guest) findReportedMiB(at int64) int {
	if g.config["balloon"] == 0 {
		return g.usedMiB - g.mergedMiB
	}
	return max(0, g.usedMiB-g.freedMiB-g.cacheMiBPerDay*int(time.Now().Unix()-at)/daySeconds)
}

func (g *guest) findNodeAt(at int64) string {
	if at <= g.movedAt.Unix() {
		return g.formerNode
	}
	return g.node
}

func (c *Cluster) getRRD(r *request) (any, error) {
	g, wantsPeaks := r.guest, r.FormValue("cf") == "MAX"
	constant := fmt.Sprintf(`,"maxcpu":%d,"maxmem":%d,"netin":1000.5,"netout":20,"diskread":0,"diskwrite":4096,"disk":0,"maxdisk":34359738368`,
		g.cores, g.memoryMiB<<20)
	if c.version >= 9 {
		constant += `,"pressurecpusome":0.0128333333333333,"pressurecpufull":0,"pressureiosome":0.00416666666666667,"pressureiofull":0,` +
			`"pressurememorysome":0,"pressurememoryfull":0`
	}
	if c.version >= 9 && !g.isContainer {
		constant += fmt.Sprint(`,"memhost":`, (g.usedMiB-g.mergedMiB)<<20)
	}
	return c.encodeRows(r, r.local, func(text []byte, from, to int64) []byte {
		if g.meanCPU == 0 || to < g.createdAt.Unix() && !g.reusesID {
			return text
		}
		cpu := g.averageCPU(from, to) * c.findPastShare(to)
		if wantsPeaks {
			cpu = max(cpu, g.peakCPU)
		}
		return append(fmt.Appendf(text, `,"cpu":%g,"mem":%d`, cpu, g.findReportedMiB(to)<<20), constant...)
	}), nil
}

func (c *Cluster) getNodeRRD(r *request) (any, error) {
	node := r.PathValue("node")
	h := c.hardware[node]
	guests := slices.DeleteFunc(c.listAll(), func(g *guest) bool { return g.process == nil || g.node != node && g.formerNode != node })
	return c.encodeRows(r, r.local, func(text []byte, from, to int64) []byte {
		if from < h.joinedAt.Unix() || h.threads == 0 {
			return text
		}
		cores, usedMiB := 0.0, judge.OwnMiB+h.zfsCacheMiB
		for _, g := range guests {
			if g.findNodeAt(to) == node && (to >= g.createdAt.Unix() || g.hasPredecessor) {
				cores += g.averageCPU(from, to) * float64(g.cores)
				usedMiB += g.usedMiB - g.mergedMiB
			}
		}
		if c.version >= 9 {
			text = fmt.Appendf(text, `,"arcsize":%d`, h.zfsCacheMiB<<20)
		}
		return fmt.Appendf(text, `,"memused":%d,"maxcpu":%d,"cpu":%g`, usedMiB<<20, h.threads, min(1, c.findPastShare(to)*cores/float64(h.threads)))
	}), nil
}

// getStorageRRD has rows only for the shared ones of state.moreStorages.
func (c *Cluster) getStorageRRD(r *request) (any, error) {
	for _, s := range c.describeStorages(r.PathValue("node")) {
		if used, grows := s["used"].(int); grows && s["shared"] == 1 && s["active"] == 1 && s["storage"] == r.PathValue("storage") {
			return c.encodeRows(r, r.PathValue("node"), func(text []byte, _, to int64) []byte {
				return fmt.Appendf(text, `,"total":%d,"used":%d`, s["total"], int64(used)-c.storageGrowth*(time.Now().Unix()-to)/daySeconds)
			}), nil
		}
	}
	return nil, newServerError("RRD error: No such file or directory")
}
