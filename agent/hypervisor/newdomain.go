package hypervisor

import "cmp"

// ParseDefinition reads the XML of a domain that need not exist yet.
func ParseDefinition(text string) (Domain, error) {
	d, err := parseDomain(text)
	d.VCPUs = cmp.Or(d.VCPUs, 1) // as libvirt does
	return d, err
}
