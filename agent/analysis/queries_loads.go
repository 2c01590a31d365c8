package analysis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/state"
	"headroom/agent/trend"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/projection"
	"headroom/planner/risk"
)

// maxChartMigrations of a host are the latest ones.
const maxChartMigrations = 100

var curvesMethod = method[hostCurves]{"history-curves", (*Service).answerCurves}

// hostCurves is what one host knows of its own load, or of a guest's.
type hostCurves struct {
	// Curves is empty if the host has never had the guest. IsHere is true if the guest runs there.
	Curves []api.LoadCurve `json:"curves"`
	IsHere bool            `json:"is_here,omitempty"`
	// Departures has the expected load of the VMs that would leave, for each destination and resource.
	Departures map[string][projection.Resources]api.Values `json:"departures,omitempty"`
	Migrations []api.PastMigration                         `json:"migrations"`
}

// Validate implements validator.
func (h hostCurves) Validate() error {
	if len(h.Curves) != 0 && len(h.Curves) != projection.Resources || len(h.Migrations) > maxChartMigrations {
		return errors.New("its answer has malformed curves")
	}
	return nil
}

// Loads returns the past and the expected load of hosts, or of one guest.
func (s *Service) Loads(ctx context.Context, q api.LoadQuery) (api.Loads, error) {
	now := s.findPresent()
	frame := newChartFrame(q.Span, now)
	out := api.Loads{At: now.UTC(), From: frame.Past.From, StepS: frame.Past.Step.Seconds(), Items: []api.Load{}}
	r := request{Grid: frame.Past, Moves: q.Moves}
	if q.VM != "" {
		return out, s.addGuestLoad(ctx, &out, q.VM, r)
	}

	targets, err := s.findHosts(q.Hosts)
	if err != nil {
		return out, err
	}

	replies := curvesMethod.askHosts(ctx, s, r, targets...)
	out.Missing = replies.ListMissing()
	for _, reply := range replies {
		if reply.Missing != nil || len(reply.Answer.Curves) == 0 {
			continue
		}

		load := api.Load{Name: reply.Host.Name, Curves: fitCurves(reply.Answer.Curves, frame)}
		load.Migrations = append([]api.PastMigration{}, reply.Answer.Migrations...)
		for _, source := range replies {
			addArrivals(&load, source.Answer.Departures)
		}
		out.Items = append(out.Items, load)
	}
	return out, nil
}

// findHosts returns all hosts that are awake if no name is given.
func (s *Service) findHosts(names []string) (found []cluster.Host, _ error) {
	if len(names) == 0 {
		return cluster.Filter(s.listHosts(), func(h cluster.Host) bool { return !h.IsAsleep() }), nil
	}

	for _, name := range names {
		h, err := s.findHost(name)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(found, func(other cluster.Host) bool { return other.ID == h.ID }) {
			found = append(found, h)
		}
	}
	return found, nil
}

// fitCurves gives the curves of another host the shape that clients rely on.
func fitCurves(all []api.LoadCurve, frame chartFrame) []api.LoadCurve {
	fit := func(values api.Values) api.Values {
		fitted := frame.Past.NewValues()
		copy(fitted, values)
		return fitted
	}

	for r := range all {
		c := &all[r]
		c.Resource, c.Pool = trend.Resources[r], cluster.CleanText(c.Pool, cluster.MaxName)
		c.Past, c.Expected, c.High = fit(c.Past), fit(c.Expected), fit(c.High)
		if c.Planned != nil {
			c.Planned = fit(c.Planned)
		}
		if c.InGuest != nil {
			c.InGuest = fit(c.InGuest)
		}
		if len(c.Yesterday) != frame.findYesterday().Past.Len {
			c.Yesterday = nil
		}
	}
	return all
}

func addArrivals(load *api.Load, departures map[string][projection.Resources]api.Values) {
	arriving, isDestination := departures[load.Name]
	if !isDestination {
		return
	}

	for r := range load.Curves {
		c := &load.Curves[r]
		if c.Planned == nil {
			c.Planned = c.Expected
		}
		c.Planned = addValues(c.Planned, arriving[r])[:len(c.Expected)]
	}
}

