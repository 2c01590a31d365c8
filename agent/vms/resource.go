package vms

import (
	"fmt"
	"math"
	"time"

	"headroom/agent/config"
	"headroom/predict"
)

// Resource is something that a VM needs and whose demand can be forecast.
type Resource int

// The resources. Each is forecast once a VM is seen to use it.
const (
	CPU Resource = iota
	Memory
	Disk
	Network
	resourceCount
)

var (
	resourceNames = [resourceCount]string{"cpu", "memory", "disk", "network"}
	resourceUnits = [resourceCount]string{"cores", "MiB", "bytes/s", "bytes/s"}
)

// String returns the resource's name.
func (r Resource) String() string { return resourceNames[r] }

// Unit returns the unit of the resource's demand.
func (r Resource) Unit() string { return resourceUnits[r] }

// MarshalText returns the resource's name.
func (r Resource) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads a resource's name.
func (r *Resource) UnmarshalText(text []byte) error {
	for i, name := range resourceNames {
		if name == string(text) {
			*r = Resource(i)
			return nil
		}
	}
	return fmt.Errorf("resource %q is not known to this version", text)
}

// ForecastResources returns the resources that a configuration limits. They are forecast from the start.
func ForecastResources(c config.Planner) []Resource {
	enabled := [resourceCount]bool{CPU: true, Memory: c.MemoryOvercommit > 1, Disk: c.DiskBandwidth > 0, Network: c.NetworkBandwidth > 0}
	var out []Resource
	for r := range resourceCount {
		if enabled[r] {
			out = append(out, r)
		}
	}
	return out
}

// currentDemand returns the VM's demand in the last interval, or NaN if it is not
// known.
func (v *trackedVM) currentDemand(r Resource) float64 {
	switch r {
	case CPU:
		return v.Demand
	case Memory:
		return v.shortage.memoryMiB
	case Disk:
		if v.shortage.hasDiskDemand {
			return v.diskDemand.valueAt(time.Now())
		}
		return v.Rates.DiskRead + v.Rates.DiskWrite
	default:
		return (1 + v.shortage.hiddenNetwork) * v.findNetworkLoad()
	}
}

// emulatorShare is how much CPU a VM's other threads (emulator, I/O, vhost) are assumed
// to need at most, as a share of its virtual CPUs.
const emulatorShare = 0.1

// maxDemand returns the most that the VM can use of a resource, or +Inf.
func (v *VM) maxDemand(r Resource) float64 {
	switch {
	case r == CPU && v.Domain.VCPUs > 0:
		most := float64(v.Domain.VCPUs)
		if !v.Domain.IsContainer() {
			most *= 1 + emulatorShare
		}
		if v.CPULimit > 0 {
			most = min(most, v.CPULimit)
		}
		return most
	case r == Memory && v.Domain.MaxMemoryMiB > 0:
		return v.Domain.MaxMemoryMiB
	}
	return math.Inf(1)
}

// Forecast updates the forecasts of all VMs.
func (m *Monitor) Forecast() {
	for _, v := range m.vms {
		v.updateForecasts()
	}
}

// updateForecasts makes new forecasts. None exceeds what the VM can use: during
// contention every waiting thread counts as demand, and a forecaster would continue
// that climb beyond the VM's virtual CPUs.
func (v *trackedVM) updateForecasts() {
	for r, model := range v.forecasters {
		if model == nil {
			continue
		}
		f := model.Forecast()
		isClimbing := Resource(r) == Disk && v.diskClimb.raiseForecast(&f)
		capForecast(&f, v.maxDemand(Resource(r)))
		v.Forecasts[r], v.Present[r] = &f, v.surges[r].Present()
		v.Present[r].Demand = min(v.Present[r].Demand, v.maxDemand(Resource(r)))
		v.Present[r].Burst = v.Present[r].Burst && !isClimbing
		v.Present[r] = v.shortage.discountRebound(Resource(r), v.Present[r])
	}
	v.HotSpots = v.forecasters[CPU].HotSpots()
}

// capForecast lowers a forecast to limit.
func capForecast(f *predict.Forecast, limit float64) {
	for i := range f.Steps {
		capQuantiles(&f.Steps[i], limit)
	}
	capQuantiles(&f.Peak, limit)
}

// capQuantiles lowers the quantiles to limit. Unknown ones stay unknown.
func capQuantiles(q *predict.Quantiles, limit float64) {
	for i := range q {
		if q[i] > limit {
			q[i] = limit
		}
	}
}
