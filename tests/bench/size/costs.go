package main

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/tests/bench/report"
	"headroom/tests/bench/size/cost"
)

var sizes = []cost.Size{{Hosts: 4, VMs: 49}, {Hosts: 12, VMs: 665}, {Hosts: 32, VMs: 3164}}

// referenceRunwayHosts is the largest of the sizes at which the reference finds a runway within its time limit.
const referenceRunwayHosts = 12

// clusterCosts are those of one size.
type clusterCosts struct {
	Capacity  requestCosts `json:"capacity"`
	Plan      requestCosts `json:"plan"`
	PlanSteps int          `json:"plan_steps"`
	// Differences names the parts of the answers that are not as in the reference.
	Differences []string `json:"differences,omitempty"`
}

type requestCosts struct {
	cost.Cost
	Reference cost.Cost `json:"reference"`
}

func (c requestCosts) findCPURatio() float64 { return c.CPUSeconds / c.Reference.CPUSeconds }

func nameCostPart(hosts int) string { return fmt.Sprint("hosts-", hosts) }

func listCostParts() (parts []part) {
	for _, size := range sizes {
		parts = append(parts, part{nameCostPart(size.Hosts), func(ctx context.Context) (result, error) { return measureCosts(ctx, size) }})
	}
	return parts
}

func measureCosts(ctx context.Context, size cost.Size) (result, error) {
	current, err := runProbe(ctx, ".", size, true)
	if err != nil {
		return result{}, err
	}
	if c := &current.Capacity; c.Surplus == nil || c.YoungVMs > 0 || len(c.Runway.Trends) == 0 || len(current.Plan.Missing) > 0 {
		return result{}, errors.New("an answer is incomplete, so its cost says nothing")
	}
	reference, err := runReferenceProbe(ctx, size, size.Hosts <= referenceRunwayHosts)
	if err != nil {
		return result{}, err
	}
	return result{Costs: &clusterCosts{
		Capacity: requestCosts{current.CapacityCost, reference.CapacityCost}, Plan: requestCosts{current.PlanCost, reference.PlanCost},
		PlanSteps: len(current.Plan.Steps), Differences: listDifferences(current, reference),
	}}, nil
}

func listDifferences(current, reference *cost.Result) (names []string) {
	a, b := &current.Capacity, &reference.Capacity
	for name, isEqual := range map[string]bool{
		"N+1":            reflect.DeepEqual(a.Hosts, b.Hosts),
		"additional VMs": reflect.DeepEqual(a.More, b.More),
		"spare hosts":    reflect.DeepEqual(a.Surplus, b.Surplus),
		"runway":         b.Runway.State == api.RunwayNoHistory || slices.Equal(a.Runway.Explain(), b.Runway.Explain()),
		"plan":           reflect.DeepEqual(current.Plan.ListMoves(), reference.Plan.ListMoves()),
	} {
		if !isEqual {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func reportCosts(page *report.Page, results map[string]*result, out *figures) {
	out.Costs = map[string]*clusterCosts{}
	var rows, answers string
	for _, size := range sizes {
		measured := results[nameCostPart(size.Hosts)]
		if measured == nil {
			continue
		}
		c := measured.Costs
		out.Costs[nameCostPart(size.Hosts)] = c
		rows += formatCosts("capacity", size, c.Capacity) + formatCosts("plan", size, c.Plan)
		differences := "none"
		if len(c.Differences) > 0 {
			differences = strings.Join(c.Differences, ", ")
		}
		answers += fmt.Sprintf("| %d | %d | %s |\n", size.Hosts, c.PlanSteps, differences)
	}
	if c := out.Costs[nameCostPart(12)]; c != nil {
		out.Capacity12CPURatio = new(c.Capacity.findCPURatio())
	}
	if c := out.Costs[nameCostPart(32)]; c != nil {
		out.Capacity32CPURatio, out.Plan32CPURatio = new(c.Capacity.findCPURatio()), new(c.Plan.findCPURatio())
	}
	if rows == "" {
		return
	}
	page.ShowSection("Cost of a request", "Each row is one request, with the work of all agents but no real network or hypervisor. "+
		"In parentheses is release "+referenceRelease+", measured directly afterwards. CPU times vary with the machine's other load. "+
		"The hosts have 50 to 80 % of their memory allocated, and grow. The VMs have a week of CPU and network history, "+
		"five-second samples, and no far forecast. `capacity` includes the runway, except in the reference at 32 hosts.",
		"| request | hosts | VMs | CPU ratio | CPU seconds | MB allocated | calls between hosts | MB between hosts |\n"+
			"| --- | --: | --: | --: | --: | --: | --: | --: |\n"+rows)
	page.ShowSection("Answers", "N+1, additional VMs, spare hosts, the runway and the plan are compared with those of the reference.",
		"| hosts | steps of the plan | differences |\n| --: | --: | --- |\n"+answers)
}

func formatCosts(request string, size cost.Size, c requestCosts) string {
	was := &c.Reference
	return fmt.Sprintf("| %s | %d | %d | %.2f | %.2f (%.2f) | %.0f (%.0f) | %d (%d) | %.1f (%.1f) |\n", request, size.Hosts, size.VMs,
		c.findCPURatio(), c.CPUSeconds, was.CPUSeconds, c.AllocatedMB, was.AllocatedMB, c.Calls, was.Calls, c.WireMB, was.WireMB)
}
