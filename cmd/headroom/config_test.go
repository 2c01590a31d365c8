package main

import (
	"strings"
	"testing"

	"headroom/cmd/headroom/internal/cli"
	"headroom/cmd/headroom/internal/clitest"
)

func TestConfigWarnsAndShows(t *testing.T) {
	file := clitest.WriteInput(t, "[migration]\nbandwidth_bytes_per_s = 100\n[planner]\nreserve_memory_mib = '4G'\n"+
		"[history]\ninfluxdb_url = 'http://u:secret@127.0.0.1/write?p=secret'")
	run := func(command string) (string, int) {
		out, code, _ := runHeadroom(t, append(strings.Fields(command), file)...)
		if strings.Contains(out, "secret") {
			t.Errorf("%s prints the password", command)
		}
		return out, code
	}
	checkCommands(t, run, []commandCase{
		{"config check", cli.ExitOK, ":2: migration.bandwidth_bytes_per_s: 100 bytes per second"},
		{"config check --strict", cli.ExitFailed, "warning: "},
		{"config show", cli.ExitOK, "reserve_memory_mib = 4096"},
		{"config show --json", cli.ExitOK, `"interval": "1s"`},
	})
}
