package mesh

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

var errRenewedDamaged = errors.New("this host's renewed certificate is damaged")

// renewedFiles are the files of a certificate that an operator renewed remotely.
func renewedFiles(stateDir string) certFiles {
	return certFiles{filepath.Join(stateDir, HostCertName), filepath.Join(stateDir, HostKeyName)}
}

// saveRenewedPair stores the certificate together with its key, so that a single rename replaces
// both. The certificate's own file is a copy for other programs.
func saveRenewedPair(files certFiles, certPEM, keyPEM []byte) error {
	if err := replaceFile(files.key, slices.Concat(keyPEM, certPEM)); err != nil {
		return err
	}
	return replaceFile(files.cert, certPEM)
}

// loadRenewedPair returns nil if the certificate was never renewed. The error wraps
// errRenewedDamaged if the files contain no matching pair.
func loadRenewedPair(files certFiles) (*tls.Certificate, error) {
	if err := checkPrivate(files.key); errors.Is(err, os.ErrNotExist) {
		if _, err := os.Stat(files.cert); errors.Is(err, os.ErrNotExist) {
			return nil, nil
		}
	} else if err != nil {
		return nil, err
	}
	pair, err := loadKeyPair(files.key, files.key)
	if err != nil { // earlier releases stored only the key there
		pair, err = loadKeyPair(files.cert, files.key)
	}
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("renewed certificate: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w (%s: %v)", errRenewedDamaged, files.key, err)
	}
	return &pair, nil
}

// describeRenewedError says why the renewed certificate could not be loaded, or returns "".
func (id *identity) describeRenewedError() string {
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.renewedErr == nil {
		return ""
	}
	return id.renewedErr.Error()
}
