package proxmox

import (
	"fmt"
	"math"
	"time"

	"headroom/tests/proxmox/judge"
)

// rrdFrame is the step, in seconds, and the number of rows of a timeframe.
type rrdFrame struct{ step, rows int64 }

// rrdFrames are by version (create_rrd_data in pve-cluster 9.1.6, PVE/RRD.pm).
var rrdFrames = map[int]map[string]rrdFrame{
	8: {"hour": {60, 60}, "day": {1800, 70}, "week": {10800, 70}, "month": {43200, 70}},
	9: {"hour": {60, 60}, "day": {60, 1440}, "week": {1800, 336}, "month": {1800, 1440}},
}

const daySeconds = 24 * 3600

// encodedReply is a whole body. A month of rows would take far longer as objects.
type encodedReply []byte

// encodeRows calls addFields for the period of each row, in Unix time. Each field begins with a comma.
func (c *Cluster) encodeRows(r *request, addFields func(text []byte, from, to int64) []byte) encodedReply {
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
		text = append(addFields(fmt.Appendf(text, `{"time":%d`, end), end-frame.step, end), '}')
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

func (c *Cluster) getRRD(r *request) (any, error) {
	g, wantsPeaks := r.guest, r.FormValue("cf") == "MAX"
	constant := fmt.Sprintf(`,"maxcpu":%d,"mem":%d,"maxmem":%d,"netin":1000.5,"netout":20,"diskread":0,"diskwrite":4096,"disk":0,"maxdisk":34359738368`,
		g.cores, g.usedMiB<<20, g.memoryMiB<<20)
	if c.version >= 9 {
		constant += `,"pressurecpusome":0.0128333333333333,"pressurecpufull":0,"pressureiosome":0.00416666666666667,"pressureiofull":0,` +
			`"pressurememorysome":0,"pressurememoryfull":0`
	}
	if c.version >= 9 && !g.isContainer {
		constant += fmt.Sprint(`,"memhost":`, g.usedMiB<<20)
	}
	return c.encodeRows(r, func(text []byte, from, to int64) []byte {
		if g.meanCPU == 0 || to < g.createdAt.Unix() {
			return text
		}
		cpu := g.averageCPU(from, to)
		if wantsPeaks {
			cpu = max(cpu, g.peakCPU)
		}
		return append(fmt.Appendf(text, `,"cpu":%g`, cpu), constant...)
	}), nil
}

func (c *Cluster) getNodeRRD(r *request) (any, error) {
	h, guests := c.hardware[r.PathValue("node")], c.listRunningOn(r.PathValue("node"))
	return c.encodeRows(r, func(text []byte, from, to int64) []byte {
		cores, usedMiB := 0.0, judge.OwnMiB+h.zfsCacheMiB
		for _, g := range guests {
			if to >= g.createdAt.Unix() || g.hasPredecessor {
				cores += g.averageCPU(from, to) * float64(g.cores)
				usedMiB += g.usedMiB
			}
		}
		if c.version >= 9 {
			text = fmt.Appendf(text, `,"arcsize":%d`, h.zfsCacheMiB<<20)
		}
		return fmt.Appendf(text, `,"memused":%d,"maxcpu":%d,"cpu":%g`, usedMiB<<20, h.threads, min(1, cores/float64(h.threads)))
	}), nil
}

// getStorageRRD has rows only for the shared ones of state.moreStorages.
func (c *Cluster) getStorageRRD(r *request) (any, error) {
	for _, s := range c.describeStorages(r.PathValue("node")) {
		if used, grows := s["used"].(int); grows && s["shared"] == 1 && s["active"] == 1 && s["storage"] == r.PathValue("storage") {
			return c.encodeRows(r, func(text []byte, _, to int64) []byte {
				return fmt.Appendf(text, `,"total":%d,"used":%d`, s["total"], int64(used)-c.storageGrowth*(time.Now().Unix()-to)/daySeconds)
			}), nil
		}
	}
	return nil, newServerError("RRD error: No such file or directory")
}
