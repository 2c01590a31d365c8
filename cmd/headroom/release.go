package main

import (
	"slices"

	"github.com/spf13/cobra"

	"headroom/agent/api"
)

// commandsForAnyRelease pause the cluster, or end a running migration. `install` runs `members` on the hosts.
var commandsForAnyRelease = []string{"pause", "resume", "migrations", "orphans", "members"}

// worksWithAnyRelease reports whether a command may talk to an agent before 0.10.0. The commands of a machine, such as
// libvirt's hook, meet one between the installation of a package and the restart of the agent.
func worksWithAnyRelease(cmd *cobra.Command) bool {
	if scope := findScope(cmd); scope == scopeMachine || scope == scopeAuthority {
		return true
	}

	for cmd.HasParent() && cmd.Parent().HasParent() {
		cmd = cmd.Parent()
	}

	cancels, _ := cmd.Flags().GetBool("cancel") // only migrate has it

	return cancels || slices.Contains(commandsForAnyRelease, cmd.Name())
}

// gateClient lets a client refuse agents before 0.10.0, unless the command works with them.
func (e *env) gateClient(client *api.Client) *api.Client {
	if !e.takesAnyRelease {
		client.RefuseOldAgents()
	}

	return client
}
