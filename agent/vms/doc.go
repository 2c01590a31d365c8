// Package vms measures this host's VMs and forecasts what they will need.
//
//	counters -> rates -> demand -> forecast
//
// A Monitor reads the counters of all VMs at a fixed interval (Sample), derives what
// each VM used and waited for (Rates), and from that its demand: what it would have
// used without contention. The demand trains one forecaster for each VM and
// Resource. A FarForecaster forecasts the next day from the kept history. List returns what is known of the VMs as immutable values.
//
// To add a signal, read it in Sample (counters: rates.go, optional eBPF features:
// features.go), give VM a field for it, and say in absent.go why it can be absent.
//
// A Monitor belongs to one goroutine. DirtyRateMeter has one of its own, because the
// hypervisor may take long to answer, and so has FarForecaster, which has much to read.
//
// The package must not import planner, mesh, nor agent/api: it measures, and others
// decide and show.
package vms
