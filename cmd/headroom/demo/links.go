package demo

import (
	"slices"

	"headroom/agent"
	"headroom/agent/simulated"
	"headroom/bpf"
)

// linkReader shows the simulated taps and uplink to an agent. It has the tier and the cost of the sampler.
type linkReader struct {
	agent.Sampler
	world simulated.HostModel
	host  string
	// names are the host's uplinks, and the taps of all guests, since any may arrive.
	names []string
	stats map[string]bpf.LinkStats
}

func (c *cluster) newLinkReader(driver *simulated.Driver, host string) *linkReader {
	world := c.World.Resources()

	names := slices.Clone(world.Uplinks(host).Names)
	for _, g := range c.guests {
		names = append(names, g.newDomain().Taps...)
	}

	return &linkReader{Sampler: simulated.NewSampler(driver), world: world, host: host, names: names}
}

// Read takes all counters at once, as bpf.Links does. Later ones would show as a spike of traffic on a busy machine.
func (r *linkReader) Read() error {
	r.stats = map[string]bpf.LinkStats{}

	for _, name := range r.names {
		if stats, exists := r.world.LinkStats(r.host, name); exists {
			r.stats[name] = stats
		}
	}

	return nil
}

func (r *linkReader) Stats(name string) (bpf.LinkStats, bool) {
	stats, exists := r.stats[name]

	return stats, exists
}
