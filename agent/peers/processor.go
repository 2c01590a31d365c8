package peers

import "headroom/mesh"

// ownProcessor returns what this host's processor is; "" if that is not known.
func (c *Cluster) ownProcessor() string {
	if c.opts.Processor == nil {
		return ""
	}
	return c.opts.Processor()
}

// nameProcessor returns the CPU model of a peer. If it has this host's processor, that is the
// name which this host's libvirt gives it: versions of libvirt differ in their names.
func (c *Cluster) nameProcessor(peer mesh.Tags) string {
	if name := c.ownCPUModel.Load(); name != nil && peer.Processor != "" && peer.Processor == c.ownProcessor() {
		return *name
	}
	return peer.CPUModel
}
