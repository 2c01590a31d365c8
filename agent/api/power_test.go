package api

import (
	"context"
	"time"
)

func (f *fakeSource) Power() Power {
	at := time.Unix(1, 0).UTC()
	return Power{State: PowerAwake, Trial: &PassedTrial{At: at}, Sleepers: []Sleeper{{ID: "h2", Name: "beta", Since: at, WakesItselfAt: at}}}
}
func (f *fakeSource) OrderSleep(context.Context, SleepRequest) (Power, error) { return f.Power(), nil }
func (f *fakeSource) WakeHost(context.Context, string) (Power, error)         { return f.Power(), nil }
