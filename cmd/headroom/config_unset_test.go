package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestShownSettingsKeepTheirMeaning(t *testing.T) {
	runOn := func(command, settings string) string {
		path := filepath.Join(t.TempDir(), "headroom.toml")
		if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}

		out, _, err := runHeadroom(t, "config", command, path)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}

	for settings, isSet := range map[string]bool{"[planner]": false, "[planner]\nhigh = 0.85": true, "[planner]\nhigh = 0.95": true} {
		shown := runOn("show", settings)
		if strings.Contains(shown, "# high is unset") == isSet {
			t.Errorf("%q is shown as\n%s", settings, shown)
		}

		verdict := runOn("check", shown)
		if strings.Contains(verdict, "switches load balancing off") != isSet || strings.Contains(verdict, "warning") {
			t.Errorf("%q, shown and checked: %s", settings, verdict)
		}
	}
}
