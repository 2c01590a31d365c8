package hypervisor_test

import (
	"strings"
	"testing"
)

func TestQEMUVersionIsTheInstalledOne(t *testing.T) {
	l, drivers := realHosts(t, 1)
	banner := runOnHost(t, l.Host(0), "qemu-system-x86_64 --version")

	found, err := drivers[0].QEMUVersion(t.Context())
	if err != nil || !strings.Contains(banner, "version "+found+" ") {
		t.Errorf("libvirt says %q (%v), and QEMU %q", found, err, banner)
	}
}
