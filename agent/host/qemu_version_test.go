package host

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"headroom/tests/testutil/require"
)

func TestVersionOfQEMUOutlastsItsFile(t *testing.T) {
	const name = "qemu-system-x86_64"

	require.Program(t, name)

	installed, _ := exec.LookPath(name) // it has just been found
	program := filepath.Join(t.TempDir(), name)

	printed, err := exec.CommandContext(t.Context(), "sh", "-c", `cp "$0" "$1" && "$1" --version`, installed, program).
		Output()
	if err != nil {
		t.Fatal(err)
	}

	qemu := exec.CommandContext(t.Context(), program, "-machine", "none", "-nodefaults", "-display", "none")
	if err := qemu.Start(); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = qemu.Wait() }) // the test's context has killed it

	if err := os.Remove(program); err != nil {
		t.Fatal(err)
	}

	var versions QEMUVersions

	found := versions.Find("/proc", qemu.Process.Pid)
	if !strings.HasPrefix(string(printed), versionBanner+found+"\n") {
		t.Errorf("found %q, and QEMU prints %q", found, printed)
	}

	if found := versions.Find("/proc", 0); found != "" {
		t.Errorf("found %q without a process", found)
	}
}
