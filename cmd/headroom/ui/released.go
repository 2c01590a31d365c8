package ui

import (
	"context"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/top"
)

// RunTerminal shows the cluster in this terminal until the user quits or ctx ends, as `headroom top` does.
// With readOnly it gives no orders.
//
// Deprecated: run `headroom top`.
func RunTerminal(ctx context.Context, client *api.Client, readOnly bool) error {
	return top.Run(ctx, client, readOnly)
}
