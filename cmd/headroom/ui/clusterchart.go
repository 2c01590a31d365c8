package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/text/display"
	"headroom/internal/measure"
)

// clusterChart shows hosts over the same time, one below the other, and migrations as
// arrows between them. There is a wide one, and a narrow one for phones.
type clusterChart struct {
	ID            string // distinguishes the charts of a page
	Narrow        bool
	Lanes         bool // only the migrations are shown
	Width, Height float64
	Top, Bottom   float64 // of the lines of the axis
	NowX          float64
	Ticks         []tick
	Rows          []chartRow
	Arrows        []arrow
	About         string // for those who cannot see it
}

// chartRow is one host.
type chartRow struct {
	display.Host
	curves
	Y      float64 // top of the row
	Use    string  // "2.1 of 4 cores"
	Memory string  // "88 % of 256 GiB used"; empty: not known
	Slots  []api.Slot
	Clip   string // the ID of what cuts off everything below the capacity line
}

// arrow is a migration from one row to another.
type arrow struct {
	X, FromY, ToY float64
	Head          string // path of the tip
	Kind          string // done, running or planned
	Name          string // "web1 moves from hv1 to hv2"
	Label         string // as much of it as there is room for
	LabelX        float64
	LabelY        float64
	Anchor        string
}

// layout has the sizes of a chart.
type layout struct {
	id                       string
	narrow                   bool
	width, left, right       float64
	rowHeight, plotTop, plot float64
	ticks                    int
	lanes                    bool
}

var (
	wide        = layout{id: "wide", width: 1160, left: 210, right: 1030, rowHeight: 122, plotTop: 8, plot: 88, ticks: 9}
	wideLanes   = layout{id: "lanes", lanes: true, width: 1160, left: 180, right: 1160, rowHeight: 46, plotTop: 6, plot: 20, ticks: 9}
	narrowLanes = layout{id: "narrowlanes", lanes: true, narrow: true, width: 380, left: 60, right: 380, rowHeight: 46, plotTop: 6, plot: 20, ticks: 4}

	narrow = layout{id: "narrow", narrow: true, width: 380, left: 28, right: 380, rowHeight: 142, plotTop: 46, plot: 70, ticks: 4}
)

const axisHeight = 30

func newClusterChart(l layout, hosts []display.Host, s span, now time.Time) clusterChart {
	c := clusterChart{ID: l.id, Narrow: l.narrow, Lanes: l.lanes, Width: l.width,
		Top: axisHeight - 6, Height: axisHeight + l.rowHeight*float64(len(hosts)) + 14}
	c.Bottom = c.Height - 14
	base := plot{From: now.Add(-s.Back), To: now.Add(s.Ahead), Left: l.left, Right: l.right}
	c.NowX, c.Ticks = base.x(now), base.ticks(l.ticks)
	for i, h := range hosts {
		row := chartRow{Host: h, Y: axisHeight + l.rowHeight*float64(i), Clip: fmt.Sprintf("%s%d", l.id, i)}
		row.plot = base
		row.Top, row.Bottom = row.Y+l.plotTop, row.Y+l.plotTop+l.plot
		if v := h.Overview; v != nil && !l.lanes {
			row.curves = newCurves(row.plot, endWithDemand(v), s.next(v.Soon, v.Day), v.UsableCores, now)
			row.Use = fmt.Sprintf("%s of %s usable cores", measure.RoughCores(v.DemandCores), measure.RoughCores(v.UsableCores))
			if v.Hardware != nil {
				row.Memory = v.Hardware.DescribeMemoryUse() + " used"
			}
			row.Slots = v.Slots[:min(3, len(v.Slots))]
		}
		c.Rows = append(c.Rows, row)
		c.About += h.Name + ": " + strings.Join(slices.DeleteFunc([]string{row.Use, row.Memory, h.State}, func(s string) bool { return s == "" }), ", ") + ". "
	}
	c.addArrows(now)
	return c
}

// endWithDemand puts the present demand into the last step, whose mean would lag the figure beside the chart.
func endWithDemand(v *api.Overview) api.Curve {
	measured := v.Past
	if n := len(measured.Cores); n > 0 {
		measured.Cores = append(slices.Clone(measured.Cores[:n-1]), &v.DemandCores)
	}
	return measured
}

