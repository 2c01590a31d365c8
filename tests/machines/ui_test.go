package machines_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"headroom/tests/machines"
)

// enableUI has the steps of docs/guide/web-ui.md. It takes the hash of ann's password.
const enableUI = `set -e
	if systemctl -q is-enabled headroom-ui || systemctl -q is-active headroom-ui; then echo 'it is on by default'; exit 1; fi
	install -d -m 750 -g headroom-ui /etc/headroom/ui
	install -m 640 -g headroom-ui /usr/share/headroom/web.yml cert.pem key.pem /etc/headroom/ui
	echo '  ann: %s' >> /etc/headroom/ui/web.yml
	systemctl enable --now headroom-ui`

// uiService is headroom-ui.service of a machine, as a workstation sees it.
type uiService struct {
	g        *machines.Group
	m        *machines.Machine
	certFile string
}

// enableUIService starts the service with the login ann:secret.
func enableUIService(t *testing.T, g *machines.Group, m *machines.Machine) uiService {
	t.Helper()
	dir := t.TempDir()
	writeCertificate(t, dir, m.Address())
	for _, name := range []string{"cert.pem", "key.pem"} {
		if err := m.CopyTo(t.Context(), filepath.Join(dir, name), "/root/"+name); err != nil {
			t.Fatal(err)
		}
	}
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	run(t, m, fmt.Sprintf(enableUI, hash))
	return uiService{g: g, m: m, certFile: filepath.Join(dir, "cert.pem")}
}

// writeCertificate writes a self-signed cert.pem for an IP address, and its key.pem.
func writeCertificate(t *testing.T, dir, address string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(address)}, NotAfter: time.Now().Add(24 * time.Hour)}
	template.Subject.CommonName = address
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	blocks := map[string]*pem.Block{"cert.pem": {Type: "CERTIFICATE", Bytes: cert}, "key.pem": {Type: "PRIVATE KEY", Bytes: key}}
	for name, block := range blocks {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// waitForReply requests a path, with more flags of curl, until the reply's header or body contains a text.
func (s uiService) waitForReply(t *testing.T, want, path string, flags ...string) {
	t.Helper()
	url := "https://" + s.m.Address() + ":8643" + path
	args := append([]string{"curl", "--silent", "--show-error", "--include", "--noproxy", "*", "--cacert", s.certFile, url}, flags...)
	waitUntil(t, 3*time.Minute, func(ctx context.Context) error {
		reply, err := s.g.Command(ctx, args...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("request %s: %w: %s", url, err, reply)
		}
		if !strings.Contains(string(reply), want) {
			return fmt.Errorf("the reply of %s lacks %q:\n%s", url, want, reply)
		}
		return nil
	})
}

// waitForHostPage waits for a page that needs an answer of the agent, and has a command in place of a button.
func (s uiService) waitForHostPage(t *testing.T) {
	t.Helper()
	s.waitForReply(t, "headroom drain", "/hosts/"+s.m.Name(), "--user", "ann:secret")
}

// checkReadOnly checks that the service needs a login, and that neither it nor its user can change anything.
func (s uiService) checkReadOnly(t *testing.T) {
	t.Helper()
	s.waitForReply(t, " 401", "/", "--user", "ann:wrong")
	s.waitForReply(t, " 405", "/do/drain", "--user", "ann:secret", "--data", "on="+s.m.Name())
	const asService = "setpriv --reuid headroom-ui --regid headroom-ui --init-groups "
	run(t, s.m, asService+"headroom status && ! "+asService+"headroom pause")
}
