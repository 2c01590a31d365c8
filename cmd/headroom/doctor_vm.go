package main

import (
	"context"
	"fmt"
	"text/tabwriter"

	"headroom/agent/api"
)

// checkVM shows where a VM could go, and fails if it can go nowhere.
func (c *doctorCmd) checkVM(ctx context.Context, vm string) error {
	d, err := orderVM(ctx, c.env, vm, (*api.Client).Destinations)
	if err != nil {
		return err
	}
	findings, movable := checkDestinations(d)
	findings = append(findings, c.checkRules(ctx, d.VM)...)
	if err := c.printResult(d, func(w *tabwriter.Writer) { findingsTable(w, findings) }); err != nil {
		return err
	}
	if !movable {
		return errChecksFailed
	}
	return nil
}

// checkDestinations returns a finding for each obstacle of the VM, and for each obstacle at
// each host. movable is false if the VM can go nowhere.
func checkDestinations(d api.Destinations) (findings []finding, movable bool) {
	add := func(check string, obstacles []api.Obstacle) {
		for i, o := range obstacles {
			if i > 0 {
				check = ""
			}
			findings = append(findings, finding{check, gradeFail, o.Text, o.Fix})
		}
	}
	add(d.Name, d.Obstacles)
	accept := 0
	for _, h := range d.Hosts {
		if h.Accepts {
			accept++
			findings = append(findings, finding{Check: h.Host, Grade: gradeOK, What: "could take it now"})
		}
		add(h.Host, h.Obstacles)
	}
	if len(d.Obstacles) == 0 {
		what := finding{Check: d.Name, Grade: gradeOK, What: fmt.Sprintf("may move; %d of %d hosts could take it", accept, len(d.Hosts))}
		findings = append([]finding{what}, findings...)
	}
	return findings, len(d.Obstacles) == 0 && accept > 0
}
