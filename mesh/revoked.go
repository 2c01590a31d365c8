package mesh

import (
	"crypto/x509"
	"time"
)

// WasRevoked reports whether the CA has revoked a host, and the host has not shown this agent a newer certificate.
func (m *Mesh) WasRevoked(host HostID) bool {
	id := m.identity
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.trust != nil && id.trust.Refuses(host, id.rejoined[host])
}

// noteRejoined records the valid certificate of a host that was once revoked.
func (id *identity) noteRejoined(host HostID, cert *x509.Certificate) {
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.trust == nil || !id.trust.Refuses(host, id.rejoined[host]) {
		return
	}
	if id.rejoined == nil {
		id.rejoined = map[HostID]time.Time{}
	}
	id.rejoined[host] = cert.NotBefore
}
