package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"headroom/tests/lab"
)

//ci:disks
func TestFillingPoolIsWarnedOfAndFreedByThePlan(t *testing.T) {
	s := storageSite{t, requireLab(t)}
	for host, size := range []string{"64M", "512M", "512M"} {
		mountPool(t, s.c.Lab.Host(host), size)
	}
	createLocalPools(t, s.c)
	createVMs(t, s.c, 0, lab.VMOptions{Name: "app", Demand: "constant:0.10"})
	s.startAgents(nil)
	// The guest writes its records into the hole at the start of its disk. The pool is just below 90 %.
	s.mustRun(0, `read size used < <(df -k --output=size,used . | tail -1)
		dd if=/dev/urandom of=app.raw bs=1K seek=16K count=$((size * 9 / 10 - used - 64))`)
	s.mustRun(0, `await 'headroom status | grep "^images .* 89 % .* no$"'`)
	if err := s.c.Lab.AttachDisk(t.Context(), s.c.Lab.Host(0), "app", localImages+"/app.raw", 80); err != nil {
		t.Fatal(err)
	}
	s.awaitOutput(1, "headroom health", "storage pool images is 9")
	s.awaitOutput(0, "headroom plan", "space returns only when the source copy is deleted")
	t.Log(s.mustRun(0, "headroom approve app"))
	s.awaitOutput(0, "headroom health", "`headroom images prune` frees 5")
	t.Log(s.mustRun(0, "headroom images prune; df --output=pcent . | grep ' 0%'"))
	s.awaitOutput(0, "headroom health | grep -c 'storage pool images'", "0")
	t.Log(s.mustRun(0, "headroom capacity"))
	waitForRecords(t, s.c, 20) // the guest stops writing at its first error
}

// mountPool gives localImages a file system of its own.
func mountPool(t *testing.T, h *lab.Host, size string) {
	t.Helper()
	if _, err := h.Exec(t.Context(), "mount", "--mkdir", "-t", "tmpfs", "-o", "mode=755,size="+size, "pool", localImages); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := h.Exec(context.Background(), "umount", "--lazy", localImages); err != nil {
			t.Error(err)
		}
	})
}

// awaitOutput repeats a script until it prints a text, whatever its exit code.
func (s storageSite) awaitOutput(host int, script, want string) {
	s.t.Helper()
	var out string
	defer func() { s.t.Logf("%s\n%s", script, out) }()
	waitFor(s.t, 90*time.Second, script+" prints "+want, func() bool {
		out, _ = s.tryScript(host, "sleep 0.5; "+script)
		return strings.Contains(out, want)
	})
}
