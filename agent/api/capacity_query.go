package api

import (
	"context"
	"fmt"
	"net/http"
)

// CapacityQuery asks for a Capacity. The zero value asks for all of it, about the cluster as it is.
type CapacityQuery struct {
	Scenario   Scenario
	SpareHosts SpareHostScope
}

// SpareHostScope says when an answer has Capacity.Surplus, whose search takes most of its time in a large cluster.
type SpareHostScope string

// The values of SpareHostScope. The empty one means always.
const (
	SpareHostsAlways    SpareHostScope = "always"
	SpareHostsIfAdvised SpareHostScope = "if-advised"
	SpareHostsNever     SpareHostScope = "never"
)

// Includes reports whether the spare hosts are to be added to an answer.
func (s SpareHostScope) Includes(c *Capacity) bool {
	return s != SpareHostsNever && (s != SpareHostsIfAdvised || c.MayAdviseSpareHosts())
}

// MayAdviseSpareHosts reports whether powering off a host would be a next step, if one is spare.
func (c Capacity) MayAdviseSpareHosts() bool {
	addsHosts := c.Scenario != nil && c.Scenario.AddHosts > 0
	return c.HasFailover() && !c.FailsAtUsualPeak() && !addsHosts && (c.Runway == nil || !c.Runway.HasGrowth())
}

var spareHostsParameter = parameter{
	name:        "spare_hosts",
	description: "when to search for them; if-advised: while N+1 holds and demand does not grow",
	schema:      "type: string, enum: [always, if-advised, never], default: always",
}

func parseSpareHosts(r *http.Request) (CapacityQuery, error) {
	switch scope := SpareHostScope(r.URL.Query().Get(spareHostsParameter.name)); scope {
	case "", SpareHostsAlways, SpareHostsIfAdvised, SpareHostsNever:
		return CapacityQuery{SpareHosts: scope}, nil
	default:
		return CapacityQuery{}, fmt.Errorf("%w: spare_hosts must be always, if-advised or never", ErrInvalid)
	}
}

func parseCapacityQuery(r *http.Request) (CapacityQuery, error) {
	query, err := parseSpareHosts(r)
	if err != nil {
		return query, err
	}

	query.Scenario, err = ParseScenario(r.URL.Query())

	return query, err
}

// Capacity says whether the cluster's VMs fit without one of its hosts or zones. A scenario changes nothing.
func (c *Client) Capacity(ctx context.Context, query CapacityQuery) (Capacity, error) {
	values := query.Scenario.Query()
	if query.SpareHosts != "" {
		values.Set(spareHostsParameter.name, string(query.SpareHosts))
	}

	if query.Scenario.IsZero() {
		return askCapacity[Capacity](ctx, c, "/capacity", values)
	}

	return askCapacity[Capacity](ctx, c, "/capacity/what-if", values)
}
