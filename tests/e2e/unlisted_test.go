package e2e

import (
	"strings"
	"testing"
)

// The hosts of a lab see each other's processes, but only the third runs the VM.
//
//ci:commands
func TestHostWithAnUnlistedVMMayNotBeRebooted(t *testing.T) {
	s := newStorageSite(t)
	s.mustRun(2, "qemu-system-x86_64 -name app -m 32 -S -display none -nodefaults -daemonize -pidfile $PWD/app.pid")
	t.Cleanup(func() { _, _ = s.tryScript(2, "kill $(cat app.pid)") })

	out, err := s.tryScript(2, "headroom drain --wait 2>&1")
	if err == nil || !strings.Contains(out+err.Error(), "--accept unlisted-vm:app") {
		t.Errorf("a VM runs on the host, and the drain ends with %v:\n%s", err, out)
	}

	const drain = "headroom drain --wait --accept server:Gluster" // an earlier test may have shared storage

	s.mustRun(2, drain+" --accept unlisted-vm:app; headroom undrain")
	s.mustRun(1, drain+"; headroom undrain")
}
