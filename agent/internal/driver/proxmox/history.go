package proxmox

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/internal/driver"
	"headroom/agent/internal/driver/managed"
	"headroom/agent/units"
)

// row has the means of the time up to Time. What was not measured is left out.
type row struct {
	Time      number  `json:"time"`
	CPU       *number `json:"cpu"` // share of CPUs
	CPUs      *number `json:"maxcpu"`
	Memory    *number `json:"memhost"` // bytes
	Used      *number `json:"mem"`     // as the guest sees it
	DiskRead  *number `json:"diskread"`
	DiskWrite *number `json:"diskwrite"`
	NetIn     *number `json:"netin"`
	NetOut    *number `json:"netout"`
	MaxMemory *number `json:"maxmem"`
	// A node has NodeMemory, and since version 9 ZFSCache. The others are of a storage.
	NodeMemory *number `json:"memused"`
	ZFSCache   *number `json:"arcsize"`
	UsedSpace  *number `json:"used"`
	TotalSpace *number `json:"total"`
}

const weekOfPeaks = "cf=MAX&timeframe=week"

// importHistory gives a guest that is new to headroom the month that Proxmox VE has kept of it. It makes two calls,
// and two more for a container.
func (m *Manager) importHistory(ctx context.Context, a driver.Agent, node string, g *guest) error {
	created, err := m.findCreation(ctx, node, g)
	if err != nil {
		return err
	}
	var peaks []row
	if g.isContainer {
		if peaks, err = m.fetchRows(ctx, node, g, weekOfPeaks, created); err != nil {
			return err
		}
	}
	if a.LacksHistory(g.id) {
		history := means{}
		for _, frame := range []string{"month", "day"} { // the finer one replaces the other
			rows, err := m.fetchRows(ctx, node, g, "cf=AVERAGE&timeframe="+frame, created)
			if err != nil {
				return err
			}
			maps.Copy(history, averageRows(rows, time.Now()))
		}
		if err := a.ImportHistory(g.id, history.toPoints()); err != nil {
			a.Logger.Warn("the history that Proxmox VE has kept of a VM is not imported", "vm", g.Name, "err", err)
		}
	}
	m.noteHistory(g.id, findPeak(peaks))
	return nil
}

func (m *Manager) noteHistory(id string, peak memoryPeak) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.details[id]
	d.hasHistory = true
	d.peak = peak
	m.details[id] = d
}

// replacingTasks are the types of the tasks after which a vmid belongs to another container.
var replacingTasks = []string{"vzcreate", "vzdestroy", "qmdestroy"}

// findCreation returns the Unix time at which a guest got its vmid; 0: it is not known. Older rows are those of
// another guest. Only the tasks of its node tell that of a container.
func (m *Manager) findCreation(ctx context.Context, node string, g *guest) (created number, _ error) {
	if !g.isContainer {
		seconds, _ := strconv.ParseFloat(findProperty(string(m.detailsOf(g.id).config["meta"]), "ctime"), 64)
		return number(seconds), nil
	}
	tasks, err := m.listTasks(ctx, managed.Request{Reference: g.reference(), From: node}, time.Now().AddDate(0, -1, -7))
	for _, t := range tasks {
		if slices.Contains(replacingTasks, t.Type) {
			created = max(created, t.Ended)
		}
	}
	return created, err
}

// fetchRows returns the rows that end after a time.
func (m *Manager) fetchRows(ctx context.Context, node string, g *guest, query string, since number) ([]row, error) {
	rows, err := m.fetchStatistics(ctx, guestPath(node, g.reference()), query)
	for i := 0; g.isContainer && i < len(rows); i++ {
		rows[i].Memory = rows[i].Used
	}
	return slices.DeleteFunc(rows, func(r row) bool { return r.Time < since }), err
}

// memoryPeak is the most memory that Proxmox VE has seen a container use.
type memoryPeak struct {
	mib float64
	at  time.Time
}

// findPeak leaves out the first row, which may begin before the container's creation.
func findPeak(rows []row) (peak memoryPeak) {
	for _, r := range rows[min(1, len(rows)):] {
		if r.Memory != nil && float64(*r.Memory)/units.MiB >= peak.mib {
			peak = memoryPeak{mib: float64(*r.Memory) / units.MiB, at: time.Unix(int64(r.Time), 0)}
		}
	}
	return peak
}

// recentMiB returns 0 once the peak is a week old.
func (p memoryPeak) recentMiB() float64 {
	if time.Since(p.at) > 7*units.Day {
		return 0
	}
	return p.mib
}

// means has a value for each signal and step.
type means map[meanKey]mean

type meanKey struct {
	signal history.Signal
	begin  int64 // Unix time
}

type mean struct{ sum, count float64 }

// maxRowStep is the longest step that still shows the course of a day. Proxmox VE 8 keeps a month in longer ones.
const maxRowStep = time.Hour

// averageRows returns the means of the steps that have ended. A row that is longer than a step fills several.
func averageRows(rows []row, now time.Time) means {
	out := means{}
	for i := 1; i < len(rows); i++ {
		r := &rows[i]
		from, to := time.Unix(int64(rows[i-1].Time), 0), time.Unix(int64(r.Time), 0)
		if to.Sub(from) > maxRowStep || r.CPU == nil || r.CPUs == nil {
			continue
		}
		values := map[history.Signal]*number{history.CPUDemand: new(*r.CPU * *r.CPUs), history.DiskRead: r.DiskRead, history.DiskWrite: r.DiskWrite,
			history.NetRx: r.NetIn, history.NetTx: r.NetOut}
		if r.Memory != nil {
			values[history.RSS] = new(*r.Memory / units.MiB)
		}
		for at := from.Truncate(api.ImportStep); at.Before(to) && !at.Add(api.ImportStep).After(now); at = at.Add(api.ImportStep) {
			for signal, v := range values {
				if key := (meanKey{signal, at.Unix()}); v != nil && *v >= 0 {
					out[key] = mean{out[key].sum + float64(*v), out[key].count + 1}
				}
			}
		}
	}
	return out
}

func (all means) toPoints() map[history.Signal][]history.Point {
	out := map[history.Signal][]history.Point{}
	for _, key := range slices.SortedFunc(maps.Keys(all), func(a, b meanKey) int { return cmp.Compare(a.begin, b.begin) }) {
		out[key.signal] = append(out[key.signal], history.Point{At: time.Unix(key.begin, 0), Mean: all[key].sum / all[key].count})
	}
	return out
}
