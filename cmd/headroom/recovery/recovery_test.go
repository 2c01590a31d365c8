package recovery

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"headroom/internal/guestcmd"
)

func TestAgentCannotWidenTheStatement(t *testing.T) {
	at := time.Unix(1_800_000_000, 0)

	var scripts string

	runner := Runner{Host: "pve2", At: at, Report: func(Result) {}}
	runner.RunAsRoot = func(_ context.Context, _, script string, out io.Writer) error {
		scripts += script
		_, err := io.WriteString(out, "status: running")

		return err
	}

	restarts := guestcmd.Restarts{
		Cluster:    "c",
		FailedNode: "pve3",
		StatedAt:   at.Add(time.Hour),
		ValidUntil: at.AddDate(1, 0, 0),
	}
	restarts.Guests = []guestcmd.Restart{{Tool: guestcmd.QM, Reference: "100", Node: "pve1"}}

	if _, err := runner.Run(t.Context(), restarts); err == nil || scripts != "" {
		t.Fatalf("the guest of another node was started: %v", err)
	}

	restarts.FailedNode = "pve2"
	if results, err := runner.Run(t.Context(), restarts); err != nil || results[0].Error != "" {
		t.Fatal(results, err)
	}

	for _, want := range []string{fmt.Sprint("@", at.Unix()), fmt.Sprint("-gt ", at.Add(longestValidity).Unix())} {
		if !strings.Contains(scripts, want) {
			t.Errorf("the script lacks %q", want)
		}
	}
}
