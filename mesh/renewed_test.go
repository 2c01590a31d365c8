package mesh

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// issuePEM returns a certificate of host 1 that has the given age, and its key.
func (a *testCA) issuePEM(age time.Duration) (cert, key []byte) {
	dir := a.t.TempDir()
	a.issueHost(dir, idOf(1), time.Now().Add(-age))
	cert, certErr := os.ReadFile(filepath.Join(dir, HostCertName))
	key, keyErr := os.ReadFile(filepath.Join(dir, HostKeyName))
	if err := errors.Join(certErr, keyErr); err != nil {
		a.t.Fatal(err)
	}
	return cert, key
}

// configureHost returns the settings of host 1, whose configured certificate has the given age.
func (a *testCA) configureHost(age time.Duration) *Config {
	dir := a.t.TempDir()
	a.issueHost(dir, idOf(1), time.Now().Add(-age))
	return &Config{Cluster: "lab", ID: idOf(1), CAFile: a.caFile(), StateDir: a.t.TempDir(),
		CertFile: filepath.Join(dir, HostCertName), KeyFile: filepath.Join(dir, HostKeyName)}
}

const expiredAge = 400 * 24 * time.Hour

func TestInterruptedRenewalLeavesWorkingPair(t *testing.T) {
	ca := newTestCA(t, "lab")
	oldCert, oldKey := ca.issuePEM(time.Hour)
	newCert, newKey := ca.issuePEM(0)
	for name, interrupt := range map[string]func(*certFiles){
		"at the key":         func(f *certFiles) { f.key += "/unwritable" },
		"at the certificate": func(f *certFiles) { f.cert += "/unwritable" },
	} {
		cfg := ca.configureHost(expiredAge)
		files := renewedFiles(cfg.StateDir)
		if err := errors.Join(replaceFile(files.cert, oldCert), replaceFile(files.key, oldKey)); err != nil {
			t.Fatal(err)
		}
		interrupt(&files)
		if saveRenewedPair(files, newCert, newKey) == nil {
			t.Fatalf("%s: the renewal was not interrupted", name)
		}
		if _, err := newIdentity(cfg, newCounters(discardLogger())); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMismatchedRenewedPairIsReported(t *testing.T) {
	ca := newTestCA(t, "lab")
	cert, _ := ca.issuePEM(0)
	_, otherKey := ca.issuePEM(0)
	load := func(age time.Duration) (*identity, error) {
		cfg := ca.configureHost(age)
		files := renewedFiles(cfg.StateDir)
		if err := errors.Join(replaceFile(files.cert, cert), replaceFile(files.key, otherKey)); err != nil {
			t.Fatal(err)
		}
		return newIdentity(cfg, newCounters(discardLogger()))
	}
	if id, err := load(time.Hour); err != nil || id.describeRenewedError() == "" {
		t.Errorf("want the configured certificate and a warning, got %v", err)
	}
	if _, err := load(expiredAge); !errors.Is(err, errRenewedDamaged) {
		t.Errorf("the configured certificate has expired, and the error does not name the damage: %v", err)
	}
}
