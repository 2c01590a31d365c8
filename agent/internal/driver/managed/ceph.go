package managed

import "headroom/agent/internal/cluster/cephstate"

var _ cephstate.Provider = (*Driver)(nil)

// CephSource returns nil if the manager cannot ask Ceph.
func (d *Driver) CephSource() cephstate.Source {
	if provider, ok := d.manager.(cephstate.Provider); ok {
		return provider.CephSource()
	}
	return nil
}