// addGuestLoad takes the future from the host that runs a guest, and fills its past from the others.
func (s *Service) addGuestLoad(ctx context.Context, out *api.Loads, name string, r request) error {
	guest, err := s.findVM(ctx, name, r.Grid)
	if err != nil {
		return err
	}

	r.VM = guest.ID
	answers, missing := curvesMethod.askAll(ctx, s, r)
	out.Missing = missing
	answers = slices.DeleteFunc(answers, func(a hostAnswer[hostCurves]) bool { return len(a.answer.Curves) == 0 })
	if len(answers) == 0 {
		return nil
	}

	frame := chartFrame{Past: r.Grid}
	current := max(0, slices.IndexFunc(answers, func(a hostAnswer[hostCurves]) bool { return a.answer.IsHere }))
	load := api.Load{Name: guest.Name, Curves: answers[current].answer.Curves, Migrations: []api.PastMigration{}}
	var ofHosts [projection.Resources][]api.LoadCurve
	for _, a := range answers {
		for r, curve := range fitCurves(a.answer.Curves, frame) {
			ofHosts[r] = append(ofHosts[r], curve)
		}
		load.Migrations = append(load.Migrations, slices.DeleteFunc(a.answer.Migrations, func(m api.PastMigration) bool { return m.From != a.host })...)
	}

	for r := range load.Curves {
		frame.MergePast(&load.Curves[r], ofHosts[r])
	}

	slices.SortStableFunc(load.Migrations, func(a, b api.PastMigration) int { return a.Ended.Compare(b.Ended) })
	size := guest.LatestSize()
	load.Curves[0].Limit, load.Curves[1].Limit = size.MaxCores(), size.MemoryMiB
	out.Items = append(out.Items, load)
	return nil
}

func (s *Service) answerCurves(ctx context.Context, r request) (out hostCurves, err error) {
	const maxChartSteps = 200
	if r.Grid.Len < 1 || r.Grid.Len > maxChartSteps || r.Grid.Step > time.Hour || len(r.Moves) > api.MaxLoadMoves {
		return out, fmt.Errorf("%w: too many steps or migrations for a chart", api.ErrInvalid)
	}

	frame := chartFrame{Past: r.Grid}
	if r.VM == "" {
		out, err = s.drawHost(frame, r.Moves)
	} else {
		out, err = s.drawGuest(frame, r.VM)
	}
	if err != nil || len(out.Curves) == 0 {
		return out, err
	}

	list, err := s.listMigrations(ctx, r)
	out.Migrations = slices.DeleteFunc(mergeMigrations([]migrationList{list}), func(m api.PastMigration) bool { return m.Failed })
	out.Migrations = out.Migrations[max(0, len(out.Migrations)-maxChartMigrations):]
	return out, err
}

func (s *Service) drawHost(frame chartFrame, moves []api.LoadMove) (out hostCurves, err error) {
	v := s.opts.View()
	leaving := map[string][]planner.VMID{}
	for _, m := range moves {
		if m.To != s.opts.Name && state.FindVM(&v.Host, planner.VMID(m.VM)) != nil { // a destination has a copy of the VM
			leaving[m.To] = append(leaving[m.To], planner.VMID(m.VM))
		}
	}

	destinations := slices.Sorted(maps.Keys(leaving))
	var groups [][]planner.VMID
	for _, to := range destinations {
		groups = append(groups, leaving[to])
	}
	whole, parts := omitArrivals(v).ProjectUsualLoad(s.findPresent(), groups...)

	history, err := s.readHostPast(frame)
	if err != nil {
		return out, err
	}
	out.Curves = frame.NewCurves(history, &whole)

	memory, disk, network := &out.Curves[1], &out.Curves[2], &out.Curves[3]
	memory.Limit = v.Host.FindMemoryLimit()
	disk.IsPastOfAllPools = disk.Pool != "" && usesSeveralPools(v, v.Host.Channels.Disk)
	network.IsPastOfAllPools = network.Pool != "" && usesSeveralPools(v, v.Host.Channels.Network)

	out.addDepartures(frame, whole, destinations, parts)
	return out, s.addYesterday(out.Curves, frame, &whole)
}

