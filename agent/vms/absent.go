package vms

import (
	"math"

	"headroom/bpf"
)

// absentSignals lists the signals of a VM that are not available now, each with the
// reason, so that nobody takes an absent value for zero.
func (m *Monitor) absentSignals(v *trackedVM) []string {
	out := []string{}
	add := func(signal, reason string) { out = append(out, signal+": "+reason) }
	if v.OverLimit && !v.sampled {
		add("counters", v.WhyUnmeasured)
		return out
	}
	if !v.sample.Valid && v.sample.Reason != "" {
		add("counters", v.sample.Reason)
	}
	for _, s := range v.sample.Absent {
		add(string(s.Signal), s.Reason)
	}
	switch {
	case m.opts.Links == nil:
		add("network", "the agent may not open a netlink socket (systemd: RestrictAddressFamilies=AF_NETLINK)")
	case v.Domain.IsContainer() && (!v.tapsRead || len(v.Domain.Taps) == 0):
		add("network", "the container has no veth interface on this host")
	case len(v.Domain.Taps) == 0:
		add("network", "the VM has no tap on this host; the kernel does not count vhost-user and passed-through network cards")
	case !v.tapsRead:
		add("network", "the VM's tap is not in the agent's network namespace, or the host has more than 8,192 interfaces")
	}
	if v.Domain.IsContainer() { // the other signals are those of QEMU and KVM
		return out
	}
	if some, _ := v.Domain.HasNetworkDisks(); some {
		add("disk", "the kernel does not count the disks that QEMU itself reaches over the network, such as RBD, iSCSI and NBD")
	}
	isManaged := v.Domain.Reference != ""
	if isManaged {
		add("dirty-rate", "only the VM's manager can ask QEMU")
	}
	if v.GuestMemory == nil {
		add("memory", "the guest reports nothing: it needs a virtio balloon, its driver, and a statistics period (libvirt.set_balloon_period)")
	}
	if math.IsNaN(v.DirtyRate) && !isManaged {
		add("dirty-rate", "not measured yet: one VM at a time, each at most every 5 minutes, and not during a migration")
	}
	if m.features == nil {
		return out
	}
	for _, f := range m.features.Features() {
		switch {
		case !f.On:
			add(string(f.Feature), m.whyFeatureOff(f))
		case f.Feature == bpf.FeatureBlockIO && v.whyNoBlockIO != "":
			add(string(f.Feature), v.whyNoBlockIO)
		case f.Feature == bpf.FeatureExits && v.features.exits == nil:
			add(string(f.Feature), "the VM does not run on KVM")
		}
	}
	return out
}

// whyFeatureOff says why a feature is off: it is not configured, or it failed.
func (m *Monitor) whyFeatureOff(f bpf.FeatureStatus) string {
	cfg := m.opts.Sampling
	switch {
	case f.Feature == bpf.FeatureBlockIO && !cfg.BlockIO:
		return "off: set sampling.block_io"
	case f.Feature == bpf.FeatureExits && !cfg.KVMExits:
		return "off: set sampling.kvm_exits"
	case f.Feature == bpf.FeatureWaitTail && cfg.WaitTail == waitTailOff:
		return "off: set sampling.wait_tail"
	case f.Feature == bpf.FeatureWaitTail:
		return "not attached now (sampling.wait_tail, sampling.tail_budget): " + f.Reason
	}
	return f.Reason
}
