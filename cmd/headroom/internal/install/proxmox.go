package install

import (
	"context"
	_ "embed"
)

//go:embed proxmox.sh
var tokenScript string

// TokenHelp is the help's sentence about the token.
const TokenHelp = "On Proxmox VE, also create a read-only API token for each node."

// tokenExplanation is the plan's line about tokenScript.
const tokenExplanation = "On Proxmox VE, give the user headroom@pve the read-only role HeadroomRead on /, and a token agent-NODE for each node."

func createToken(ctx context.Context, s *Session) error {
	_, err := s.runScript(ctx, withArguments(tokenScript, "/etc/headroom/proxmox.token", "headroom"), nil)
	return err
}
