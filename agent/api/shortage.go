package api

import (
	"cmp"
	"time"
)

// PresentLoad is the latest demand of a host's guests on one limit, in cores, MiB of resident memory or bytes per
// second. It is the measure of LoadCurve.
type PresentLoad struct {
	Resource Resource `json:"resource"` // cpu, memory, disk or network
	// Pool names the disk or uplink; absent: it is the whole resource. A disk has one load for each of its limits.
	Pool   string  `json:"pool,omitempty"`
	Demand float64 `json:"demand"`
	// Limit is the demand from which guests slow down; 0: none is known.
	Limit float64 `json:"limit"`
	// Reserved is the most that reservations and arriving VMs will add. Forecast shortages count it, and charts do not.
	Reserved float64 `json:"reserved,omitempty"`
	// MayExceed is true if the 90th percentile of the forecast exceeds the limit. It is only set for CPU, while no contention is expected.
	MayExceed bool `json:"may_exceed,omitempty"`
}

// Share returns the share of its limit, or 0 without one.
func (l PresentLoad) Share() float64 {
	if l.Limit <= 0 {
		return 0
	}

	return l.Demand / l.Limit
}

// Shortage is a lack of one resource on a host. It appears at once, and stays until the host has been calm for some minutes.
type Shortage struct {
	Resource Resource      `json:"resource"` // cpu, memory, disk or network
	State    ShortageState `json:"state" schema:"enum: [present, recurring, forecast, possible, slowed, ended]"`
	// At is when a present one began, when a forecast one is expected, and otherwise when it was last seen.
	At time.Time `json:"at"`
}

// ShortageState says what the evidence of a Shortage is.
type ShortageState string

// The states, the most urgent first.
const (
	ShortagePresent   ShortageState = "present"
	ShortageRecurring ShortageState = "recurring" // it comes and goes
	ShortageForecast  ShortageState = "forecast"
	ShortagePossible  ShortageState = "possible" // only some of the latest forecasts have it
	ShortageSlowed    ShortageState = "slowed"   // guests have lost time although the resource was not used up
	ShortageEnded     ShortageState = "ended"
)

// ShortageStates has all states, the most urgent first.
var ShortageStates = []ShortageState{
	ShortagePresent, ShortageRecurring, ShortageForecast, ShortagePossible, ShortageSlowed, ShortageEnded,
}

// IsMeasured reports whether the resource is used up now, or again and again.
func (s Shortage) IsMeasured() bool {
	return s.State == ShortagePresent || s.State == ShortageRecurring
}

// IsForeseen reports whether it rests on a forecast.
func (s Shortage) IsForeseen() bool {
	return s.State == ShortageForecast || s.State == ShortagePossible
}

// AsShortage returns a present or a forecast one.
func (c *Contention) AsShortage() Shortage {
	shortage := Shortage{Resource: cmp.Or(Resource(c.Resource), ResourceCPU), State: ShortageForecast, At: c.At}
	if c.IsMeasured {
		shortage.State = ShortagePresent
	}

	return shortage
}

// FindLoad returns the load of a resource that is closest to its limit.
func (o *Overview) FindLoad(resource Resource) (fullest PresentLoad, isKnown bool) {
	for _, load := range o.Loads {
		if load.Resource == resource && (!isKnown || load.Share() > fullest.Share()) {
			fullest, isKnown = load, true
		}
	}

	return fullest, isKnown
}
