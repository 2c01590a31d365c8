package labtest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headroom/tests/lab/cluster"
)

const shownLines = 40

// ShowLogs logs the end of each agent's log. `go test -artifacts` keeps the whole files.
func ShowLogs(t testing.TB, c *cluster.Cluster) {
	t.Helper()

	for _, n := range c.Nodes {
		log, err := os.ReadFile(n.Log())
		if errors.Is(err, fs.ErrNotExist) { // the agent has never started
			continue
		}

		if err != nil {
			t.Error(err)
			continue
		}

		lines := strings.Split(string(log), "\n")
		last := lines[max(0, len(lines)-shownLines):]
		t.Logf("log of %s:\n%s", n.Host.Name(), strings.Join(last, "\n"))

		kept := filepath.Join(t.ArtifactDir(), n.Host.Name()+".log")
		if err := os.WriteFile(kept, log, 0o600); err != nil {
			t.Error(err)
		}
	}
}
