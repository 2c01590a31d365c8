package proxmox

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/internal/driver"
	"headroom/agent/internal/driver/rest"
	"headroom/agent/units"
)

// row has the means of the time up to Time. What was not measured is left out.
type row struct {
	Time      number  `json:"time"`
	CPU       *number `json:"cpu"` // share of CPUs
	CPUs      *number `json:"maxcpu"`
	Memory    *number `json:"memhost"` // bytes
	DiskRead  *number `json:"diskread"`
	DiskWrite *number `json:"diskwrite"`
	NetIn     *number `json:"netin"`
	NetOut    *number `json:"netout"`
}

// importHistory gives a VM that is new to headroom the month that Proxmox VE has kept of it. It makes two calls.
func (m *Manager) importHistory(ctx context.Context, a driver.Agent, node string, g *guest) error {
	if a.LacksHistory(g.id) {
		history := means{}
		// Older rows are those of a VM that had the vmid before.
		created, _ := strconv.ParseFloat(findProperty(string(m.detailsOf(g.id).config["meta"]), "ctime"), 64)
		for _, frame := range []string{"month", "day"} { // the finer one replaces the other
			rows, err := getFromAPI[[]row](ctx, m, guestPath(node, string(g.VMID))+"/rrddata?cf=AVERAGE&timeframe="+frame)
			if err != nil && rest.StatusOf(err) != http.StatusInternalServerError { // else it has none, and would say so again
				return err
			}
			maps.Copy(history, averageRows(slices.DeleteFunc(rows, func(r row) bool { return float64(r.Time) < created }), time.Now()))
		}
		if err := a.ImportHistory(g.id, history.toPoints()); err != nil {
			a.Logger.Warn("the history that Proxmox VE has kept of a VM is not imported", "vm", g.Name, "err", err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.details[g.id]
	d.hasHistory = true
	m.details[g.id] = d
	return nil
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