// addArrows draws the migrations between the rows.
func (c *clusterChart) addArrows(now time.Time) {
	rows := map[string]*chartRow{}
	for i := range c.Rows {
		rows[c.Rows[i].Name] = &c.Rows[i]
	}
	for i := range c.Rows {
		from := &c.Rows[i]
		if from.Overview == nil {
			continue
		}
		for _, m := range from.Overview.Planned {
			c.addArrow(from, rows[m.To], m.StartAt, "planned", m.VMName+" moves "+display.When(m.StartAt, now))
		}
		for _, m := range from.Overview.Migrations {
			switch {
			case m.Ended == nil:
				c.addArrow(from, rows[m.To], m.Started, "running", m.VMName+" moves now")
			case m.Outcome == "moved":
				c.addArrow(from, rows[m.To], m.Started, "done", m.VMName)
			}
		}
	}
	c.placeLabels()
}

// placeLabels puts each label beside its arrow where it covers no other arrow or label.
// Those of earlier migrations are left out if there is no such place.
func (c *clusterChart) placeLabels() {
	const letter = 7.5 // its width, about
	type box struct{ left, right, y float64 }
	var taken []box
	slices.SortStableFunc(c.Arrows, func(a, b arrow) int {
		return cmp.Or(cmp.Compare(kindRank(b.Kind), kindRank(a.Kind)), cmp.Compare(a.X, b.X))
	})
	isFree := func(b box) bool {
		return b.left >= c.Rows[0].Left && b.right <= c.Rows[0].Right &&
			!slices.ContainsFunc(taken, func(t box) bool { return t.y-b.y < 12 && b.y-t.y < 12 && b.left < t.right && t.left < b.right }) &&
			!slices.ContainsFunc(c.Arrows, func(a arrow) bool {
				return a.X > b.left && a.X < b.right && min(a.FromY, a.ToY) < b.y && max(a.FromY, a.ToY) > b.y-12
			})
	}
	for i := range c.Arrows {
		a := &c.Arrows[i]
		width := letter * float64(len(a.Label))
		right, left := box{a.X + 7, a.X + 7 + width, a.LabelY}, box{a.X - 7 - width, a.X - 7, a.LabelY}
		switch {
		case isFree(right):
			a.LabelX, a.Anchor = right.left, "start"
			taken = append(taken, right)
		case isFree(left) || a.Kind != "done" && left.left >= 0:
			a.LabelX, a.Anchor = left.right, "end"
			taken = append(taken, left)
		case a.Kind == "done":
			a.Label = ""
		default:
			a.LabelX, a.Anchor = right.left, "start"
		}
	}
}

// kindRank says whose label matters more.
func kindRank(kind string) int { return slices.Index([]string{"done", "planned", "running"}, kind) }

func (c *clusterChart) addArrow(from, to *chartRow, at time.Time, kind, label string) {
	if to == nil || to == from || at.Before(from.From) || at.After(from.To) {
		return
	}
	isNear := func(a arrow) bool { return a.X-from.x(at) < 8 && from.x(at)-a.X < 8 }
	if kind == "done" && slices.ContainsFunc(c.Arrows, isNear) {
		return // over a whole day, many arrows would hide everything; the table has them all
	}
	a := arrow{X: from.x(at), Kind: kind, Label: label, Name: label + ", " + from.Name + " to " + to.Name}
	// From the middle of one row to the capacity line or the foot of the other.
	down := to.Y > from.Y
	a.FromY = tenth((from.Top+from.Bottom)/2 + 10)
	if a.ToY = to.Top + 16; !down {
		a.ToY = to.Bottom - 4
	}
	if c.Lanes {
		a.FromY, a.ToY = from.Bottom, to.Bottom
	}
	tip := 7.0
	if !down {
		tip = -7
	}
	a.Head = fmt.Sprintf("M%g %gl-4.5 %gh9z", a.X, a.ToY, -tip)
	a.ToY -= tip
	a.LabelY = from.Bottom + 14
	if !down {
		a.LabelY = from.Y + 4
	}
	c.Arrows = append(c.Arrows, a)
}
