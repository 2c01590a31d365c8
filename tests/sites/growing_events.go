package sites

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// Event is something in a site's history that is no growth.
type Event string

// The events.
const (
	ImportedVMs     Event = "import of VMs"
	ReplacedHosts   Event = "replaced hosts"
	RetiredHost     Event = "retired host"
	Holidays        Event = "holidays"
	AgentOutage     Event = "outage of an agent"
	VMOutage        Event = "outage of VMs"
	TemporaryVM     Event = "temporary VM"
	MonthEnds       Event = "month ends"
	ImportedHistory Event = "imported history"
	// LongHistory gives the other events half a year, in which any growth is slow.
	LongHistory Event = "long history"
)

// Events lists all events but LongHistory.
var Events = []Event{ImportedVMs, ReplacedHosts, RetiredHost, Holidays, AgentOutage, VMOutage, TemporaryVM, MonthEnds, ImportedHistory}

const (
	eventfulHosts = 4
	// A site that grows loses N+1 after leastShortageDays to mostShortageDays.
	leastShortageDays = 10
	mostShortageDays  = 60
)

// eventfulDraw is the work on one site.
type eventfulDraw struct {
	Growing
	r      *rand.Rand
	events []Event
	levels []float64 // multiply the demand of each day
}

// DrawEventful returns a site with four to nine weeks of history and some events. If it grows, as in DrawGrowing, it loses
// N+1 within 60 days. Otherwise it keeps N+1.
func DrawEventful(seed uint64, grows bool, events ...Event) Growing {
	r := rand.New(rand.NewPCG(seed, 92))
	for {
		d := eventfulDraw{r: r, events: events}
		d.HistoryDays = 28 + r.IntN(29)
		if d.has(MonthEnds) {
			d.HistoryDays = 65
		}
		vmsPerDay, risePerDay := drawRates(r, seed, grows)
		if d.has(LongHistory) {
			d.HistoryDays = slowHistory
			vmsPerDay, risePerDay = drawSlowRates(r, seed, grows)
		}
		d.drawLevels(risePerDay)
		d.drawVMs(vmsPerDay)
		d.drawHosts(vmsPerDay > 0, risePerDay > 0)
		d.EndDay = d.findEndDay(d.levels, d.HistoryDays-7, d.HistoryDays+mostShortageDays+1)
		if grows && d.EndDay >= d.HistoryDays+leastShortageDays || !grows && d.EndDay == 0 {
			d.drawRecords()
			return d.Growing
		}
	}
}

func (d *eventfulDraw) has(e Event) bool { return slices.Contains(d.events, e) }

// drawDays returns some days within the history. They may be its first or its last.
func (d *eventfulDraw) drawDays(least, most int) Days {
	length := least + d.r.IntN(most-least+1)
	first := min(max(0, d.r.IntN(d.HistoryDays-length+5)-3), d.HistoryDays-length)
	return Days{first, first + length}
}

func (d *eventfulDraw) drawLevels(risePerDay float64) {
	d.levels = drawDailyLevels(d.r, risePerDay)
	holidays, holidayShare := d.drawDays(5, 14), 0.5+0.25*d.r.Float64()
	firstClosing, closingFactor := d.r.IntN(30), 1.5+d.r.Float64()
	for day := range d.levels {
		if d.has(Holidays) && holidays.contains(day) {
			d.levels[day] *= holidayShare
		}
		if d.has(MonthEnds) && day%30 == firstClosing {
			d.levels[day] = closingFactor * (1 + risePerDay*float64(day))
		}
	}
}

func (d *eventfulDraw) drawVMs(vmsPerDay float64) {
	addVM := func(day int) *GrowingVM {
		d.VMs = append(d.VMs, drawGrowingVM(d.r, d.levels, day, 1))
		return &d.VMs[len(d.VMs)-1]
	}
	for range 16 + d.r.IntN(9) {
		addVM(0)
	}
	if d.has(VMOutage) {
		outage := d.drawDays(1, 3)
		for i := range len(d.VMs) / eventfulHosts {
			d.VMs[i].Off = outage
		}
	}
	if d.has(ImportedVMs) {
		days, count := d.drawDays(1, 7), 6+d.r.IntN(7)
		for i := range count {
			addVM(days.First + i*(days.End-days.First)/count)
		}
	}
	if d.has(TemporaryVM) {
		days := d.drawDays(2, 7)
		vm := addVM(days.First)
		vm.GiB, vm.Off = 64, Days{days.End, growingDays}
	}
	for day := d.r.ExpFloat64() / vmsPerDay; day < float64(d.HistoryDays+mostShortageDays); day += d.r.ExpFloat64() / vmsPerDay {
		addVM(int(day) + 1)
	}
	slices.SortStableFunc(d.VMs, func(a, b GrowingVM) int { return a.StartDay - b.StartDay })
}

// drawHosts sizes the hosts by the present load alone, so that their size tells nothing about the future.
func (d *eventfulDraw) drawHosts(addsVMs, rises bool) {
	var cores, allocated float64
	for _, vm := range d.VMs {
		if vm.runsOn(d.HistoryDays) {
			cores += vm.peak * slices.Max(d.levels[:d.HistoryDays])
			allocated += vm.GiB
		}
	}
	cpuShare, memoryShare := 0.55+0.3*d.r.Float64(), 0.4+0.45*d.r.Float64()
	switch {
	case addsVMs:
		cpuShare, memoryShare = 0.3, 0.55+0.35*d.r.Float64()
	case rises:
		cpuShare = 0.65 + 0.3*d.r.Float64()
	}
	for i := range eventfulHosts {
		d.Hosts = append(d.Hosts, HostSpec{Name: fmt.Sprint("hv", i+1),
			Cores: float64(int(cores/cpuShare/(eventfulHosts-1)) + 1), GiB: float64(int(allocated/memoryShare/(eventfulHosts-1)) + 1)})
	}
	all := d.VMs
	for i := range all {
		d.VMs = all[:i]
		all[i].Host = d.findEmptiest(max(all[i].StartDay, d.HistoryDays))
	}
	d.VMs = all
}

// drawRecords draws the events that change no demand.
func (d *eventfulDraw) drawRecords() {
	records := &d.Records
	if d.has(ImportedHistory) {
		records.ImportedDays = d.HistoryDays - d.r.IntN(10)
		if d.has(ReplacedHosts) || d.has(RetiredHost) {
			records.ImportedDays = d.HistoryDays - 20
		}
	}
	drawMeasuredDay := func(daysLeft int) int {
		return records.ImportedDays + 1 + d.r.IntN(d.HistoryDays-records.ImportedDays-daysLeft-1)
	}
	if d.has(ReplacedHosts) {
		first := drawMeasuredDay(14)
		records.ReplacedOn = map[int]int{0: first, 1: first + 7, 2: first + 14}
	}
	if d.has(RetiredHost) {
		records.RetiredOn = drawMeasuredDay(0)
	}
	if d.has(AgentOutage) {
		records.Unmeasured = d.drawDays(1, 4)
	}
}
