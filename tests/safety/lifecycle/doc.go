// Package lifecycle has the long tests of a cluster's second year. They need HEADROOM_REQUIRE=release.
//
// TestMishaps plays random sequences of mishaps on real agents, and follows the remedies that they print. The
// program, its files and its network connections are real. The hosts are namespaces, their hypervisors are simulated,
// and systemd is a mock. The agents check their health every 3 seconds instead of 30. Wrong clocks are not played,
// because namespaces share the clock.
//
// TestFootprint restarts an agent with 90 days of history, and measures it for `make bench-footprint`.
package lifecycle
