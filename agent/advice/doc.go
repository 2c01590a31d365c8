// Package advice makes the plan of the whole cluster. An Advisor plans on the agent's survey, remembers the results,
// and checks a step again when an operator approves it. computePlan runs each host's own planner, and applies each
// migration to a [packing.Preview] before it chooses the next. It has no clock and does no I/O.
//
// A plan binds nobody. Hosts exchange plans only so that all show the same one, and no peer can start a step.
package advice
