package libvirt

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyAnExplicitRefusalFailsAStart(t *testing.T) {
	const refusal = "echo '" + startRefusal + " web: reason'"

	for name, c := range map[string]struct {
		program   string
		isRefused bool
	}{
		"refusal":         {writeProgram(t, "#!/bin/sh\n"+refusal), true},
		"permission":      {writeProgram(t, "#!/bin/sh\n"), false},
		"failure":         {writeProgram(t, "#!/bin/sh\necho no agent; exit 1"), false},
		"crash":           {writeProgram(t, "#!/bin/sh\nkill -SEGV $$"), false},
		"no answer":       {writeProgram(t, "#!/bin/sh\nsleep 30; "+refusal), false},
		"damaged program": {writeProgram(t, "\x7fELF"), false},
		"missing program": {filepath.Join(t.TempDir(), "gone"), false},
	} {
		hook := exec.CommandContext(t.Context(), installHook(t, c.program), "web", "prepare", "begin", "-")
		hook.Stdin = strings.NewReader("<domain/>")

		out, err := hook.CombinedOutput()
		if (err != nil) != c.isRefused || strings.Contains(string(out), "web: reason") != c.isRefused {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}
}
