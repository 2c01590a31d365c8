package server

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"headroom/agent/analysis"
	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/platform"
	"headroom/agent/vms"
	"headroom/internal/blocker"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/predict"
)

// maxHistoryPoints is how many points an answer has at most if the request names no
// step.
const maxHistoryPoints = 20_000

// VMs returns the VMs of this host, sorted by name.
func (s *Source) VMs() []api.VM {
	return slices.DeleteFunc(s.Guests(), func(guest api.VM) bool { return guest.IsContainer })
}

// Guests returns the VMs and the running containers of this host, sorted by name.
func (s *Source) Guests() []api.VM {
	now := s.opts.View()
	planned := make(map[planner.VMID]*planner.VM, len(now.Host.VMs))
	for i := range now.Host.VMs {
		planned[now.Host.VMs[i].ID] = &now.Host.VMs[i]
	}

	out := make([]api.VM, len(now.VMs))
	for i := range now.VMs {
		dom := &now.VMs[i].Domain
		out[i] = s.newVM(&now.VMs[i])
		out[i].Finding = s.opts.Findings.FindOpenFinding(dom)

		vm := planned[planner.VMID(dom.ID)]
		if vm == nil { // it has just left
			vm = &planner.VM{MovesDisks: dom.Metadata.MovesDisks, Blockers: dom.Blockers}
		}
		setBlockers(&out[i], vm)
	}
	return out
}

// findVM returns a VM of this host by name, UUID or its manager's number.
func (s *Source) findVM(name string) (*vms.VM, error) {
	list := s.opts.View().VMs
	i := slices.IndexFunc(list, func(v vms.VM) bool { return v.Domain.ID == name })
	if i < 0 {
		i = slices.IndexFunc(list, func(v vms.VM) bool { return v.Domain.Name == name })
	}
	if i < 0 && name != "" {
		i = slices.IndexFunc(list, func(v vms.VM) bool { return names.MatchesReference(v.Domain.Reference, name) })
	}
	if i < 0 {
		return nil, s.errNoVM(name)
	}
	return &list[i], nil
}

// resolveVM returns the UUID of what findVM finds, and else the name.
func (s *Source) resolveVM(name string) string {
	if v, err := s.findVM(name); err == nil {
		return v.Domain.ID
	}
	return name
}

// errNoVM says that a VM is not here, and where it went if this host knows.
func (s *Source) errNoVM(name string) error {
	for _, m := range s.opts.Migrations.Latest() {
		if (m.VMName == name || m.VM == name) && m.Role == "source" && m.Outcome == "moved" {
			return fmt.Errorf("VM %q: %w on this host: it moved to %s at %s UTC", name, api.ErrNotFound, m.To, m.Started.UTC().Format(time.TimeOnly))
		}
	}
	return fmt.Errorf("VM %q: %w on this host; `headroom vms` lists them", name, api.ErrNotFound)
}

// Forecast returns the forecast of a VM, given by name or UUID.
func (s *Source) Forecast(vm string) (api.VMForecast, error) {
	v, err := s.findVM(vm)
	if err != nil {
		return api.VMForecast{}, err
	}
	out := api.VMForecast{VM: v.Domain.ID, Name: v.Domain.Name, CPU: newForecast(v.Forecast(units.CPU), units.CPU), HotSpots: describeHotSpots(v.HotSpots)}
	out.Memory = forecastOrNil(v.Forecasts[units.Memory], units.Memory)
	out.Disk, out.Network = forecastOrNil(v.Forecasts[units.Disk], units.Disk), forecastOrNil(v.Forecasts[units.Network], units.Network)
	if far := &v.Far; far.Forecasts[units.CPU] != nil {
		out.Far = &api.FarForecast{From: far.At.UTC(), CPU: newForecast(v.FarForecast(units.CPU), units.CPU),
			Memory: forecastOrNil(far.Forecasts[units.Memory], units.Memory),
			Disk:   forecastOrNil(far.Forecasts[units.Disk], units.Disk), Network: forecastOrNil(far.Forecasts[units.Network], units.Network)}
	}
	return out, nil
}

// forecastOrNil returns the forecast of a resource for the wire, or nil if there is none.
func forecastOrNil(f *predict.Forecast, r units.Resource) *api.Forecast {
	if f == nil {
		return nil
	}
	shown := newForecast(*f, r)
	return &shown
}

