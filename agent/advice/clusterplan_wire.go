package advice

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"headroom/internal/blocker"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/predict"
)

// A snapshot travels in pages. A page is one line of JSON, followed by the series of its VMs as little-endian float32:
// for each VM and resource the near forecast, the far forecast and the history. The directions of its traffic may follow
// the series of a VM, as bytes.

const (
	maxPageBytes = 250 << 10
	maxPages     = 512
	maxVMs       = 2048
	maxSteps     = 4096 // of a forecast
	maxRules     = 1024 // of one VM
	// maxAmount bounds cores, MiB and bytes/s, so that no sum overflows.
	maxAmount = 1e15
	valueSize = 4
)

var (
	errInvalid = errors.New("its answer has invalid values")
	// errWeekChanged means that kept weeks were outdated. They are forgotten, and the page must be fetched again.
	errWeekChanged = errors.New("the history of a VM has changed")
)

// pageRequest asks for the host itself, or with WantsVMs for the VMs whose IDs follow After.
type pageRequest struct {
	WantsVMs bool         `json:"vms,omitempty"`
	After    planner.VMID `json:"after,omitempty"`
	// KnownWeeks has the ends of the weeks that the sender has kept.
	KnownWeeks map[planner.VMID]unixTime `json:"known_weeks,omitempty"`
}

type vmPage struct {
	VMs     []json.RawMessage `json:"vms"` // of wireVM
	HasMore bool              `json:"has_more,omitempty"`
}

// wireVM is a VM without its series. The empty fields hide those of planner.VM.
type wireVM struct {
	planner.VM
	blocker.Summary
	NoCPU     struct{}                    `json:"cpu,omitzero"`
	NoMem     struct{}                    `json:"mem,omitzero"`
	NoDisk    struct{}                    `json:"disk,omitzero"`
	NoNetwork struct{}                    `json:"network,omitzero"`
	NoFar     struct{}                    `json:"far,omitzero"`
	Demands   [units.Resources]wireDemand `json:"demands"`
	// SentSteps and ReceivedSteps are the lengths of the directions among the series.
	SentSteps     int `json:"sent_steps,omitempty"`
	ReceivedSteps int `json:"received_steps,omitempty"`
	// WeekEnd is 0 if its week cannot be kept. WeekChange is nil if the whole week is sent.
	WeekEnd    unixTime    `json:"week_end,omitempty"`
	WeekChange *weekChange `json:"week_change,omitempty"`
}

type wireDemand struct {
	Near          wireForecast    `json:"near,omitzero"`
	Far           wireForecast    `json:"far,omitzero"`
	Now           predict.Present `json:"now,omitzero"`
	HistorySteps  int             `json:"past_steps,omitempty"`
	HistoryAge    time.Duration   `json:"past_age_ns,omitempty"`
	BurstVariance float32         `json:"burst_variance,omitempty"`
}

// wireForecast has no series unless it is ready. Its peak comes first.
type wireForecast struct {
	IsReady bool          `json:"ready,omitempty"`
	Method  string        `json:"method,omitempty"`
	Step    time.Duration `json:"step_ns,omitempty"`
	Steps   int           `json:"steps,omitempty"`
	Rise    float64       `json:"rise,omitempty"`
}

// demandFields points to what a VM has for one resource.
type demandFields struct {
	near, far *predict.Forecast
	observed  *planner.Observed
}

func listDemandFields(vm *planner.VM) [units.Resources]demandFields {
	return [units.Resources]demandFields{
		{&vm.CPU, &vm.Far.CPU, &vm.Observed.CPU},
		{&vm.Mem, &vm.Far.Mem, &vm.Observed.Mem},
		{&vm.Disk, &vm.Far.Disk, &vm.Observed.Disk},
		{&vm.Network, &vm.Far.Network, &vm.Observed.Network},
	}
}

// EncodePage returns a page of the snapshot. Its VMs must be sorted by ID.
func (s *hostSnapshot) EncodePage(now time.Time, r pageRequest) ([]byte, error) {
	if !r.WantsVMs {
		head := *s
		head.Host.VMs = nil
		return json.Marshal(head)
	}
	var page vmPage
	var series [][]byte
	var values seriesWriter
	size := 0
	for i := range s.Host.VMs {
		if s.Host.VMs[i].ID <= r.After {
			continue
		}
		values = values[:0]
		vm := values.appendVM(now, s.Host.VMs[i], r.KnownWeeks[s.Host.VMs[i].ID])
		values.moveDirections(&vm)
		text, err := json.Marshal(&vm)
		if err != nil {
			return nil, fmt.Errorf("encode VM %s: %w", s.Host.VMs[i].Name, err)
		}
		size += len(text) + len(values) + 1
		if size > maxPageBytes && len(page.VMs) > 0 {
			page.HasMore = true
			break
		}
		page.VMs = append(page.VMs, text)
		series = append(series, bytes.Clone(values))
	}
	text, err := json.Marshal(page)
	return bytes.Join(append([][]byte{text, []byte("\n")}, series...), nil), err
}

