package agent

import (
	"os"
	"path/filepath"
	"testing"

	"headroom/agent/config"
	"headroom/agent/platform"
	"headroom/agent/vms"
	"headroom/planner/negotiate"
)

// TestMemoryTLS: with "auto", copied memory is encrypted on hosts that have the
// certificates.
func TestMemoryTLS(t *testing.T) {
	dir := t.TempDir()
	for _, file := range []string{"", "ca-cert.pem", "server-cert.pem", "client-cert.pem"} {
		if file != "" {
			if err := os.WriteFile(filepath.Join(dir, file), []byte("x"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for setting, want := range map[string]bool{"on": true, "off": false, "auto": file == "client-cert.pem"} {
			if got := useMemoryTLS(config.Migration{TLS: setting, TLSDir: dir}); got != want {
				t.Errorf("%s, certificates up to %q: %v, want %v", setting, file, got, want)
			}
		}
	}
}

// TestGuards: "paused" guards every VM, "lock" those whose disk lock is proven, "plain"
// none. The planner does not move a VM without a guard, and an operator moves it with
// the safest one.
func TestGuards(t *testing.T) {
	for _, c := range []struct {
		configured       string
		locked           bool
		shown            negotiate.Guard
		planner, byHuman negotiate.Guard
	}{
		{"paused", false, "paused", "paused", "paused"},
		{"paused", true, "paused", "paused", "paused"},
		{"lock", true, "lock", "lock", "lock"},
		{"lock", false, "none", "plain", "paused"},
		{"plain", true, "none", "plain", "plain"},
	} {
		a := newViewAgent(c.configured)
		dom := platform.Domain{DisksLocked: c.locked, UnlockedReason: "disk vda: nothing locks it"}
		g, why := a.guardOf(&dom)
		if g != c.shown || (why != "") != (g == noGuard) {
			t.Errorf("%s, locked %v: %s (%s), want %s", c.configured, c.locked, g, why, c.shown)
		}
		if planner, byHuman := a.guardOfMigration(&dom, ""), a.guardOfMigration(&dom, "me"); planner != c.planner || byHuman != c.byHuman {
			t.Errorf("%s, locked %v: %s for the planner, %s for an operator; want %s and %s", c.configured, c.locked, planner, byHuman, c.planner, c.byHuman)
		}
	}
}

// TestHostsWereAskedAboutThisVM changes a VM after other hosts were asked whether they could
// take it: with another disk it could resume on the wrong one there.
func TestHostsWereAskedAboutThisVM(t *testing.T) {
	a := newViewAgent("paused")
	dom := platform.Domain{ID: "v", Name: "web", State: platform.Running, Migratable: true, MaxMemoryMiB: 512,
		Disks: []platform.Disk{{Target: "vda", Source: "/srv/a", Identity: "nfs:1"}}, Networks: []string{"bridge:br0"}}
	asked := a.newPlannerVM(&vms.VM{Domain: dom})
	if err := a.checkUnchanged(&asked, &dom); err != nil {
		t.Errorf("the same VM: %v", err)
	}
	for what, change := range map[string]func(*platform.Domain){
		"a second disk": func(d *platform.Domain) {
			d.Disks = append(d.Disks[:1:1], platform.Disk{Target: "vdb", Source: "/srv/b"})
		},
		"another network": func(d *platform.Domain) { d.Networks = []string{"bridge:br1"} },
		"a rule":          func(d *platform.Domain) { d.Metadata.Pin = "here" },
		"a snapshot":      func(d *platform.Domain) { d.Migratable, d.MigrationBlocker = false, "snapshot" },
	} {
		now := dom
		change(&now)
		if err := a.checkUnchanged(&asked, &now); err == nil {
			t.Errorf("%s: the VM may move", what)
		}
	}
}
