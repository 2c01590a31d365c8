// Package events publishes the events of this host and its cluster.
//
// Every part of the agent publishes to one Stream. The local socket reads it for its
// clients, and Handlers runs the operator's programs on events. A reader that does not keep
// up loses events; it never delays the agent.
//
// The package must not import other parts of the agent but agent/api (for the type
// Event) and agent/config.
package events
