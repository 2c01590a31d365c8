package simulate

import (
	"fmt"
	"math"
	"slices"
	"time"

	"headroom/planner"
	"headroom/predict"
)

// samplesAhead is how many samples of a VM are forecast in one go. Its demand does not
// depend on where it runs, so this changes no result, but the models are too many for the
// cache and are loaded only once. Agents see each forecast only after its sample.
const samplesAhead = 8

// demandKinds is the number of kinds of demand: CPU and the kinds of traffic.
const demandKinds = 1 + trafficKinds

// forecasters observe and forecast the demand of all VMs. Runs of the same VMs share them.
type forecasters struct {
	st      *simulation            // any of these runs
	models  [][]demandModel        // of each VM, by kind of demand
	made    [][samplesAhead]vmSeen // of each VM
	samples int
}

// demandModel is what an agent keeps of one kind of demand of a VM.
type demandModel struct {
	near, far *predict.Forecaster
	surges    *predict.SurgeTracker
	lastFar   predict.Forecast
	// past has the mean of each five minutes that have ended. sum is that of the samples since,
	// and count their number.
	past       []float32
	sum, count float64
}

// demandSeen is what an agent knows of one kind of demand after a sample.
type demandSeen struct {
	near, far predict.Forecast
	observed  planner.Observed
}

type vmSeen [demandKinds]demandSeen

func newForecasters(st *simulation, withLSTM bool) (*forecasters, error) {
	step := secondsToDuration(st.setup.Step)
	near, far := predict.Config{Step: step, Horizon: horizonSteps}, predict.NextDay()
	far.LSTM = withLSTM
	kinds := 1
	if st.traffic { // else no host has a limit
		kinds = demandKinds
	}
	o := &forecasters{st: st, made: make([][samplesAhead]vmSeen, len(st.vms)), models: make([][]demandModel, len(st.vms))}
	for v := range o.models {
		for range kinds {
			m := demandModel{surges: predict.NewSurgeTracker(step, nil)}
			var err error
			if m.near, err = predict.New(near); err != nil {
				return nil, fmt.Errorf("forecaster: %w", err)
			}
			if step == far.Interval && st.setup.Steps > far.Warmup { // else it would never be ready
				if m.far, err = predict.New(far); err != nil {
					return nil, fmt.Errorf("forecaster of the next day: %w", err)
				}
			}
			o.models[v] = append(o.models[v], m)
		}
	}
	return o, nil
}

// observeSample takes the sample of the step that begins at t. each calls
// its argument for every VM.
func (o *forecasters) observeSample(t float64, each func(n int, do func(v int))) {
	if s := o.st.setup; o.samples%samplesAhead == 0 {
		each(len(o.models), func(v int) {
			for k := range samplesAhead {
				if t := t + float64(k)*s.Step; int(t/s.Step) < s.Steps {
					o.observeVM(&o.made[v][k], v, t, o.samples+k+1)
				}
			}
		})
	}
	o.samples++
}

// latestOf returns what is known of VM v after the last sample.
func (o *forecasters) latestOf(v int) *vmSeen { return &o.made[v][(o.samples-1)%samplesAhead] }

// observeVM takes the n-th sample of VM v, that at time t. While the VM is off, it is unknown.
func (o *forecasters) observeVM(out *vmSeen, v int, t float64, n int) {
	st, g := o.st, &o.st.vms[v]
	on := 1.0
	if st.isOff(v, t) {
		on = math.NaN()
	}
	for kind := range o.models[v] {
		m, seen := &o.models[v][kind], &out[kind]
		x := on * st.cpuShareAt(g, t) * g.MIPS / st.setup.CoreMIPS
		if kind > 0 {
			x = on * 1e6 * st.trafficAt(g, kind-1, t)
		}
		m.addToPast(x, t)
		m.surges.Observe(x)
		seen.observed = planner.Observed{Now: m.surges.Present(), Past: m.past, PastUntil: timeAt(t).Truncate(predict.NextDayInterval)}
		m.near.Observe(x)
		seen.near = forecastOf(m.near)
		if m.far != nil {
			m.far.Observe(x)
			if c := m.far.Config(); n%int(c.Step/c.Interval) == 0 { // a step has ended
				m.lastFar = forecastOf(m.far)
			}
			seen.far = m.lastFar
		}
	}
}

// addToPast ends the intervals before t, and adds the sample to the one that t is in.
func (m *demandModel) addToPast(x, t float64) {
	if ended := int(t / predict.NextDayInterval.Seconds()); len(m.past) < ended {
		m.past = append(m.past, slices.Repeat([]float32{float32(m.sum / max(1, m.count))}, ended-len(m.past))...)
		m.sum, m.count = 0, 0
	}
	if !math.IsNaN(x) {
		m.sum, m.count = m.sum+x, m.count+1
	}
}

func forecastOf(f *predict.Forecaster) predict.Forecast {
	out := f.Forecast()
	out.Members = nil
	return out
}

// timeAt returns the time on the agents' clocks, t seconds after the beginning of a trace.
func timeAt(t float64) time.Time {
	return time.Date(2011, 3, 3, 0, 0, 0, 0, time.UTC).Add(secondsToDuration(t))
}

// scaleForecast multiplies a forecast by a factor. Other runs may share its steps.
func scaleForecast(f *predict.Forecast, by float64) {
	f.Steps = slices.Clone(f.Steps)
	for i := range f.Peak {
		f.Peak[i] *= by
	}
	for h := range f.Steps {
		for i := range f.Steps[h] {
			f.Steps[h][i] *= by
		}
	}
}
