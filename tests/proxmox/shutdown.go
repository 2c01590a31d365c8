package proxmox

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// checkShutdownIsRecognised expects no alarm if the kernel tells the agent QEMU's exit status, and else a lost VM.
func checkShutdownIsRecognised(ctx context.Context, c *Cluster) error {
	release, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return err
	}
	var major, minor int
	if _, err := fmt.Sscanf(string(release), "%d.%d", &major, &minor); err != nil {
		return fmt.Errorf("parse the kernel's release: %w", err)
	}
	if major < 6 || major == 6 && minor < 15 {
		return expectOutput("h0", "migrations", "lost")(ctx, c)
	}
	if hasLogged("h0", "alarm=.*assigned to h0 but does not run")(ctx, c) == nil {
		return errors.New("the shutdown has raised an alarm")
	}
	return expectOutput("h0", "migrations", "aborted.*was shut down")(ctx, c)
}