type seriesWriter []byte

func (w *seriesWriter) appendVM(now time.Time, vm planner.VM, knownEnd unixTime) wireVM {
	sent := findWeek(&vm)
	change := sent.dropKnownSteps(knownEnd)
	out := wireVM{VM: vm, Summary: vm.Blockers.Summarize(), WeekEnd: sent.end, WeekChange: change}
	out.Directions = sent.directions
	out.Hardware = planner.Hardware{Platform: vm.Hardware.Platform} // the capacity report has the rest
	for r, fields := range listDemandFields(&vm) {
		demand, seen := &out.Demands[r], fields.observed
		demand.Near = w.appendForecast(fields.near)
		demand.Far = w.appendForecast(fields.far)
		demand.Now = seen.Now
		demand.BurstVariance = seen.BurstVariance
		demand.HistorySteps = len(sent.levels[r])
		if len(seen.Past) > 0 {
			demand.HistoryAge = now.Sub(seen.PastUntil)
		}
		w.appendValues(sent.levels[r])
	}
	return out
}

func (w *seriesWriter) appendForecast(f *predict.Forecast) wireForecast {
	if !f.Ready || !f.Peak.Known() {
		return wireForecast{}
	}
	for _, quantiles := range append([]predict.Quantiles{f.Peak}, f.Steps...) {
		var values [len(predict.Levels)]float32
		for level, value := range quantiles {
			values[level] = float32(value)
		}
		w.appendValues(values[:])
	}
	return wireForecast{IsReady: true, Method: f.Method, Step: f.Step, Steps: len(f.Steps), Rise: f.Rise}
}

func (w *seriesWriter) appendValues(values []float32) {
	data := slices.Grow(*w, valueSize*len(values))
	for _, value := range values {
		if value < 0 {
			value = 0
		}
		data = binary.LittleEndian.AppendUint32(data, math.Float32bits(value))
	}
	*w = data
}

// moveDirections takes the directions of a VM out of its JSON, of which they would be the largest part.
func (w *seriesWriter) moveDirections(vm *wireVM) {
	*w = append(append(*w, vm.Directions.Sent...), vm.Directions.Received...)
	vm.SentSteps, vm.ReceivedSteps = len(vm.Directions.Sent), len(vm.Directions.Received)
	vm.Directions = planner.Directions{}
}

// readSnapshot asks a host for all pages of its snapshot, and checks them. It updates the weeks, unless they are nil.
func readSnapshot(now time.Time, weeks hostWeeks, ask func(pageRequest) ([]byte, error)) (*hostSnapshot, error) {
	body, err := ask(pageRequest{})
	if err != nil {
		return nil, err
	}
	s, err := decodeHead(now, body)
	if err != nil {
		return nil, err
	}
	request := pageRequest{WantsVMs: true}
	for page := 0; page < maxPages && len(s.Host.VMs) <= maxVMs; page++ {
		request.KnownWeeks = weeks.listEnds(request.After)
		if body, err = ask(request); err != nil {
			return nil, err
		}
		vms, hasMore, err := decodeVMs(now, body, request.After, weeks)
		if errors.Is(err, errWeekChanged) {
			continue
		}
		if err != nil {
			return nil, err
		}
		s.Host.VMs = append(s.Host.VMs, vms...)
		if !hasMore || len(vms) == 0 {
			weeks.keepOnly(s.Host.VMs)
			return s, nil
		}
		request.After = vms[len(vms)-1].ID
	}
	return nil, fmt.Errorf("its answer has more than %d pages or %d VMs", maxPages, maxVMs)
}

func decodeHead(now time.Time, body []byte) (*hostSnapshot, error) {
	s := &hostSnapshot{}
	if err := json.Unmarshal(body, s); err != nil {
		return nil, fmt.Errorf("its answer is malformed: %w", err)
	}
	h := &s.Host
	h.VMs = nil
	*h = settleMigrations(*h)
	s.State = trimState(s.State)
	for i := range h.Incoming {
		h.Incoming[i].Need.Profile = h.Incoming[i].Need.Profile.ReceivedAt(now)
	}
	for i := range h.Held {
		h.Held[i].Profile = h.Held[i].Profile.ReceivedAt(now)
	}
	if s.Policy.Validate() != nil || !h.OffGuests.IsValid() || len(h.Incoming)+len(h.Held) > maxVMs || h.Draining && s.Frozen == "" {
		return nil, errInvalid
	}
	return s, nil
}

