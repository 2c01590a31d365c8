package proxmox

import (
	"bytes"
	"context"
	"fmt"
	"net/http"

	"headroom/agent/managed"
)

// row has the means of the time up to Time. What was not measured is left out.
type row struct {
	Time      number  `json:"time"`
	CPU       *number `json:"cpu"` // share of CPUs
	CPUs      *number `json:"maxcpu"`
	Memory    *number `json:"memhost"` // bytes on the node, less what KSM saves
	Used      *number `json:"mem"`     // with the page cache; without a balloon driver, about Memory
	DiskRead  *number `json:"diskread"`
	DiskWrite *number `json:"diskwrite"`
	NetIn     *number `json:"netin"`
	NetOut    *number `json:"netout"`
	MaxMemory *number `json:"maxmem"`
	// The pressures are in percent, and only since version 9.
	CPUPressure    *number `json:"pressurecpusome"`
	MemoryPressure *number `json:"pressurememorysome"`
	// A node has NodeMemory, and since version 9 ZFSCache. The others are of a storage.
	NodeMemory *number `json:"memused"`
	ZFSCache   *number `json:"arcsize"`
	UsedSpace  *number `json:"used"`
	TotalSpace *number `json:"total"`
}

func (r row) isBlank() bool { return r == row{Time: r.Time} }

// maxRows is far more than any timeframe has.
const maxRows = 10_000

// statisticsRequest asks for the rows of a guest, a node or a storage.
type statisticsRequest struct {
	subject string // its path
	query   string
	// created is the Unix time before which the rows belong to another guest; 0: all rows count.
	created number
}

func (r statisticsRequest) formatPath() string { return r.subject + "/rrddata?" + r.query }

func (m *Manager) fetchStatistics(ctx context.Context, subject, query string) ([]row, error) {
	return m.fetchRows(ctx, statisticsRequest{subject: subject, query: query})
}

// fetchRows empties the rows that begin before the creation.
func (m *Manager) fetchRows(ctx context.Context, request statisticsRequest) (rows []row, err error) {
	if m.isRemote() {
		rows, err = m.remote.readRows(ctx, request)
	} else {
		answer, errAnswer := m.sendRequest(ctx, http.MethodGet, request.formatPath(), nil)
		rows, err = decodeRows(request.formatPath(), answer, errAnswer)
	}

	for i := range rows {
		if rows[max(0, i-1)].Time < request.created {
			rows[i] = row{Time: rows[i].Time}
		}
	}
	return rows, err
}

// decodeRows takes the outcome of a request.
func decodeRows(path string, answer managed.RESTAnswer, err error) ([]row, error) {
	if managed.StatusOf(err) == http.StatusInternalServerError { // it has none, and would say so again
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	count := bytes.Count(answer.Body, []byte("{"))
	if count > maxRows {
		return nil, fmt.Errorf("the answer of Proxmox VE to %s has more than %d rows", path, maxRows)
	}
	if rows, isPlain := appendPlainRows(make([]row, 0, count), answer.Body); isPlain {
		return rows, nil
	}
	return decodeData[[]row](path, answer.Body)
}

// appendPlainRows decodes compact JSON with only lower-case keys and numbers, as Proxmox VE writes it. The statistics of
// 600 guests have 400 MB, which would be most of an assessment's CPU time with encoding/json.
func appendPlainRows(rows []row, body []byte) (_ []row, isPlain bool) {
	body, hasStart := bytes.CutPrefix(body, []byte(`{"data":[{`))
	body, hasEnd := bytes.CutSuffix(body, []byte(`}]}`))
	if !hasStart || !hasEnd {
		return nil, false
	}
	figures := make([]number, bytes.Count(body, []byte(":"))) // one allocation for all rows
	for object := range bytes.SplitSeq(body, []byte("},{")) {
		var r row
		for len(object) > 0 {
			var key, value []byte
			if key, value, object = cutPlainField(object); len(value) == 0 {
				return nil, false
			}
			r.setField(key, value, &figures[0])
			figures = figures[1:]
		}
		rows = append(rows, r)
	}
	return rows, true
}

// cutPlainField returns no value unless a text begins like `"cpu":0.5,`.
func cutPlainField(text []byte) (key, value, remainder []byte) {
	quote := 1
	for quote < len(text) && text[quote] >= 'a' && text[quote] <= 'z' {
		quote++
	}
	if quote+2 >= len(text) || text[0] != '"' || text[quote] != '"' || text[quote+1] != ':' {
		return nil, nil, nil
	}
	key, value = text[1:quote], text[quote+2:]
	for i, c := range value {
		switch {
		case c >= '0' && c <= '9', c == '.', c == 'e', c == '-', c == '+':
		case c == ',':
			return key, value[:i], value[i+1:]
		default:
			return nil, nil, nil
		}
	}
	return key, value, nil
}

// setField repeats the JSON tags of row for speed. The first seed of FuzzPlainRows fails if they differ.
func (r *row) setField(key, value []byte, space *number) {
	parse := func() *number {
		_ = space.UnmarshalJSON(value) // it never fails
		return space
	}
	switch string(key) {
	case "time":
		r.Time = *parse()
	case "cpu":
		r.CPU = parse()
	case "maxcpu":
		r.CPUs = parse()
	case "memhost":
		r.Memory = parse()
	case "mem":
		r.Used = parse()
	case "maxmem":
		r.MaxMemory = parse()
	case "diskread":
		r.DiskRead = parse()
	case "diskwrite":
		r.DiskWrite = parse()
	case "netin":
		r.NetIn = parse()
	case "netout":
		r.NetOut = parse()
	case "pressurecpusome":
		r.CPUPressure = parse()
	case "pressurememorysome":
		r.MemoryPressure = parse()
	case "memused":
		r.NodeMemory = parse()
	case "arcsize":
		r.ZFSCache = parse()
	case "used":
		r.UsedSpace = parse()
	case "total":
		r.TotalSpace = parse()
	}
}