func (s *Service) readHostPast(frame chartFrame) (metricColumns, error) {
	history, err := s.reader.ReadHost(frame.ChooseHistoryGrid(), chartMetrics...)
	if s.opts.Recorded != nil {
		restoreGaps(history.Measured)
	}
	return history.Measured, err
}

// addYesterday leaves out the chart of a week, in which the days stand side by side.
func (s *Service) addYesterday(curves []api.LoadCurve, frame chartFrame, load *projection.Load) error {
	if weekStep, _ := api.SpanWeek.Steps(); frame.Past.Step >= weekStep {
		return nil
	}

	yesterday := frame.findYesterday()
	history, err := s.readHostPast(yesterday)
	for r := range curves {
		curves[r].Yesterday = yesterday.sampleStored(findDemand(history, curves[r].Resource, &load[r]))
	}
	return err
}

// omitArrivals returns the host without the VMs that are being copied to it. Their sources add them to its plan.
func omitArrivals(v *state.Snapshot) planner.Host {
	host := v.Host
	for i := range v.VMs {
		if dom := &v.VMs[i].Domain; dom.Incoming {
			host.VMs = slices.DeleteFunc(slices.Clone(host.VMs), func(vm planner.VM) bool { return string(vm.ID) == dom.ID })
		}
	}
	return host
}

// restoreGaps removes the zeros that a recording has for the guests' CPU while their host has no statistics.
func restoreGaps(host metricColumns) {
	own := host[api.MetricHostCPU].Mean
	for _, metric := range []api.Metric{MetricDemand, api.MetricCPU} {
		means := host[metric].Mean
		for step := range means {
			if !isKnownValue(own.At(step)) {
				means[step] = math.NaN()
			}
		}
	}
}

// usesSeveralPools reports whether the VMs load more than one disk or uplink. Each has a channel for each of its measures.
func usesSeveralPools(v *state.Snapshot, channels []risk.Channel) bool {
	isUsed := map[risk.Measure]bool{}
	for _, c := range channels {
		if !isPoolInUse(v.VMs, c.Name) {
			continue
		}
		if isUsed[c.Measure] {
			return true
		}
		isUsed[c.Measure] = true
	}
	return false
}

// addDepartures takes the load of the VMs that would leave for each destination.
func (h *hostCurves) addDepartures(frame chartFrame, whole projection.Load, destinations []string, parts []projection.Load) {
	if len(destinations) == 0 {
		return
	}

	staying := whole
	h.Departures = map[string][projection.Resources]api.Values{}
	for i, to := range destinations {
		var leaving [projection.Resources]api.Values
		for r := range leaving {
			leaving[r], _ = frame.SampleFuture(&parts[i][r])
		}

		h.Departures[to] = leaving
		staying = staying.Without(&parts[i])
	}

	for r, relief := range trend.ComparePeaks(&whole, &staying) {
		h.Curves[r].Planned, _ = frame.SampleFuture(&staying[r])
		h.Curves[r].Relief = relief
	}
}

func (s *Service) drawGuest(frame chartFrame, id string) (out hostCurves, err error) {
	if !slices.ContainsFunc(s.listEntries(), func(e catalogEntry) bool { return e.ID == id }) {
		return out, nil
	}

	var load projection.Load
	host := &s.opts.View().Host
	if vm := state.FindVM(host, planner.VMID(id)); vm != nil {
		load, _ = planner.Host{VMs: []planner.VM{*vm}, Lookahead: host.Lookahead}.ProjectUsualLoad(s.findPresent())
		out.IsHere = !vm.Suspended
	}

	history, err := s.reader.ReadVM(id, frame.ChooseHistoryGrid(), chartMetrics...)
	out.Curves = frame.NewCurves(history.Measured, &load)
	out.Curves[units.Memory].InGuest = frame.sampleStored(history.Known().findLiveGuestMemory().Mean)
	return out, err
}
