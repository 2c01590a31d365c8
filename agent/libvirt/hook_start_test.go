package libvirt

import (
	"context"
	"errors"
	"headroom/agent/api"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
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

type agentWithWriter struct{}

func (agentWithWriter) CheckStart(context.Context, api.StartRequest) (api.StartReply, error) {
	return api.StartReply{Writer: &api.DiskWriter{Host: "hv2", VMName: "web", Target: "vda"}}, nil
}

func TestOverridePermitsOneStartSoon(t *testing.T) {
	dir := t.TempDir()
	override := filepath.Join(dir, "allow-start.web")

	isRefused := func() bool {
		return CheckStart(t.Context(), "web", strings.NewReader("<domain/>"), agentWithWriter{}, dir) != ""
	}

	for age, isValid := range map[time.Duration]bool{time.Minute: true, time.Hour: false} {
		touchedAt := time.Now().Add(-age)
		if err := errors.Join(
			os.WriteFile(override, nil, 0o600),
			os.Chtimes(override, touchedAt, touchedAt),
		); err != nil {
			t.Fatal(err)
		}

		if first, second := isRefused(), isRefused(); first == isValid || !second {
			t.Errorf("with an override of the age %s, two starts are refused: %t, %t", age, first, second)
		}
	}
}