// newForecast returns the forecast of a resource for the wire.
func newForecast(f predict.Forecast, r units.Resource) api.Forecast {
	out := api.Forecast{
		Unit: r.Unit(), Ready: f.Ready, Why: f.Why, Method: f.Method, StepS: f.Step.Seconds(), Levels: predict.Levels[:],
		Steps: [][]float64{}, Peak: []float64{}, Skill: api.KnownOrNil(f.Skill), Coverage: api.KnownOrNil(f.Coverage),
		Observed: f.Observed, Missing: f.Missing, Members: []api.ForecasterMember{},
	}
	for _, q := range f.Steps {
		if q.Known() {
			out.Steps = append(out.Steps, slices.Clone(q[:]))
		}
	}
	if f.Peak.Known() {
		out.Peak = slices.Clone(f.Peak[:])
	}
	for _, m := range f.Members {
		out.Members = append(out.Members, api.ForecasterMember{Name: m.Name, Loss: api.KnownOrNil(m.Loss), Weight: m.Weight, Off: m.Off, Why: m.Why})
	}
	return out
}

func describeHotSpots(spots []predict.HotSpot) []string {
	out := make([]string, 0, len(spots))
	for _, s := range spots {
		out = append(out, fmt.Sprintf("%s: %s", s.Kind, s.Explanation))
	}
	return out
}

func (s *Source) newVM(v *vms.VM) api.VM {
	dom, r := &v.Domain, &v.Rates
	guard, whyUnguarded := s.opts.Guard(dom)
	cpu := v.Forecast(units.CPU)
	out := api.VM{
		ID: dom.ID, Name: dom.Name, State: string(dom.State), VCPUs: dom.VCPUs, MemoryMiB: dom.MaxMemoryMiB,
		Measured: v.WhyUnmeasured == "", Why: v.WhyUnmeasured, WaitSeconds: v.TotalWait, Method: cpu.Method, Mode: dom.Metadata.Mode,
		Guard: string(guard), GuardWhy: whyUnguarded, Busy: dom.NameJob(), LastFrom: dom.Metadata.PreviousHost, HotSpots: describeHotSpots(v.HotSpots),
		DiskReadBps: api.KnownOrNil(r.DiskRead), DiskWriteBps: api.KnownOrNil(r.DiskWrite),
		NetRxBps: api.KnownOrNil(r.Network.Rx), NetTxBps: api.KnownOrNil(r.Network.Tx),
		NetRxPps: api.KnownOrNil(r.Network.RxPackets), NetTxPps: api.KnownOrNil(r.Network.TxPackets),
		NetRxDropsPerS: api.KnownOrNil(r.Network.RxDrops), NetTxDropsPerS: api.KnownOrNil(r.Network.TxDrops),
		MajorFaultsPerS: api.KnownOrNil(r.MajorFaults), SwitchesPerS: api.KnownOrNil(r.Switches), RSSMiB: api.KnownOrNil(v.ResidentMiB),
		DirtyBps: api.KnownOrNil(v.DirtyRate), Job: dom.NameJob(), Absent: v.Absent, Pin: dom.Metadata.Pin,
		Priority: dom.Metadata.Priority, CPUWeight: v.CPUWeight, VMID: names.FindVMID(dom.Reference),
	}
	need, cause := s.opts.FindMemoryNeed(v)
	out.NeededMiB, out.FullSizeCause = need, string(cause)
	if dom.IsContainer() {
		out.IsContainer, out.PeakMemoryMiB = true, v.AllocatedMiB()
	}
	if dom.Blockers.Has(blocker.AdviseOnly) {
		out.Mode = string(planner.ModeAdvise)
	}
	if out.Mode == "" {
		out.Mode = string(s.opts.Policy().Mode)
	}
	if out.Measured { // an assessment knows only the demand
		out.UsedCores, out.WaitCores = valueOrZero(api.KnownOrNil(r.Used)), valueOrZero(api.KnownOrNil(r.Waited))
	}
	if v.WhyUnmeasured == "" {
		out.DemandCores = roundOrNil(v.Demand)
	}
	if at := dom.Metadata.MovedAt; !at.IsZero() {
		out.LastMoved = &at
	}
	if m := v.GuestMemory; m != nil {
		out.MemoryAvailableMiB, out.MemoryUsedMiB = api.KnownOrNil(m.AvailableMiB), api.KnownOrNil(m.UsedMiB)
		out.MemoryUnusedMiB = api.KnownOrNil(m.UnusedMiB)
	}
	if cpu.Ready && cpu.Peak.Known() {
		out.PeakP50Cores, out.PeakP90Cores = api.KnownOrNil(cpu.Peak[0]), api.KnownOrNil(cpu.Peak[2])
	}
	out.Control = describeControl(dom)
	setFeatures(&out, v)
	setUsage(&out, &v.Usage)
	return out
}

func describeControl(dom *platform.Domain) *api.GuestControl {
	if dom.Control.Tool == "" {
		return nil
	}

	control := &api.GuestControl{Guest: dom.Control, IsUnderHA: dom.IsUnderHA, Hazard: dom.StopHazard}
	if !dom.Persistent {
		control.Hazard = "it is transient or ephemeral, so a stop would delete it"
	}
	return control
}