func decodeVMs(now time.Time, body []byte, after planner.VMID, weeks hostWeeks) (vms []planner.VM, hasMore bool, err error) {
	text, series, _ := bytes.Cut(body, []byte("\n"))
	var page vmPage
	if err := json.Unmarshal(text, &page); err != nil {
		return nil, false, fmt.Errorf("its answer is malformed: %w", err)
	}
	values := seriesReader{rest: series}
	var outdated error
	for _, text := range page.VMs {
		var in wireVM
		if err := json.Unmarshal(text, &in); err != nil {
			return nil, false, fmt.Errorf("its answer is malformed: %w", err)
		}
		vm := values.readVM(now, &in)
		if values.hasFailed || vm.ID <= after || !isPlausible(&vm) {
			return nil, false, errInvalid
		}
		if _, isKnown := weeks[vm.ID]; in.WeekChange != nil && !isKnown {
			return nil, false, errInvalid
		}
		outdated = cmp.Or(outdated, weeks.completeWeek(&vm, in.WeekEnd, in.WeekChange))
		for _, fields := range listDemandFields(&vm) {
			fields.observed.Summarise(fields.far)
		}
		vms = append(vms, vm)
		after = vm.ID
	}
	return vms, page.HasMore, outdated
}

func isPlausible(vm *planner.VM) bool {
	p := &vm.Policy
	rules := p.RuleLists().Count() + len(p.Hosts)
	stays := len(vm.FindBlockers(blocker.Follow).KeepLasting().Without(blocker.LocalDisks)) > 0
	isLiveOrStays := vm.Method == planner.MethodLive || vm.IsContainer() && stays // a plan restarts no guest
	return isLiveOrStays && rules <= maxRules && isAmount(float64(vm.Memory)) && isAmount(float64(vm.NowCPU))
}

func isAmount(value float64) bool { return value >= 0 && value <= maxAmount }

// seriesReader returns no values once it has failed.
type seriesReader struct {
	rest      []byte
	hasFailed bool
}

func (r *seriesReader) readVM(now time.Time, in *wireVM) planner.VM {
	vm := in.VM
	vm.Blockers = in.Summary.Expand()
	for i, fields := range listDemandFields(&vm) {
		demand := &in.Demands[i]
		*fields.near = r.readForecast(demand.Near)
		*fields.far = r.readForecast(demand.Far)
		*fields.observed = planner.Observed{Now: demand.Now, PastUntil: now.Add(-demand.HistoryAge), BurstVariance: demand.BurstVariance}
		fields.observed.Past = r.readValues(demand.HistorySteps)
	}
	if in.SentSteps != 0 || in.ReceivedSteps != 0 {
		vm.Directions.Sent = bytes.Clone(r.takeItems(in.SentSteps, 1))
		vm.Directions.Received = bytes.Clone(r.takeItems(in.ReceivedSteps, 1))
	}
	return vm
}

func (r *seriesReader) readForecast(in wireForecast) predict.Forecast {
	if !in.IsReady {
		return predict.Forecast{}
	}
	hasValidStep := in.Step >= time.Millisecond && in.Step <= 24*time.Hour
	r.hasFailed = r.hasFailed || in.Steps < 0 || in.Steps > maxSteps || in.Steps > 0 && !hasValidStep
	const levels = len(predict.Levels)
	values := r.readValues((1 + in.Steps) * levels)
	if r.hasFailed {
		return predict.Forecast{}
	}
	all := make([]predict.Quantiles, 1+in.Steps)
	for i, value := range values {
		all[i/levels][i%levels] = float64(value)
	}
	return predict.Forecast{Ready: true, Method: in.Method, Step: in.Step, Rise: in.Rise, Peak: all[0], Steps: all[1:]}
}

func (r *seriesReader) readValues(count int) []float32 {
	data := r.takeItems(count, valueSize)
	if r.hasFailed {
		return nil
	}
	values := make([]float32, count)
	for i := range values {
		value := math.Float32frombits(binary.LittleEndian.Uint32(data[valueSize*i:]))
		if !(value >= 0 && value <= maxAmount) {
			r.hasFailed = true
		}
		values[i] = value
	}
	return values
}

// takeItems returns the bytes of the next items of a size.
func (r *seriesReader) takeItems(count, size int) (data []byte) {
	r.hasFailed = r.hasFailed || count < 0 || count > len(r.rest)/size
	if !r.hasFailed {
		data, r.rest = r.rest[:count*size], r.rest[count*size:]
	}
	return data
}
