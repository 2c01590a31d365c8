package planner

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner/risk"
	"headroom/predict"
)

// A plan needs more of a VM than its profile has: the forecasts with their spread, and the weeks of the resources
// that its present host does not limit. These follow the profile, in the same binary form.

const (
	// maxForecastSteps is the highest forecast.horizon.
	maxForecastSteps = 288
	maxForecastStep  = 24 * time.Hour
)

// AppendDemand appends the VM's forecasts and observations, except for the weeks that its profile has.
func (vm *VM) AppendDemand(data []byte, profile *Profile) []byte {
	w := profileWriter(data)

	for r := range units.Resources {
		w.writeForecast(vm.forecastOf(r))
		w.writeForecast(vm.Far.ofResource(r))
		w.writeObserved(vm.Observed.ofResource(r), profile.at, profile.demand[r].History)
	}

	w.writeBytes(vm.Directions.Sent)
	w.writeBytes(vm.Directions.Received)

	return w
}

// ReadDemand reads what AppendDemand wrote. The profile has just been made, and now is by this host's clock.
func (vm *VM) ReadDemand(data []byte, profile *Profile, now time.Time) error {
	reader := profileReader{rest: data}

	for r := range units.Resources {
		far, observed := vm.Far.ofResource(r), vm.Observed.ofResource(r)

		*vm.forecastOf(r) = reader.readForecast()
		*far = reader.readForecast()
		*observed = reader.readObserved(now, profile.demand[r].History)
		observed.Summarise(far)
	}

	vm.Directions.Sent = reader.readDirection()
	vm.Directions.Received = reader.readDirection()

	if reader.hasFailed {
		return errors.New("the demand of a VM is malformed")
	}

	return nil
}

func (f *FarForecasts) ofResource(r units.Resource) *predict.Forecast {
	return [units.Resources]*predict.Forecast{&f.CPU, &f.Mem, &f.Disk, &f.Network}[r]
}

func (w *profileWriter) writeFlag(flag bool) { w.writeNumber(uint64(boolToInt(flag))) }

func (r *profileReader) readFlag() bool { return r.readNumber() != 0 }

func (r *profileReader) readAmount() float64 { return float64(toScenario(float64(r.readFloat()))) }

func (r *profileReader) readDirection() []byte {
	if data := r.readBytes(); len(data) > 0 {
		return bytes.Clone(data)
	}

	return nil
}

// writeForecast has the series of one level after the other, each with its peak first.
func (w *profileWriter) writeForecast(f *predict.Forecast) {
	isKnown := f.Ready && f.Peak.Known()

	w.writeFlag(isKnown)

	if !isKnown {
		return
	}

	values := make([]float32, 0, levels*(1+len(f.Steps)))
	for level := range levels {
		values = append(values, toScenario(f.Peak[level]))
		for i := range f.Steps {
			values = append(values, toScenario(f.Steps[i][level]))
		}
	}

	w.writeBytes([]byte(f.Method))
	w.writeNumber(uint64(f.Step))
	w.writeFloat(toScenario(f.Rise))
	w.writeSeries(values)
}

func (r *profileReader) readForecast() predict.Forecast {
	if !r.readFlag() {
		return predict.Forecast{}
	}

	f := predict.Forecast{Ready: true}
	f.Method = string(r.readBytes())
	f.Step = time.Duration(r.readNumber())
	f.Rise = r.readAmount()

	values := r.readSeries(levels * (1 + maxForecastSteps))
	all := make([]predict.Quantiles, len(values)/levels)

	hasValidStep := f.Step >= time.Millisecond && f.Step <= maxForecastStep
	if len(all) == 0 || len(all) > 1 && !hasValidStep {
		r.hasFailed = true
		return predict.Forecast{}
	}

	for level := range levels {
		for i := range all {
			all[i][level] = float64(values[level*len(all)+i])
		}
	}

	f.Peak, f.Steps = all[0], all[1:]

	return f
}

func (w *profileWriter) writeObserved(o *Observed, now time.Time, ofProfile []float32) {
	w.writeFlag(o.Now.Known)
	w.writeFlag(o.Now.Burst)
	w.writeFloat(toScenario(o.Now.Demand))
	w.writeFloat(toScenario(o.Now.BurstSize))
	w.writeFloat(toVariance(o.BurstVariance))

	week := names.Last(o.Past, PastSteps)
	w.writeNumber(uint64(len(week)))

	if len(week) == 0 {
		return
	}

	shared := findSharedSteps(ofProfile, len(week), countUnknownSteps(now, o.PastUntil))
	isInProfile := slices.Equal(names.Last(week, len(shared)), shared)

	w.writeNumber(uint64(now.Sub(o.PastUntil)))
	w.writeFlag(isInProfile)

	if isInProfile {
		week = week[:len(week)-len(shared)]
	}

	w.writeSeries(week)
}

// findSharedSteps returns what a profile has of a past of some steps. It ends with unknown ones, which displace the oldest.
func findSharedSteps(ofProfile []float32, steps, unknown int) []float32 {
	return names.Last(ofProfile[:max(0, len(ofProfile)-unknown)], steps)
}

func (r *profileReader) readObserved(now time.Time, ofProfile []float32) (o Observed) {
	o.Now.Known = r.readFlag()
	o.Now.Burst = r.readFlag()
	o.Now.Demand = r.readAmount()
	o.Now.BurstSize = r.readAmount()
	o.BurstVariance = toVariance(r.readFloat())

	steps := int(min(r.readNumber(), PastSteps))
	if steps == 0 {
		return o
	}

	o.PastUntil = now.Add(-time.Duration(r.readNumber()))
	isInProfile := r.readFlag()
	o.Past = r.readSeries(steps)

	if isInProfile {
		shared := findSharedSteps(ofProfile, steps-len(o.Past), countUnknownSteps(now, o.PastUntil))
		o.Past = joinSteps(o.Past, shared)
	}

	return o
}

// joinSteps copies nothing if there are no older steps.
func joinSteps(older, newer []float32) []float32 {
	if len(older) == 0 {
		return newer
	}

	return append(older, newer...)
}

// writeSeries rounds as a profile does. It writes the change from each value to the next, which is mostly one byte.
func (w *profileWriter) writeSeries(values []float32) {
	highest := max(risk.FindHighest(values), leastHighest)

	w.writeFloat(highest)
	w.writeNumber(uint64(len(values)))

	data, last := slices.Grow([]byte(*w), len(values)), int64(0)
	for _, value := range values {
		rounded := int64(roundToShare(value, highest))
		data = binary.AppendVarint(data, rounded-last)
		last = rounded
	}

	*w = data
}

func (r *profileReader) readSeries(longest int) []float32 {
	highest, count := float32(r.readAmount()), r.readNumber()
	if r.hasFailed || count > uint64(longest) {
		r.hasFailed = true
		return nil
	}

	values, rest, rounded := make([]float32, count), r.rest, int64(0)
	for i := range values {
		change, size := binary.Varint(rest)
		rounded += change

		if size <= 0 || rounded < 0 || rounded > math.MaxUint16 {
			r.hasFailed = true
			return nil
		}

		values[i], rest = expandShare(uint16(rounded), highest), rest[size:]
	}

	r.rest = rest

	return values
}
