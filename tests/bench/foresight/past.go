package main

import (
	"errors"
	"time"

	"headroom/planner"
	"headroom/predict"
)

// past is what the forecaster of a VM's next day has learned before a scenario begins.
type past []byte

const (
	// farInterval is the time between two samples of that forecaster, in s.
	farInterval = int64(predict.NextDayInterval / time.Second)
	pastNights  = 14
)

// learnPast lets the VMs' far forecasters learn the nights until a time. It leaves out those that
// have a past.
func learnPast(vms []vmSpec, until int64) error {
	errs := make([]error, len(vms))
	forEach(len(vms), func(i int) {
		if vms[i].past == nil {
			vms[i].past, errs[i] = learnDemand(vms[i].demand, until)
		}
	})
	return errors.Join(errs...)
}

func learnDemand(d demand, until int64) (past, error) {
	f, err := predict.New(predict.NextDay())
	if err != nil {
		return nil, err
	}
	for at := until - pastNights*day; at < until; at += farInterval {
		f.Observe(d.mean(window{at, at + farInterval}))
	}
	return f.MarshalBinary()
}

// readWeek returns the demand of the week until a time, as an agent has it from its history.
func readWeek(d demand, until int64) planner.Observed {
	out := planner.Observed{PastUntil: timeOf(until)}
	for at := until - planner.PastSteps*farInterval; at < until; at += farInterval {
		out.Past = append(out.Past, float32(d.mean(window{at, at + farInterval})))
	}
	return out
}

// restoreForecaster returns a far forecaster that has learned the past.
func (p past) restoreForecaster() (*predict.Forecaster, error) {
	f, err := predict.New(predict.NextDay())
	if err == nil {
		err = f.UnmarshalBinary(p)
	}
	return f, err
}
