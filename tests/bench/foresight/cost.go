package main

import (
	"context"
	"errors"
	"time"

	"headroom/agent/config"
	"headroom/agent/hypervisor/simulated"
	"headroom/agent/vms"
	"headroom/tests/bench/runner"
	"headroom/tests/simcluster"
)

// costVMs is the number of VMs of the host whose agent is measured.
const costVMs = 200

// measureModels measures the state of the near forecasts that an agent writes when it stops.
func measureModels(r *results) error {
	c := config.Default()
	model, err := vms.NewModel(c.Sampling, c.Forecast)
	if err != nil {
		return err
	}
	d := steady(2, 1)
	for at := int64(today); at < today+2*hour; at++ {
		model.Observe(d(at))
	}
	state, err := model.MarshalBinary()
	r.ModelWrites = new(float64(costVMs*len(state)) / 1e9)
	return err
}

// measureAgent measures the CPU time of a whole agent with 200 VMs. Only the hypervisor and
// the counters of the VMs are simulated.
func measureAgent(r *results) (err error) {
	const learns, lasts = time.Minute, 90 * time.Second
	c, err := simcluster.New("hv1")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := c.Start(context.Background(), config.Default(), costVMs, costVMs*2048); err != nil {
		return err
	}
	for i := range costVMs {
		vm, demand := simulated.ExampleVM(1, i)
		if err := c.AddVM(c.Hosts[0], vm, demand); err != nil {
			return err
		}
	}
	time.Sleep(learns)
	before, began := runner.CPUTime(), time.Now()
	time.Sleep(lasts)
	r.CPU = new(100 * float64(runner.CPUTime()-before) / float64(time.Since(began)))
	return nil
}
