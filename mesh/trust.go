package mesh

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// Trust says whom the hosts of a cluster trust, and with which key they gossip. The operator's
// machine signs it, and the hosts pass it on to each other over mutual TLS. Without one, the
// files of Config count. A later version replaces an earlier one.
type Trust struct {
	Version   uint64       `json:"version"`
	Cluster   string       `json:"cluster"`
	CAs       [][]byte     `json:"cas"` // certificates, DER; two while the CA is being replaced
	GossipKey []byte       `json:"gossip_key"`
	Revoked   []Revocation `json:"revoked,omitempty"`
}

// Revocation refuses the certificates that a host got until then, or an operator: see Operator.RevocationID.
type Revocation struct {
	Host HostID    `json:"host"`
	At   time.Time `json:"at"`
}

// signedTrust is a Trust as the hosts send it to each other.
type signedTrust struct {
	Trust     []byte `json:"trust"` // JSON
	Signature []byte `json:"signature"`
}

// maxOldRevocations is the length of the list beyond which revocations of expired certificates are dropped.
const maxOldRevocations = 256

// Revoke adds a host to those that are refused. The revocation of a host outlasts its certificate,
// because an expired certificate can be renewed. That of an operator does not.
func (t *Trust) Revoke(host HostID, now time.Time) {
	kept := []Revocation{{host, now.UTC().Truncate(time.Second)}}
	for _, r := range t.Revoked {
		isNeeded := now.Sub(r.At) < hostLifetime || !r.IsOperator() && len(kept) < maxOldRevocations
		if r.Host != host && isNeeded {
			kept = append(kept, r)
		}
	}
	t.Revoked = kept
}

// isRevoked reports whether a certificate of the host is refused. A host that was repaired
// may join again: it gets a new certificate.
func (t *Trust) isRevoked(host HostID, cert *x509.Certificate) bool {
	return t.Refuses(host, cert.NotBefore)
}

// Refuses reports whether the host's certificate with the given NotBefore is revoked. With the zero time it
// reports whether any is.
func (t *Trust) Refuses(host HostID, notBefore time.Time) bool {
	for _, r := range t.Revoked {
		if r.Host == host && !notBefore.Add(certBackdating).After(r.At) {
			return true
		}
	}
	return false
}

// Certificates returns the trusted CAs.
func (t *Trust) Certificates() ([]*x509.Certificate, error) {
	var out []*x509.Certificate
	for _, der := range t.CAs {
		ca, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("certificate of a CA: %w", err)
		}
		out = append(out, ca)
	}
	return out, nil
}

// publishedTrust is what the CA signs. Releases that know no operators ignore Public, and pass it on.
type publishedTrust struct {
	Trust
	// Public is Trust.Revoked with a signature of its own, for operators. They must not learn the gossip key.
	Public []byte `json:"public,omitempty"`
}

// publicPart returns the Public of a signed trust, or nil.
func publicPart(signed []byte) []byte {
	var s signedTrust
	var t publishedTrust
	if json.Unmarshal(signed, &s) != nil || json.Unmarshal(s.Trust, &t) != nil {
		return nil
	}
	return t.Public
}

// parseRevocations reads what publicPart returned. There are none unless the CA has signed them.
func parseRevocations(public []byte, ca *x509.Certificate) (list []Revocation) {
	var s signedTrust
	if json.Unmarshal(public, &s) != nil || !isSigned(s, []*x509.Certificate{ca}) || json.Unmarshal(s.Trust, &list) != nil {
		return nil
	}
	return list
}

// SignTrust signs t with the CA in dir.
func SignTrust(dir string, t Trust) ([]byte, error) {
	_, key, err := loadCA(dir)
	if err != nil {
		return nil, err
	}
	published := publishedTrust{Trust: t}
	if len(t.Revoked) > 0 {
		if published.Public, err = signJSON(key, t.Revoked); err != nil {
			return nil, err
		}
	}
	return signJSON(key, published)
}

// signJSON returns a signedTrust with the content.
func signJSON[T publishedTrust | []Revocation](key *ecdsa.PrivateKey, content T) ([]byte, error) {
	text, err := json.Marshal(content)
	if err != nil {
		return nil, fmt.Errorf("encode the cluster's trust: %w", err)
	}
	sum := sha256.Sum256(text)
	signature, err := ecdsa.SignASN1(rand.Reader, key, sum[:])
	if err != nil {
		return nil, fmt.Errorf("sign the cluster's trust: %w", err)
	}
	return json.Marshal(signedTrust{text, signature})
}

// ReadTrust returns the trust that WriteTrust kept beside the CA in dir, and the same signed.
// It returns nil if there is none yet.
func ReadTrust(dir string) (Trust, []byte, error) {
	signed, err := os.ReadFile(filepath.Join(dir, trustFileName))
	if errors.Is(err, os.ErrNotExist) {
		return Trust{}, nil, nil
	}
	if err != nil {
		return Trust{}, nil, fmt.Errorf("the cluster's trust: %w", err)
	}
	t, err := decodeTrust(signed)
	return t, signed, err
}

// WriteTrust keeps a signed trust beside the CA in dir.
func WriteTrust(dir string, signed []byte) error {
	return replaceFile(filepath.Join(dir, trustFileName), signed)
}

// errTrust is wrapped by the errors of ParseTrust.
var errTrust = errors.New("the cluster's trust is not valid")

// ParseTrust reads what SignTrust returned, if one of the CAs signed it.
func ParseTrust(signed []byte, cas []*x509.Certificate) (Trust, error) {
	var s signedTrust
	if err := json.Unmarshal(signed, &s); err != nil {
		return Trust{}, fmt.Errorf("%w: %w", errTrust, err)
	}
	if !isSigned(s, cas) {
		return Trust{}, fmt.Errorf("%w: no trusted CA has signed it", errTrust)
	}
	return decodeTrust(signed)
}

// decodeTrust does not verify the signature.
func decodeTrust(signed []byte) (Trust, error) {
	var s signedTrust
	var t Trust
	err := json.Unmarshal(signed, &s)
	if err == nil {
		err = json.Unmarshal(s.Trust, &t)
	}
	var cas []*x509.Certificate
	if err == nil {
		cas, err = t.Certificates()
	}
	if err == nil && len(cas) == 0 {
		err = errors.New("it names no CA")
	}
	if err == nil {
		err = checkKey(t.GossipKey)
	}
	if err != nil {
		return t, fmt.Errorf("%w: %w", errTrust, err)
	}
	return t, nil
}

func isSigned(s signedTrust, cas []*x509.Certificate) bool {
	sum := sha256.Sum256(s.Trust)
	for _, ca := range cas {
		if key, ok := ca.PublicKey.(*ecdsa.PublicKey); ok && ecdsa.VerifyASN1(key, sum[:], s.Signature) {
			return true
		}
	}
	return false
}

// replaces reports whether t, signed as given, replaces another one. If two operators made the
// same version at the same time, all hosts choose the same one.
func (t *Trust) replaces(signed []byte, old *Trust, oldSigned []byte) bool {
	if old == nil || t.Version != old.Version {
		return old == nil || t.Version > old.Version
	}
	return bytes.Compare(signed, oldSigned) > 0
}
