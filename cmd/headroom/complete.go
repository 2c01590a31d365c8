package main

import "github.com/spf13/cobra"

// completeArgument lets the shell complete the first argument of a command with
// the words that list returns. It offers nothing if the agent does not answer,
// because a shell has no place to show an error.
func (e *env) completeArgument(list func(*cobra.Command) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if e.connectAsOperator(cmd) != nil || e.on != "" && e.goToNamedHost(cmd.Context(), e.on) != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		words, err := list(cmd)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		return words, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeHost lets the shell complete --on.
func (e *env) completeHost(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	if e.connectAsOperator(cmd) != nil || e.remoteAccess == nil {
		return nil, cobra.ShellCompDirectiveError
	}
	hosts, _ := e.listHosts(cmd.Context()) // none after an error
	return listNames(hosts), cobra.ShellCompDirectiveNoFileComp
}

// vmNames lists the names of the host's VMs, or of all if no host is chosen.
func (e *env) vmNames(cmd *cobra.Command) ([]string, error) {
	var out []string
	if e.isRoaming() {
		cluster, err := e.useClient().Cluster(cmd.Context(), 0)
		for _, vm := range listClusterVMs(cluster) {
			out = append(out, vm.Name)
		}
		return out, err
	}
	vms, err := e.useClient().Guests(cmd.Context())
	for _, vm := range vms {
		out = append(out, vm.Name)
	}
	return out, err
}
