// Package require is the one place that decides whether a test skips. A test says what it needs. If the
// machine lacks that, the test skips and says why, unless the environment variable HEADROOM_REQUIRE
// names the need: then the test fails. The word "all" stands for what root can install on any Debian
// machine, and CI sets it.
//
// The package imports nothing of headroom, so that the tests of every package can use it.
package require

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Need is something that a test cannot do without.
type Need string

// The needs that "all" stands for.
const (
	Privileges Need = "root"     // mounts, cgroups, capabilities
	Programs   Need = "programs" // those that `make deps` installs
	BPF        Need = "bpf"
	Libvirt    Need = "libvirt" // the library
	Lab        Need = "lab"
)

// The needs that count only by name, because they depend on the kernel or take long.
const (
	KVM         Need = "kvm"
	Xen         Need = "xen"
	OpenVSwitch Need = "openvswitch"
	Machines    Need = "machines"   // whole Debian machines
	Migrations  Need = "migrations" // the long tests on these
	Ansible     Need = "ansible"    // ansible-playbook
	Upgrade     Need = "upgrade"    // git has the last release, which a shallow clone lacks
	History     Need = "history"    // git has all releases, and there is time to run them
	Package     Need = "package"    // dist/headroom.deb, built from this checkout
	Proxmox     Need = "proxmox"    // a spare cluster of Proxmox VE
	Hours       Need = "release"    // the time of a release's tests
)

var all = []Need{Privileges, Programs, BPF, Libvirt, Lab}

func isRequired(need Need) bool {
	words := strings.Split(os.Getenv("HEADROOM_REQUIRE"), ",")
	return slices.Contains(words, string(need)) || slices.Contains(words, "all") && slices.Contains(all, need)
}

// Missing ends a test whose need this machine does not meet.
func Missing(t testing.TB, need Need, format string, args ...any) {
	t.Helper()
	why := fmt.Sprintf(format, args...)
	if isRequired(need) {
		t.Fatalf("HEADROOM_REQUIRE asks for %s: %s", need, why)
	}
	t.Skipf("needs %s: %s", need, why)
}

// Available ends the test if there is an error, which says why its need is not met.
func Available(t testing.TB, need Need, err error) {
	t.Helper()
	if err != nil {
		Missing(t, need, "%v", err)
	}
}

// Program returns the path of a program, or ends the test.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, Programs, "%s is not installed; run `make deps`", name)
	}
	return path
}

// Root ends the test unless it runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, Privileges, "the test runs as user %d", os.Geteuid())
	}
}

// Time skips a test that takes long under -short, as in `make quick`.
func Time(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes too long for -short")
	}
}

// Asked skips a test that runs only if HEADROOM_REQUIRE names its need.
func Asked(t testing.TB, need Need) {
	t.Helper()
	if !isRequired(need) {
		t.Skipf("runs only if HEADROOM_REQUIRE names %s", need)
	}
}

// Release skips a test that is too long for CI, unless "make test-release" runs it.
func Release(t testing.TB) {
	t.Helper()
	Asked(t, Hours)
}
