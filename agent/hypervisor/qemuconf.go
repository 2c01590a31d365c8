package hypervisor

import (
	"errors"
	"os"
	"regexp"
	"sync"
	"time"
)

// qemuConfPath has libvirt's settings for QEMU, which its API does not tell.
const qemuConfPath = "/etc/libvirt/qemu.conf"

// qemuConf has the settings that decide about migrations.
type qemuConf struct {
	forcesTLS         bool
	sharedFileSystems []string
}

var (
	confComment   = regexp.MustCompile(`(?m)^\s*#.*$`)
	confForcesTLS = regexp.MustCompile(`(?m)^\s*migrate_tls_force\s*=\s*1`)
	confShared    = regexp.MustCompile(`(?m)^\s*shared_filesystems\s*=\s*(\[[^\]]*\]|"[^"]*")`)
	confText      = regexp.MustCompile(`"([^"]*)"`)
)

func parseQEMUConf(text string) qemuConf {
	text = confComment.ReplaceAllString(text, "")
	conf := qemuConf{forcesTLS: confForcesTLS.MatchString(text)}
	for _, found := range confText.FindAllStringSubmatch(confShared.FindString(text), -1) {
		conf.sharedFileSystems = append(conf.sharedFileSystems, found[1])
	}
	return conf
}

// qemuConfCache reads the file again when it has changed.
type qemuConfCache struct {
	mu        sync.Mutex
	conf      qemuConf  // guarded by mu
	changedAt time.Time // guarded by mu
}

// read returns libvirt's defaults if the file cannot be read. libvirt then tells at the start of
// a migration what it does not allow.
func (c *qemuConfCache) read(path string) qemuConf {
	info, err := os.Stat(path)
	if err != nil {
		return qemuConf{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !info.ModTime().Equal(c.changedAt) {
		text, _ := os.ReadFile(path)
		c.conf, c.changedAt = parseQEMUConf(string(text)), info.ModTime()
	}
	return c.conf
}

// checkTunnelAllowed returns an error if libvirt sends and takes no memory through the tunnel.
func (d *Libvirt) checkTunnelAllowed() error {
	if d.dialect.processes && d.qemuConf.read(qemuConfPath).forcesTLS {
		return errors.New("migrate_tls_force in " + qemuConfPath + " forbids the agents' own encryption: " +
			"remove it and restart libvirtd, or set libvirt.migrate_uri and migration.tls")
	}
	return nil
}