// setFeatures fills in the optional eBPF features.
func setFeatures(out *api.VM, v *vms.VM) {
	if b := v.BlockIO; b != nil {
		out.BlockIO = &api.VMBlockIO{ReadOpsPerS: b.Read.Rate, ReadP99US: api.KnownOrNil(b.Read.P99),
			WriteOpsPerS: b.Write.Rate, WriteP99US: api.KnownOrNil(b.Write.P99), Attribution: string(b.Attribution)}
	}
	if w := v.WaitTail; w != nil {
		out.WaitTail = &api.VMWaitTail{Waits: w.Waits, P99US: microseconds(w.P99), LongestUS: microseconds(w.Longest)}
	}
	if e := v.Exits; e != nil {
		out.KVM = &api.VMExits{ExitsPerS: e.All, HaltsPerS: e.Halts}
	}
}

// History returns the CPU demand that was saved of a VM: what it used and what it
// waited for. There is no point where either is not known.
func (s *Source) History(vm string, back, step time.Duration) (api.History, error) {
	v, err := s.findVM(vm)
	if err != nil {
		return api.History{}, err
	}
	now := time.Now()
	if step == 0 {
		step = max(time.Second, (back / maxHistoryPoints).Truncate(time.Second))
	}
	read := func(signal history.Signal) ([]history.Point, error) {
		return s.opts.Store.Range(history.Key{VM: v.Domain.ID, Signal: signal}, now.Add(-back), now, step)
	}
	used, errUsed := read(history.CPUUsed)
	waited, errWaited := read(history.CPUWait)
	demand, errDemand := read(history.CPUDemand)
	if err := errors.Join(errUsed, errWaited, errDemand); err != nil {
		return api.History{}, fmt.Errorf("history of VM %s: %w", vm, err)
	}
	out := api.History{VM: v.Domain.ID, Name: v.Domain.Name, Points: addUnwaited(sumPoints(used, waited), demand, used)}
	out.StepS = shortestStep(out.Points, step).Seconds()
	return out, nil
}

// ImportHistory adds what another program measured to the history of a VM, and lets its next
// day be forecast anew.
func (s *Source) ImportHistory(vm string, imported api.ImportedHistory) (api.ImportReply, error) {
	v, err := s.findVM(vm)
	if err != nil {
		return api.ImportReply{}, err
	}
	signal, err := history.ParseSignal(imported.Signal)
	if err != nil {
		return api.ImportReply{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if err := imported.Validate(); err != nil {
		return api.ImportReply{}, err
	}
	points := listImportedPoints(&imported)
	err = analysis.Importer{Store: s.opts.Store, Relearn: s.opts.Relearn}.Import(v.Domain.ID, map[history.Signal][]history.Point{signal: points})
	if errors.Is(err, history.ErrBadSample) {
		err = fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if err != nil {
		return api.ImportReply{}, err
	}
	return api.ImportReply{VM: v.Domain.ID, Values: len(points)}, nil
}

func listImportedPoints(imported *api.ImportedHistory) (points []history.Point) {
	for i, mean := range imported.Means {
		if mean == nil {
			continue
		}
		point := history.Point{At: imported.From.Add(time.Duration(i) * api.ImportStep), Mean: *mean}
		if i < len(imported.Peaks) && imported.Peaks[i] != nil {
			point.P95 = *imported.Peaks[i]
		}
		points = append(points, point)
	}
	return points
}

// sumPoints adds the values of the times that both lists have.
func sumPoints(used, waited []history.Point) []api.HistoryPoint {
	var out []api.HistoryPoint
	for _, u := range used {
		for len(waited) > 0 && waited[0].At.Before(u.At) {
			waited = waited[1:]
		}
		if len(waited) > 0 && waited[0].At.Equal(u.At) {
			out = append(out, api.HistoryPoint{At: u.At.UTC(), Cores: u.Mean + waited[0].Mean, Waited: waited[0].Mean})
		}
	}
	return out
}

// addUnwaited adds the times whose wait is not known: those that were imported, or that the VM has
// brought from another host. Of lists that have the same time, the first counts.
func addUnwaited(points []api.HistoryPoint, lists ...[]history.Point) []api.HistoryPoint {
	for _, p := range slices.Concat(lists...) {
		points = append(points, api.HistoryPoint{At: p.At.UTC(), Cores: p.Mean})
	}
	slices.SortStableFunc(points, func(a, b api.HistoryPoint) int { return a.At.Compare(b.At) })
	return slices.CompactFunc(points, func(a, b api.HistoryPoint) bool { return a.At.Equal(b.At) })
}

// shortestStep returns the shortest time between two points, because the store may have
// longer steps than the request asked for.
func shortestStep(points []api.HistoryPoint, requested time.Duration) time.Duration {
	shortest := time.Duration(0)
	for i := 1; i < len(points); i++ {
		if d := points[i].At.Sub(points[i-1].At); shortest == 0 || d < shortest {
			shortest = d
		}
	}
	return max(requested, shortest)
}
