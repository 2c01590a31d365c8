package proxmox

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"time"
)

// nodeServer is the pveproxy of a node.
type nodeServer struct {
	handler     http.Handler
	certificate tls.Certificate
}

// findNodeAddress returns the address that the cluster's status has for the node with an index.
func findNodeAddress(index int) net.IP { return net.IPv4(127, 0, 0, byte(index+2)) }

// issueCertificate returns one that is its own CA, for 127.0.0.1 and the addresses of the first nodes.
func issueCertificate(nodes int) tls.Certificate {
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: rand.Text()},
		NotAfter:              time.Now().AddDate(1, 0, 0),
		IsCA:                  true,
		BasicConstraintsValid: true,
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	for i := range nodes {
		template.IPAddresses = append(template.IPAddresses, findNodeAddress(i))
	}

	// These fail only for a wrong template.
	public, private, _ := ed25519.GenerateKey(nil)
	der, _ := x509.CreateCertificate(rand.Reader, template, template, public, private)
	leaf, _ := x509.ParseCertificate(der)

	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}
}

// serveWithFiles returns the server of the first node, on 127.0.0.1. Closing it also closes the others.
func serveWithFiles(dir string, nodes ...nodeServer) (*httptest.Server, error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}

	first := &firstListener{Listener: listener}

	for i := 1; i < len(nodes); i++ {
		other, err := net.ListenTCP(
			"tcp",
			&net.TCPAddr{IP: findNodeAddress(i), Port: listener.Addr().(*net.TCPAddr).Port},
		)
		if err != nil {
			return nil, errors.Join(err, first.Close())
		}

		first.others = append(first.others, nodes[i].start(other))
	}

	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: nodes[0].certificate.Leaf.Raw})

	err = errors.Join(
		writeFile(filepath.Join(dir, "token"), token+"\n"),
		writeFile(filepath.Join(dir, "pve-root-ca.pem"), string(ca)),
	)
	if err != nil {
		return nil, errors.Join(err, first.Close())
	}

	return nodes[0].start(first), nil
}

func (n nodeServer) start(listener net.Listener) *httptest.Server {
	server := &httptest.Server{
		Listener: listener,
		Config:   &http.Server{Handler: n.handler, ErrorLog: log.New(io.Discard, "", 0)},
		TLS:      &tls.Config{Certificates: []tls.Certificate{n.certificate}},
	}
	server.StartTLS()

	return server
}

type firstListener struct {
	net.Listener
	others []*httptest.Server
}

// Close implements net.Listener.
func (l *firstListener) Close() error {
	for _, server := range l.others {
		server.Close()
	}

	return l.Listener.Close()
}
