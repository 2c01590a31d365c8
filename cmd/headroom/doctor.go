package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/libvirt"
	"headroom/agent/platform"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/cmd/headroom/doctor"
)

// doctorCmd checks whether this host has what the agent needs.
type doctorCmd struct {
	*env
	config string
}

func (c *doctorCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doctor [VM]",
		Short: "Check this host's prerequisites, or where a VM could migrate",
		Long: `Check whether this host has what the agent needs, and say how to fix what is missing. Run it
as the user of the agent to check that user's permissions, or as root. This works only on
the host itself.

With a VM, ask all hosts whether they could take it now, and list any obstacles.
Nothing is moved.

The command fails if the agent cannot work, or if no host can take the VM. A warning means
that the agent works, but without the feature that is named.`,
		Example: "  headroom doctor\n  headroom doctor web1\n  headroom doctor --config /etc/headroom/headroom.toml --json",
		Args:    cli.RangeArgs(0, 1),

		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return c.checkVM(cmd.Context(), args[0])
			}
			if c.isOperatorsMachine(cmd) {
				return fmt.Errorf("%w; from here, `headroom status --on HOST` and `headroom doctor VM` work", newOnlyLocalError(cmd))
			}
			findings := c.checkHost(cmd.Context(), c.config)
			if err := c.printResult(findings, func(w *tabwriter.Writer) { findingsTable(w, findings) }); err != nil {
				return err
			}
			for _, f := range findings {
				if f.Grade == platform.GradeFail {
					return errChecksFailed
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&c.config, "config", config.DefaultPath, "configuration `file` of the agent")
	return cmd
}

// isOperatorsMachine reports whether this machine has credentials and is no host. A host whose agent is down is checked.
func (c *doctorCmd) isOperatorsMachine(cmd *cobra.Command) bool {
	credentials, _ := c.chooseCredentials(cmd.Flags().Changed("socket")) // none after an error
	_, err := os.Stat(c.config)
	return credentials != "" && errors.Is(err, os.ErrNotExist)
}

// checkHost makes the checks of the host whose agent has the configuration file at path.
func (e *env) checkHost(ctx context.Context, path string) []platform.Finding {
	return doctor.CheckHost(ctx, doctor.Options{ConfigPath: path, Client: e.useClient(),
		NewHookInstaller: func(cfg config.Config) (libvirt.HookInstaller, error) { return newHookInstaller("", cfg) }})
}

// checkVM shows where a VM could go, and fails if it can go nowhere.
func (c *doctorCmd) checkVM(ctx context.Context, vm string) error {
	d, err := sendVMCommand(ctx, c.env, vm, (*api.Client).Destinations)
	if err != nil {
		return err
	}
	findings, movable := doctor.CheckDestinations(d)
	findings = append(findings, doctor.CheckRules(ctx, c.useClient(), d.VM)...)
	if err := c.printResult(d, func(w *tabwriter.Writer) { findingsTable(w, findings) }); err != nil {
		return err
	}
	if !movable {
		return errChecksFailed
	}
	return nil
}

var checkColumns = display.Columns[platform.Finding]{
	{Head: "CHECK", Cell: func(f platform.Finding) string { return f.Check }},
	{Head: "RESULT", Cell: func(f platform.Finding) string { return string(f.Grade) }},
	{Head: "DETAILS", Cell: func(f platform.Finding) string { return f.What }},
}

func findingsTable(w *tabwriter.Writer, findings []platform.Finding) {
	t := checkColumns.Tabulate(findings, display.NoGaps)

	for i, f := range slices.Backward(findings) {
		if f.Fix != "" {
			t.ContinueRow(i, "-> "+f.Fix)
		}
	}

	cli.WriteTable(w, t)
}
