// Package records keeps what the agent decided, which offers it gave and got, which
// migrations it took part in, and how they turned out.
//
// The latest records are answered from memory. Decisions and migrations are also
// written to the history, so that they survive a restart; offers are not. A failed
// write does not stop the agent: Err reports it in the status. Totals counts what happened
// since the agent's start, for Prometheus.
//
// The package decides nothing and starts no goroutine. It must not import mesh, bpf,
// nor other parts of the agent but agent/api (for the types that it returns) and
// agent/migration (for the updates that it records).
package records
