package config

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
)

const machineIDLength = 32

// ReadHostID returns the ID of this host, which is its machine ID. Several simulated hosts can share a
// machine, so their IDs also depend on the path of their certificate.
func (c *Config) ReadHostID() (string, error) {
	content, err := os.ReadFile("/etc/machine-id")
	id := strings.TrimSpace(string(content))
	if c.Libvirt.URI == SimulatedURI {
		sum := sha256.Sum256([]byte(id + c.Mesh.CertFile))
		return hex.EncodeToString(sum[:])[:machineIDLength], nil
	}
	if err != nil || len(id) != machineIDLength {
		return "", fmt.Errorf("/etc/machine-id holds no machine id (%q, %v): run systemd-machine-id-setup", id, err)
	}
	return id, nil
}

// ReadHostName returns mesh.name, or else the name of the machine.
func (c *Config) ReadHostName() (string, error) {
	if c.Mesh.Name != "" {
		return c.Mesh.Name, nil
	}
	name, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("name of this host: %w; set mesh.name", err)
	}
	return name, nil
}
