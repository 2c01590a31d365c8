package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// LoadSpan is how far Loads reach into the past, and into the future.
type LoadSpan string

// The values of LoadSpan.
const (
	SpanHour LoadSpan = "hour"
	SpanDay  LoadSpan = "day"
	SpanWeek LoadSpan = "week"
)

// Steps returns the length of a step, and how many there are in each direction. Both are 0 for an unknown span.
func (s LoadSpan) Steps() (step time.Duration, count int) {
	switch s {
	case SpanHour:
		return time.Minute, 60
	case SpanDay:
		return 15 * time.Minute, 96
	case SpanWeek:
		return time.Hour, 168
	}
	return 0, 0
}

// MaxLoadMoves is the most migrations of a LoadQuery.
const MaxLoadMoves = 100

// LoadQuery asks for the load of one guest, or of some hosts, or without either of all hosts.
type LoadQuery struct {
	Span  LoadSpan
	VM    string
	Hosts []string
	// Moves count for LoadCurve.Planned. The source of each must be among the hosts.
	Moves []LoadMove
}

// LoadMove is a migration that has not happened.
type LoadMove struct {
	VM string `json:"vm"` // UUID
	To string `json:"to"` // the name of the host
}

// Loads has the past and the expected load of hosts, or of a guest.
type Loads struct {
	At time.Time `json:"at"`
	// The past begins at From, and ends with the step that contains At. The future begins with that same step.
	From    time.Time    `json:"from"`
	StepS   float64      `json:"step_s"`
	Items   []Load       `json:"items"`
	Missing []SilentHost `json:"missing"`
}

// Load is that of one host or guest.
type Load struct {
	Name string `json:"name"`
	// Curves has CPU, memory, disk and network, in that order.
	Curves []LoadCurve `json:"curves"`
	// Migrations are the completed ones since From, oldest first.
	Migrations []PastMigration `json:"migrations"`
}

// LoadCurve is the demand for one resource, in cores, MiB or bytes per second. A step of more than five minutes has
// the load of its highest five minutes, so that no overload is averaged away.
type LoadCurve struct {
	Resource Resource `json:"resource"` // cpu, memory, disk or network
	// Pool names the disk or uplink with the highest peak. If IsPastOfAllPools, the past includes the host's other ones.
	Pool             string `json:"pool,omitempty"`
	IsPastOfAllPools bool   `json:"past_of_all_pools,omitempty"`
	// Limit is the load from which guests slow down, or the size of a guest; 0: none is known.
	Limit float64 `json:"limit"`
	// Present is the load now; null: not known.
	Present *float64 `json:"present"`
	Past    Values   `json:"past"`
	// Yesterday is what a host measured 24 hours before each step of the past and the future, counting the step of At
	// once. It is absent for a week, and without such history.
	Yesterday Values `json:"yesterday,omitempty"`
	// InGuest is the memory that a guest used by its own report, in the steps of Past. Past is its resident memory.
	InGuest Values `json:"in_guest,omitempty"`
	// Before ImportedUntil, the past is the imported or copied history of the present guests.
	ImportedUntil time.Time `json:"imported_until,omitzero"`
	// Expected is the forecast, and High its 90th percentile. From RepeatsFrom on, Expected repeats the last week of the present guests.
	// For disk and network, the next day has the usual load at each time of day, and High the highest of the last week.
	Expected    Values    `json:"expected"`
	High        Values    `json:"high"`
	RepeatsFrom time.Time `json:"repeats_from,omitzero"`
	// RepeatsUsualWeek means that each repeated hour has at least its demand in the second busiest of the four weeks before.
	RepeatsUsualWeek bool `json:"repeats_usual_week,omitempty"`
	// Planned is Expected after the migrations of the query. It is absent if none concerns the host.
	Planned Values `json:"planned,omitempty"`
	// Relief is how those migrations that leave the host change its peak.
	Relief *PeakChange `json:"relief,omitempty"`
}

var loadRoutes = []route{{
	pattern: "GET /history/load", access: forReaders,
	id: "loads", summary: "The past and the expected load of all hosts, of some, or of one guest",
	parameters: []parameter{
		{name: "span", description: "how far to look back and ahead", schema: "type: string, enum: [hour, day, week], default: day"},
		{name: "host", description: "the name or ID of a host; may be repeated"},
		{name: "vm", description: "a guest, in place of hosts"},
		{name: "move", description: "UUID:HOST, a migration whose effect to add; may be repeated up to 100 times"},
	},
	failures: []int{400, 404},
	handler:  answerParsed(useHistory, parseLoadQuery, withContext(HistoryService.Loads)),
}}

func parseLoadQuery(r *http.Request) (LoadQuery, error) {
	values := r.URL.Query()
	q := LoadQuery{Span: SpanDay, VM: values.Get("vm"), Hosts: values["host"]}
	if values.Has("span") {
		q.Span = LoadSpan(values.Get("span"))
	}

	step, _ := q.Span.Steps()
	switch {
	case step == 0:
		return q, fmt.Errorf("%w: span %.40q: give hour, day or week", ErrInvalid, q.Span)
	case q.VM != "" && len(q.Hosts)+len(values["move"]) > 0:
		return q, fmt.Errorf("%w: vm takes neither host nor move", ErrInvalid)
	case len(values["move"]) > MaxLoadMoves:
		return q, fmt.Errorf("%w: give at most %d migrations", ErrInvalid, MaxLoadMoves)
	}

	for _, text := range values["move"] {
		vm, to, _ := strings.Cut(text, ":")
		if vm == "" || to == "" {
			return q, fmt.Errorf("%w: move %.100q: give the UUID of a VM, a colon and a host", ErrInvalid, text)
		}
		q.Moves = append(q.Moves, LoadMove{VM: vm, To: to})
	}
	return q, nil
}

// Encode returns the query of a URL. Equal queries have the same.
func (q LoadQuery) Encode() string { return q.toValues().Encode() }

func (q LoadQuery) toValues() url.Values {
	values := url.Values{"span": {string(q.Span)}, "host": q.Hosts}
	if q.VM != "" {
		values.Set("vm", q.VM)
	}
	for _, m := range q.Moves {
		values.Add("move", m.VM+":"+m.To)
	}
	return values
}

// Loads returns the past and the expected load of hosts, or of one guest.
func (c *Client) Loads(ctx context.Context, q LoadQuery) (Loads, error) {
	return get[Loads](ctx, c, "/history/load", q.toValues())
}
