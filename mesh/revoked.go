package mesh

import "slices"

// WasRevoked reports whether the cluster's authority has revoked a host. That may have joined again since.
func (m *Mesh) WasRevoked(host HostID) bool {
	m.identity.mu.Lock()
	defer m.identity.mu.Unlock()
	t := m.identity.trust
	return t != nil && slices.ContainsFunc(t.Revoked, func(r Revocation) bool { return r.Host == host })
}
