package install

import (
	"context"
	_ "embed"
	"encoding/json"
	"slices"
	"strings"
)

var (
	//go:embed pveum.sh
	pveumScript string
	//go:embed proxmox.sh
	tokenScript string
	//go:embed proxmox_delete.sh
	deleteTokenScript string
)

const tokenPath = "/etc/headroom/proxmox.token"

// TokenHelp is the help's sentence about the token.
const TokenHelp = "On Proxmox VE, also create a read-only API token for each node."

// tokenExplanation is the plan's line about tokenScript.
const tokenExplanation = "On Proxmox VE, give the user headroom@pve the read-only role HeadroomRead on /, and a token agent-NODE for each node."

func createToken(ctx context.Context, s *Session) error {
	_, err := s.runScript(ctx, withArguments(pveumScript+tokenScript, tokenPath, "headroom"), nil)
	return err
}

const readRole = "HeadroomRead"

// lacksPoolPrivilege reads the output of `pveum role list`. A site without the role has made its own choice.
func lacksPoolPrivilege(list []byte) bool {
	var roles []struct {
		ID         string `json:"roleid"`
		Privileges string `json:"privs"`
	}
	_ = json.Unmarshal(list, &roles) // other platforms have no list

	for _, role := range roles {
		if role.ID == readRole {
			return !slices.Contains(strings.Split(role.Privileges, ","), "Pool.Audit")
		}
	}
	return false
}

func extendRole(ctx context.Context, s *Session) error {
	_, err := s.runScript(ctx, pveumScript+"pveum role modify "+readRole+" --append 1 --privs Pool.Audit\n", nil)
	return err
}

// tokenRemovalExplanation is the plan's line about deleteTokenScript.
const tokenRemovalExplanation = "On Proxmox VE, the last token takes with it the user headroom@pve, and the roles of headroom if unused."

// deleteToken returns a note if the user stays because of other tokens.
func deleteToken(ctx context.Context, s *Session) (note string, err error) {
	return s.runScript(ctx, withArguments(pveumScript+deleteTokenScript, tokenPath), nil)
}
